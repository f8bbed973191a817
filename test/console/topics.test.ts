import { AxeBuilder } from "@axe-core/playwright";
import { Ottla } from "@ottla/client";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";

describe.skipIf(browserPath === null)("topics and schemas in the console (needs Chromium)", { timeout: 60_000 }, () => {
  let shown: ShownNode;
  let browsing: Browsing;
  let ottla: Ottla;
  let page: Page;

  beforeAll(async () => {
    [shown, browsing] = await Promise.all([ShownNode.start(), Browsing.start()]);
    ottla = new Ottla({ bootstrap: shown.node.bootstrap });
    await ottla.admin().createTopics(["carts", "orders", "_schemas"].map((name) => ({ name, partitions: 1 })));
    await using producer = ottla.producer();
    for (const value of ["a", "b", "c"]) await producer.send("orders", { value });
    page = await browsing.open(`${shown.url}/#/topics`);
  }, 60_000);

  afterAll(async () => {
    await browsing[Symbol.asyncDispose]();
    await ottla.close();
    await shown[Symbol.asyncDispose]();
    expect(browsing.problems).toEqual([]);
  });

  const rowHeaders = async (): Promise<string[]> => (await page.getByRole("rowheader").allTextContents()).map((text) => text.trim());

  test("the list sorts by records, and hides internal topics at first", async () => {
    await page.getByRole("row", { name: /^orders 1 1 3 / }).waitFor();
    expect(await rowHeaders()).toEqual(["carts", "orders"]);
    await page.getByRole("button", { name: "Records (at most)" }).click();
    await page.locator("[aria-sort=descending]").waitFor();
    expect(await rowHeaders()).toEqual(["orders", "carts"]);
    await page.getByLabel("Show 1 internal topic").check();
    await page.getByRole("link", { name: "_schemas" }).waitFor();
  });

  test("a topic is created with compaction, is marked so, and says why it cannot be emptied", async () => {
    await page.goto(`${shown.url}/#/topics`);
    await page.getByRole("button", { name: "Create topic" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("Name").fill("prices");
    await dialog.getByLabel("Replication factor").fill("1");
    await dialog.getByLabel("Cleanup policy").selectOption("compact");
    await dialog.getByText("topic create prices --replication-factor 1 --config cleanup.policy=compact").waitFor();
    await dialog.getByRole("button", { name: "Create topic" }).click();
    await page.getByRole("rowheader", { name: "prices compacted" }).waitFor();
    await page.goto(`${shown.url}/#/topics/prices/settings`);
    await page.getByRole("button", { name: "Empty topic…" }).click();
    await dialog.getByRole("heading", { name: "prices is compacted, and cannot be emptied" }).waitFor();
    expect(await dialog.getByRole("button", { name: "Empty topic" }).isDisabled()).toBe(true);
    expect(await dialog.textContent()).toMatch(/cleanup.policy=compact,delete\S* --execute/);
  });

  test("a mirror is marked in the list and on its page", async () => {
    await ottla.admin().createTopic({ name: "copy", configs: { "mirror.source": "ABEiM0RVZneImaq7zN3u_w@elsewhere" } });
    await page.goto(`${shown.url}/#/topics`);
    await page.getByRole("rowheader", { name: "copy read-only mirror" }).getByRole("link").click();
    await expect.poll(() => page.locator(".topic-title p").textContent()).toMatch(/read-only mirror$/);
    await page.goto(`${shown.url}/#/topics/orders/settings`);
    await ottla.admin().deleteTopics(["copy"]);
  });

  test("a topic lists its groups with their lag, is emptied, and gets partitions", async () => {
    await ottla.admin().commitGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 1 }]);
    await ottla.admin().commitGroupOffsets("checkout", [{ topic: "carts", partition: 0, offset: 0 }]);
    await page.goto(`${shown.url}/#/topics/orders/groups`);
    await page.getByRole("row", { name: "billing Empty 0 1 2" }).waitFor();
    expect(await rowHeaders()).toEqual(["billing"]);

    await page.getByRole("link", { name: "Settings" }).click();
    await page.getByRole("button", { name: "Empty topic…" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("textbox").fill("orders");
    await dialog.getByRole("button", { name: "Empty topic" }).click();
    await page.getByRole("row", { name: /^0 1 1 1 3 3 0 / }).waitFor();

    await page.getByRole("button", { name: "Add partitions…" }).click();
    await dialog.getByText("Keys will go to other partitions").waitFor();
    await dialog.getByLabel("New total").fill("4");
    await dialog.getByRole("button", { name: "Add partitions" }).click();
    await page.getByText("4 partitions · 1 replica · retention 7 days").waitFor();
  });

  test("a topic links to its schema, which shows what changed between versions", async () => {
    await page.goto(`${shown.url}/#/schemas`);
    await page.getByText("There is no schema yet").waitFor();
    const id = { name: "id", type: "string", doc: "<img src=x> is text, however long the description of this field may be" };
    for (const fields of [[id], [id, { name: "total", type: "int", default: 0 }]]) {
      const body = JSON.stringify({ schema: JSON.stringify({ type: "record", name: "Cart", fields }) });
      await fetch(`${shown.url}/registry/subjects/carts-value/versions`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body,
      });
    }
    await page.goto(`${shown.url}/#/topics/carts/partitions`);
    await page.getByRole("link", { name: "value schema" }).click();
    await page.getByText("<img src=x> is text").waitFor();
    await page.getByRole("link", { name: "Changes since version 1" }).click();
    await page.getByText("From version 1 to 2: 1 line added, 0 removed").waitFor();
    expect(await page.locator("ins").textContent()).toBe('    {"name": "total", "type": "int", "default": 0}');
    expect((await new AxeBuilder({ page }).setLegacyMode().analyze()).violations).toEqual([]);
    await page.getByRole("link", { name: "Schemas" }).click();
    await page.getByRole("row", { name: "carts-value Avro 2 BACKWARD carts" }).waitFor();
  });
});
