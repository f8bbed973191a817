import { Ottla } from "@ottla/client";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryDirectory } from "../command/ottla.ts";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";

test.skipIf(browserPath === null)("the overview names an eight-minute open transaction, and leads to a broker's settings", async () => {
  await using shown = await ShownNode.start({ "log.retention.ms": "86400000" });
  await using ottla = new Ottla({ bootstrap: shown.node.bootstrap });
  await ottla.admin().createTopic({ name: "orders", partitions: 2 });
  await using browsing = await Browsing.start();
  const page = await browsing.open(shown.url);
  await page.getByText("Healthy").waitFor();
  await page.getByRole("img", { name: /^Bytes per second: in between 0 B and 0 B/ }).waitFor();

  await using producer = ottla.producer({ transactionalId: "checkout", transactionTimeoutMs: 900_000 });
  await producer.transaction(async (transaction) => {
    await transaction.send("orders", { value: "tea" });
    await page.getByRole("img", { name: /^Bytes per second: in between 0 B and [1-9]/ }).waitFor();
    // The node runs in this process.
    const now = Date.now;
    const later = vi.spyOn(Date, "now").mockImplementation(() => now() + 8 * 60_000);
    onTestFinished(() => later.mockRestore());
    await page.getByText("Consumers with read_committed wait for transaction checkout").waitFor();
    expect(await page.getByRole("status").allTextContents()).toEqual(["Needs attention"]);
  });
  await page.getByText("Healthy").waitFor();

  await using consumer = ottla.consumer({ group: "billing", topics: ["orders"], until: "end" });
  for await (const { offset } of consumer) expect(offset).toBe(0);
  await page.getByRole("img", { name: /^Records per second: .*; out between 0 and (?!0,)/ }).waitFor();

  await page.getByRole("columnheader", { name: "Kafka address" }).waitFor();
  await page.getByRole("cell", { name: shown.node.kafkaBootstrap.join() }).waitFor();
  await page.getByRole("link", { name: "Broker 1" }).click();
  await page.getByText("Leads 2 of its 2 partitions").waitFor();
  await page.getByRole("link", { name: "Settings" }).click();
  await page.getByRole("row", { name: "log.retention.ms 86400000 24 h static" }).waitFor();
  expect(browsing.problems).toEqual([]);
});

test.skipIf(browserPath === null)(
  "during an outage of the controllers the overview gives the next steps, and shows no leaders",
  async () => {
    await using shown = await ShownNode.start({});
    await using ottla = new Ottla({ bootstrap: shown.node.bootstrap });
    await using browsing = await Browsing.start();
    const page = await browsing.open(shown.url);
    await page.getByRole("columnheader", { name: "Leaders" }).waitFor();
    // The test fakes the health response, because a cluster of one node cannot lose its controller and still respond.
    const controllerOutage = {
      answering: [1],
      notAnswering: [2, 3],
      explanation: "Nodes 2, 3 are down.",
      nextSteps: ["Start nodes 2, 3."],
    };
    const result = { ...(await ottla.admin().describeHealth()), controllerOutage };
    await page.route("**/api/admin/describeHealth", (route) => route.fulfill({ json: { result } }));
    await page.getByText(/Nodes 2, 3 are down.*out of date/).waitFor();
    await page.getByText("Start nodes 2, 3.").waitFor();
    expect(await page.getByRole("columnheader", { name: "Leaders" }).count()).toBe(0);
    expect(await page.locator(".controller-badge").count()).toBe(0);
  },
);

test.skipIf(browserPath === null)("the overview shows the backup, and leads to the partition that blocks it", async () => {
  await using store = await temporaryDirectory();
  await using shown = await ShownNode.start({ "remote.storage.url": store.path, "remote.backup.interval.ms": "500" });
  await using ottla = new Ottla({ bootstrap: shown.node.bootstrap });
  await ottla.admin().createTopic({ name: "orders" });
  await using browsing = await Browsing.start();
  browsing.context.setDefaultTimeout(30_000);
  const page = await browsing.open(shown.url);
  const backup = page.getByRole("region", { name: "Backup" });
  await backup.getByText(/Newest restore point\d.* UTC/).waitFor();
  expect(await backup.textContent()).toContain(store.path);

  // A single node cannot have a partition without a leader and still respond.
  const health = await ottla.admin().describeHealth();
  const problems = [{ topic: "orders", partition: 0, nodeId: 1, reason: "<b>Access denied</b>" }];
  const result = { ...health, backup: { ...health.backup, behind: true, lagMs: 600_000, problems, problemCount: 1 } };
  await page.route("**/api/admin/describeHealth", (route) => route.fulfill({ json: { result } }));
  await page.getByText("The backup is 10 min behindorders-0 on node 1: <b>Access denied</b>").waitFor();
  await page.getByRole("link", { name: "orders-0" }).click();
  await page.getByRole("button", { name: "Add partitions…" }).waitFor();
  expect(browsing.problems).toEqual([]);
});

test.skipIf(browserPath === null)("the overview stops saying Healthy when its node no longer answers, as when it is frozen", async () => {
  await using shown = await ShownNode.start({});
  await using browsing = await Browsing.start();
  await browsing.context.clock.install();
  const page = await browsing.open(shown.url);
  await page.getByText("Healthy").waitFor();
  await page.getByRole("columnheader", { name: "Files checked" }).waitFor();
  const asked = Promise.withResolvers<void>();
  await page.route("**/api/admin/describeHealth", () => asked.resolve());
  await asked.promise;
  await page.clock.fastForward(20_000);
  await page.getByText("This node has not answered within 20 s").waitFor();
  expect(await page.locator(".health.unknown").textContent()).toMatch(/^Unknown The newest data is \d+ s old\.$/);
  expect(await page.getByText("Healthy").count()).toBe(0);
});
