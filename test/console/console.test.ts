import { AxeBuilder } from "@axe-core/playwright";
import { Ottla } from "@ottla/client";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { sendBack } from "../../packages/records/src/index.ts";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";

/** Text that does something where it is taken for more than text. */
const hostile = `<img src=x onerror="window.harmed=1"><script>window.harmed=1</script>"'\${window.harmed=1}`;

describe.skipIf(browserPath === null)("the console in a browser (skipped without Chromium or Chrome)", () => {
  let shown: ShownNode;
  let browsing: Browsing;
  let ottla: Ottla;
  /** One for all tests: on a busy machine it takes seconds to open another. */
  let page: Page;

  beforeAll(async () => {
    shown = await ShownNode.start();
    ottla = new Ottla({ bootstrap: shown.node.bootstrap });
    browsing = await Browsing.start();
    page = await browsing.open(shown.url);
  });
  afterEach(() => expect(browsing.problems.splice(0)).toEqual([]));
  afterAll(async () => {
    await browsing[Symbol.asyncDispose]();
    await ottla.close();
    await shown[Symbol.asyncDispose]();
  });

  async function visit(hash: string): Promise<void> {
    await page.goto(`${shown.url}/${hash}`);
    // Another address behind # alone loads nothing.
    await page.reload();
  }

  test("a topic is created, written to, searched, and deleted by typing its name", async () => {
    await visit("#/topics");
    await page.getByRole("button", { name: "Create topic" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("Name").fill("orders");
    await dialog.getByLabel("Partitions").fill("3");
    const address = shown.node.bootstrap[0];
    await expect.poll(() => dialog.locator("code").textContent()).toBe(`npx ottla topic create orders --partitions 3 -b ${address}`);
    await dialog.getByRole("button", { name: "Create topic" }).click();
    await page.getByRole("link", { name: "orders" }).click();
    await page.getByText("There is no record here yet").waitFor();
    for (const total of [50, 150]) {
      await page.getByRole("button", { name: "Write a record" }).click();
      await dialog.getByLabel("Value").fill(`{"total":${total}}`);
      await dialog.getByRole("button", { name: "Write record" }).click();
      await dialog.waitFor({ state: "hidden" });
    }
    await page.getByText("2 records").waitFor();
    await page.getByLabel("Find").fill("value.total>100");
    await page.getByRole("button", { name: "Search" }).click();
    await page.getByText("1 record", { exact: true }).waitFor();
    expect(await page.locator(".records .row .value").allTextContents()).toEqual(['{"total":150}']);
    await page.getByRole("link", { name: "Settings" }).click();
    await page.getByRole("button", { name: "Delete topic…" }).click();
    const remove = dialog.getByRole("button", { name: "Delete topic" });
    expect(await remove.isDisabled()).toBe(true);
    await dialog.getByRole("textbox").fill("orders");
    await remove.click();
    await page.getByText("There is no topic yet").waitFor();
  });

  test("records appear live, and a group's lag is told", async () => {
    await ottla.admin().createTopic({ name: "clicks" });
    await using producer = ottla.producer();
    await visit("#/topics/clicks");
    await page.getByLabel("Live").check();
    await page.getByText("waiting for more").waitFor();
    await producer.send("clicks", { value: "a click" });
    await page.getByText("a click").waitFor();
    await ottla.admin().commitGroupOffsets("counting", [{ topic: "clicks", partition: 0, offset: 0 }]);
    await page.getByRole("banner").getByRole("link", { name: "Groups" }).click();
    await page.getByRole("row", { name: /^counting Empty clicks 0 1 / }).waitFor();
    await page.getByRole("link", { name: "counting" }).click();
    await page.getByText("1 offset of lag").waitFor();
    await page.getByRole("button", { name: "Reset offsets…" }).click();
    await page.getByRole("dialog").getByLabel("Reset to").selectOption("the end");
    await page.getByRole("button", { name: "Show what would change" }).click();
    await page.getByText("clicks/0: 0 → 1").waitFor();
    await page.getByRole("dialog").getByRole("button", { name: "Reset offsets" }).click();
    await page.getByText("0 offsets of lag").waitFor();
    await page.getByRole("button", { name: "Reset offsets…" }).click();
    await page.getByRole("dialog").getByLabel("Topics and partitions").selectOption("clicks/0");
    await page.getByRole("dialog").getByLabel("Reset to").selectOption("the current offset, shifted");
    await page.getByRole("dialog").getByRole("spinbutton").fill("-1");
    await page.getByRole("dialog").locator("code", { hasText: "--topic clicks:0 --shift-by -1 --execute" }).waitFor();
    await page.getByRole("dialog").getByRole("button", { name: "Reset offsets" }).click();
    await page.getByText("1 offset of lag").waitFor();
    await page.getByRole("button", { name: "Delete group…" }).click();
    await page.getByRole("dialog").getByRole("textbox").fill("counting");
    await page.getByRole("dialog").getByRole("button", { name: "Delete group" }).click();
    await page.getByText("There is no group yet").waitFor();
  });

  test("a live view that the node refuses says why", async () => {
    await ottla.admin().createTopic({ name: "refused" });
    await visit("#/topics/refused");
    await page.getByLabel("Live").check();
    await page.getByText("waiting for more").waitFor();
    await page.getByLabel("Partition", { exact: true }).fill("99");
    await page.getByRole("button", { name: "Search" }).click();
    await page.getByRole("alert").getByText("has no partition 99").waitFor();
  });

  test("a cluster is not called healthy while its node does not answer", async () => {
    await visit("#/");
    await page.getByText("Healthy").waitFor();
    await page.context().setOffline(true);
    await page.getByText("This node does not answer").waitFor();
    expect(await page.getByText("Healthy").count()).toBe(0);
    await page.context().setOffline(false);
    await page.getByText("Healthy").waitFor();
  });

  test("a dead letter tells its reason, goes back edited or as it was, and is marked as sent", async () => {
    await ottla.admin().createTopics([{ name: "payments" }, { name: "payments-failed" }]);
    await using producer = ottla.producer();
    await producer.send("payments", { key: "ann", value: '{"amount":"7"}' });
    await producer.send("payments", { key: "ann", value: '{"amount":"8"}' });
    await using consumer = ottla.consumer({ assign: ["payments"], group: "booking", offsetReset: "earliest", until: "end" });
    await consumer.run({
      retry: { attempts: 1 },
      deadLetterTopic: "payments-failed",
      eachRecord: () => {
        throw new Error("amount is no number");
      },
    });
    await visit("#/topics/payments-failed");
    await page.locator(".records .row", { hasText: "0/0" }).click();
    await page.getByText("booking failed to process this record of payments (partition 0, offset 0) after 1 attempt").waitFor();
    await page.locator(".detail", { hasText: "amount is no number" }).waitFor();
    await page.getByRole("button", { name: "Send back to payments…" }).click();
    await page.getByRole("dialog").getByLabel("Value").fill('{"amount":7}');
    await page.getByRole("dialog").getByRole("button", { name: "Write record" }).click();
    await page.getByRole("dialog").waitFor({ state: "hidden" });
    await page.reload();
    await page.getByRole("button", { name: "Send back again to payments…" }).waitFor();
    expect(await page.getByRole("img", { name: "sent back" }).count()).toBe(1);
    await page.getByRole("button", { name: "Send 1 dead letter back…" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Send back" }).click();
    await page.getByRole("dialog").waitFor({ state: "hidden" });
    const values: unknown[] = [];
    await ottla.consumer({ assign: ["payments"], group: "booking", until: "end" }).run({
      deadLetterTopic: "payments-failed",
      eachRecord: ({ key, value, headers }) => void values.push([key?.toString(), value?.toString(), headers.length]),
    });
    expect(values).toEqual([
      ["ann", '{"amount":7}', 0],
      ["ann", '{"amount":"8"}', 0],
    ]);
    expect(await sendBack(ottla, "payments-failed", { again: false, force: false, signal: AbortSignal.timeout(30_000) })).toMatchObject({
      sent: [],
    });
  });

  test("users' text stays text, wherever it is shown", async () => {
    await ottla.admin().createTopic({ name: "hostile" });
    await using producer = ottla.producer();
    const headers = { [hostile]: hostile, "dead-letter.topic": hostile, "dead-letter.error": hostile };
    await producer.send("hostile", { key: hostile, value: JSON.stringify({ [hostile]: hostile }), headers });
    await ottla.admin().commitGroupOffsets(hostile, [{ topic: "hostile", partition: 0, offset: 0 }]);
    await visit("#/topics/hostile");
    await page.locator(".records .row").click();
    await page.locator("dd", { hasText: hostile }).first().waitFor();
    for (const kind of ["Text", "Hex", "Tree"]) await page.getByRole("button", { name: kind, exact: true }).click();
    await page.getByRole("banner").getByRole("link", { name: "Groups" }).click();
    await page.getByRole("link", { name: hostile }).click();
    await page.getByRole("heading", { name: hostile }).waitFor();
    expect(await page.evaluate("window.harmed")).toBe(undefined);
  });

  test("a share group shows its ready, in-progress and delayed jobs, and its offsets can be reset", async () => {
    await ottla.admin().createTopic({ name: "mails", partitions: 1 });
    const producer = ottla.producer();
    for (const value of ["done", "slow", "next"]) await producer.send("mails", { value });
    await producer.send("mails", { value: "tomorrow", deliverAt: Date.now() + 86_400_000 });
    const consumer = ottla.consumer({ shareGroup: "senders", topics: ["mails"] });
    let finish = (): void => {};
    const finished = new Promise<void>((resolve) => (finish = resolve));
    const running = consumer.run({ eachRecord: ({ value }) => (String(value) === "done" ? undefined : finished) });
    await visit("#/groups/senders");
    // The worker gives back the job that it has fetched ahead, because its callback is slow.
    await page.getByText("1 ready, 1 in progress, 1 delayed").waitFor();
    finish();
    await page.getByText("0 ready, 0 in progress, 1 delayed").waitFor();
    await consumer.close();
    await running;
    await page.getByRole("button", { name: "Reset offsets…" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("button", { name: "Reset offsets" }).click();
    await page.getByText("4 unfinished jobs").waitFor();
    await page.getByRole("button", { name: "Reset offsets…" }).click();
    await dialog.getByLabel("Reset to").selectOption("shift");
    await dialog.getByRole("button", { name: "Reset offsets" }).click();
    await page.getByText("3 unfinished jobs").waitFor();
  });

  test("every view can be read by everybody, in light and dark, and on a phone", async () => {
    await ottla.admin().createTopic({ name: "shown" });
    await using producer = ottla.producer();
    await producer.send("shown", { value: '{"id":1}' });
    await ottla.admin().commitGroupOffsets("readers", [{ topic: "shown", partition: 0, offset: 0 }]);
    const topic = ["#/topics/shown", "#/topics/shown/partitions", "#/topics/shown/settings"];
    for (const hash of ["#/", "#/topics", ...topic, "#/groups", "#/groups/readers", "#/groups/senders", "#/transactions", "#/access"]) {
      await visit(hash);
      await page.locator("table, .records li, .empty").first().waitFor();
      for (const colorScheme of ["light", "dark"] as const) {
        await page.emulateMedia({ colorScheme });
        const axe = new AxeBuilder({ page }).setLegacyMode();
        const { violations } = await (colorScheme === "light" ? axe : axe.withRules("color-contrast")).analyze();
        expect(violations.map(({ id, nodes }) => `${hash}, ${colorScheme}, ${id}: ${nodes[0]?.html}`)).toEqual([]);
      }
      await page.setViewportSize({ width: 360, height: 740 });
      expect([hash, await page.evaluate("document.documentElement.scrollWidth")]).toEqual([hash, 360]);
      await page.setViewportSize({ width: 1200, height: 760 });
    }
  });
});
