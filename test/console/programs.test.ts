import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AxeBuilder } from "@axe-core/playwright";
import { json, Ottla } from "@ottla/client";
import { type App, type Program, run, type RunOptions, stream, type Stream, table, tumbling } from "@ottla/streams";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";

interface Order {
  readonly customer: string;
  readonly total: number;
}

/** Text that does something where it is taken for more than text. */
const hostile = `<img src=x onerror="window.harmed=1">`;

describe.skipIf(browserPath === null)("programs in the console (skipped without Chromium or Chrome)", () => {
  let shown: ShownNode;
  let browsing: Browsing;
  let ottla: Ottla;
  let page: Page;
  let state = "";

  beforeAll(async () => {
    state = await mkdtemp(join(tmpdir(), "ottla-programs-"));
    shown = await ShownNode.start();
    ottla = new Ottla({ bootstrap: shown.node.bootstrap });
    await ottla.admin().createTopics(["orders", "payments", "customers", "large", "countries"].map((name) => ({ name, partitions: 2 })));
    browsing = await Browsing.start();
    page = await browsing.open(shown.url);
  });
  afterEach(() => expect(browsing.problems.splice(0)).toEqual([]));
  afterAll(async () => {
    await browsing[Symbol.asyncDispose]();
    await ottla.close();
    await shown[Symbol.asyncDispose]();
    await rm(state, { recursive: true, force: true });
  });

  function start(program: Program, id: string, options: Partial<RunOptions> = {}): Promise<App> {
    return run(program, { ...options, logger: false, bootstrap: shown.node.bootstrap, id, stateDirectory: state });
  }

  async function visit(hash: string): Promise<void> {
    await page.goto(`${shown.url}/${hash}`);
    await page.reload(); // another address behind # alone loads nothing
  }

  test("a program's page draws its steps and topics, and shows its lag after it has stopped", async () => {
    const customers = table("customers", json<{ country: string }>());
    const large = stream("orders", json<Order>())
      .filter((order) => order.total > 100)
      .join(
        customers,
        (order) => order.customer,
        (order, { country }) => ({ ...order, country }),
      )
      .to("large");
    const app = await start(large, "sales");
    await visit("#/");
    await page.getByRole("link", { name: "Programs" }).click();
    await page.getByRole("link", { name: "sales" }).click();
    await page.getByText("Running in 1 process").waitFor();
    const names = await page.locator(".picture :is(a, b)").allTextContents();
    expect(names).toEqual(["orders", "customers", "filter", "keyBy", "table", "orders-by-customers", "join", "large"]);
    await app.close();
    await using producer = ottla.producer();
    await producer.send("orders", { value: '{"customer":"ann","total":150}' });
    await page.getByText("Stopped").waitFor();
    await page.locator(".box", { hasText: "orders" }).getByText("1 behind").waitFor();
    await page.locator(".picture").getByRole("link", { name: "orders", exact: true }).click();
    await page.getByRole("heading", { name: "orders" }).waitFor();
  });

  test("a group that is no program is not advised to create a topic", async () => {
    await ottla.admin().commitGroupOffsets("plain", [{ topic: "orders", partition: 0, offset: 0 }]);
    await visit("#/programs/plain");
    await page.locator(".empty, [role=alert]").waitFor();
    expect(await page.locator(".empty, [role=alert]").textContent()).toBe("No process has reported the steps of this program yet.");
  });

  test("a step shows what it remembers, and how many records came too late or failed there", async () => {
    const perMinute = stream("payments", json<Order>(), { time: ({ total }) => total })
      .filter((order) => order.customer.length > 0)
      .group()
      .window(tumbling("1m", { grace: 0 }))
      .count({ name: "per-minute" });
    await using _app = await start(perMinute, "minutes", { onError: "skip" });
    await using producer = ottla.producer();
    for (const [customer, total] of [
      ["ann", 3_600_000],
      ["ann", 60_000],
      [null, 3_600_000],
    ])
      await producer.send("payments", { key: "ann", value: JSON.stringify({ customer, total }) });
    await visit("#/programs/minutes");
    await page.locator(".box li", { hasText: "count per-minute" }).getByText("1 late").waitFor();
    await page.locator(".box li", { hasText: "filter" }).getByText("1 failed").waitFor();
    expect(await page.getByRole("row", { name: "count per-minute" }).textContent()).toMatch(/\d+ B1 late$/);
  });

  test("a program of forty steps can be read by everybody, in light and dark, and on a phone", async () => {
    let steps: Stream<Order> = stream("orders", json<Order>());
    const branches = steps.branch({ [hostile]: (order) => order.total > 100, small: (order) => order.total < 10 });
    const ends = Object.values(branches).map((branch) => {
      steps = branch;
      for (let count = 0; count < 10; count++) steps = steps.filter((order) => order.total !== count);
      return steps.to("countries");
    });
    await using _app = await start(ends, "forty");
    for (const hash of ["#/programs", "#/programs/forty"]) {
      await visit(hash);
      await page.locator("table").first().waitFor();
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
    expect(await page.locator(".box li").count()).toBe(33);
    expect(await page.getByRole("row", { name: `branch ${hostile}` }).count()).toBe(1);
    expect(await page.evaluate("window.harmed")).toBe(undefined);
  });
});
