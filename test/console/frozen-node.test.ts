import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { expect, test } from "vitest";
import { ClusterProcesses } from "../rigs/cluster-processes.ts";
import { browserPath } from "./browser.ts";
import { Browsing } from "./browsing.test.kit.ts";

test.skipIf(browserPath === null)("no page stays green while its node is frozen, or after it is killed", async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), "ottla-frozen-"));
  await using cluster = await ClusterProcesses.start({ directory: directory.path, nodes: 1, settings: { "http.api.enable": "local" } });
  {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    await ottla.admin().createTopic({ name: "orders", partitions: 1 });
    await ottla.admin().commitGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 0 }]);
    await ottla.admin().createTopic({ name: "news", partitions: 1 });
    await ottla.producer().send("news", { value: "before the freeze" });
  }
  const node = cluster.node(1);
  await using browsing = await Browsing.start();
  const group = await browsing.open(`http://${node.http}/#/groups/billing`);
  const overview = await browsing.open(`http://${node.http}/#/`);
  const list = await browsing.open(`http://${node.http}/#/groups`);
  const live = await browsing.open(`http://${node.http}/#/topics/news/records?live=true`);
  const expectGreen = async (): Promise<void> => {
    await live.getByText("1 record, waiting for more").waitFor();
    for (const page of [group, overview]) await page.locator(".verdict.good").waitFor();
    await list.locator("main:not(:has(.stale))").getByRole("link", { name: "billing" }).waitFor();
  };
  const expectUnknown = async (): Promise<void> => {
    for (const page of [group, overview, list]) {
      await page.locator(".good").waitFor({ state: "detached" });
      const box = page.locator(".verdict.unknown", { hasText: /The newest data is \d+ (s|min) old/ });
      await box.first().waitFor();
    }
  };
  await expectGreen();

  node.freeze();
  try {
    await expectUnknown();
    await group.getByText("This node has not answered within 35 s").first().waitFor();
    await live.getByText("1 record. This node does not answer; trying again").waitFor();
  } finally {
    node.thaw();
  }
  await expectGreen();

  {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    await ottla.producer().send("news", { value: "after the freeze" });
  }
  await live.getByText("2 records, waiting for more").waitFor();

  await cluster.killNode(1);
  await group.getByText("This node does not answer").first().waitFor();
  await expectUnknown();
  expect(browsing.problems).toEqual([]);
});
