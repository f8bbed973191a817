// What people open a console for, on the data of a shop. The same tests run on an Ottla node and on Kafka.
import { AxeBuilder } from "@axe-core/playwright";
import { Ottla } from "@ottla/client";
import type { Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { orderOf, shipmentOf } from "../../scripts/screenshots/orders.ts";
import { type Shop, STUCK_PARTITION } from "../../scripts/screenshots/shop.ts";
import { Browsing } from "./browsing.test.kit.ts";

const MAX_PAGE_BYTES = 150_000;

/** @param start stocks a cluster, and returns the URL of a console that may change it */
export function testEverydayWork(start: () => Promise<{ shop: Shop; url: string }>): void {
  let shop: Shop;
  let url: string;
  let browsing: Browsing;
  let page: Page;

  beforeAll(async () => {
    [{ shop, url }, browsing] = await Promise.all([start(), Browsing.start()]);
    page = await browsing.context.newPage();
    // Below the time limit of a test, so that a failure names what did not appear.
    page.setDefaultTimeout(120_000);
    page.on("console", (message) => {
      if (message.text().includes("Content Security Policy")) browsing.problems.push(message.text());
    });
    await page.goto(url);
  });
  afterEach(() => expect(browsing.problems.splice(0)).toEqual([]));
  afterAll(() => browsing[Symbol.asyncDispose]());

  const rows = (): Locator => page.getByRole("list", { name: "Records" }).locator(".row");
  const shows = async (locator: Locator, text: string | RegExp): Promise<void> => {
    await expect.poll(() => locator.innerText()).toMatch(text);
  };
  const open = async (section: "Topics" | "Groups", name: string): Promise<void> => {
    await page.getByRole("banner").getByRole("link", { name: section }).click();
    // On a cluster that other tests use too, the name may not be on the list's first page.
    await page.goto(`${url}#/${section.toLowerCase()}?find=${shop.named(name)}`);
    await page.getByRole("link", { name: shop.named(name), exact: true }).click();
  };
  const search = async (label: string, text: string): Promise<void> => {
    await page.getByRole("search").getByLabel(label).fill(text);
    await page.getByRole("button", { name: "Search" }).click();
  };

  test("one order is found by a field, and its URL shows it to somebody else", async () => {
    const { orderId, eventId } = orderOf(17);
    await open("Topics", "orders");
    await search("Find", `value.orderId=${orderId}`);
    await page.locator("[role=status][aria-busy=false]", { hasText: /^1 record$/ }).waitFor();
    await rows().click();
    await page.getByText(eventId).first().waitFor();
    await page.reload();
    await page.getByRole("button", { expanded: true, name: String(orderId) }).waitFor();
    await page.getByText(eventId).first().waitFor();
  });

  test("the pages before yesterday noon follow each other without a gap", async () => {
    const noon = new Date();
    noon.setDate(noon.getDate() - 1);
    noon.setHours(12, 0, 0, 0);
    let first = 0;
    while (shop.timeOf(first) < noon.getTime()) first += 1;
    const idOf = (number: number): string => String(orderOf(number).orderId);

    await open("Topics", "orders");
    // Swedish dates are written as in ISO 8601.
    await search("or an offset or time", `${noon.toLocaleDateString("sv")} 12:00`);
    await shows(rows().first(), idOf(first));
    await page.locator("[role=status][aria-busy=false]").waitFor();
    const pageSize = Number(await page.getByRole("list", { name: "Records" }).getByRole("listitem").first().getAttribute("aria-setsize"));
    const turn = (name: string): Promise<void> => page.getByRole("button", { name, disabled: false }).click();
    for (const pages of [1, 2]) {
      await turn("Older");
      await shows(rows().first(), idOf(first - pages * pageSize));
    }
    await turn("Newer");
    await shows(rows().first(), idOf(first - pageSize));
  });

  test("Avro records are shown as their fields, with a link to their schema", async () => {
    const { orderId, trackingCode } = shipmentOf(orderOf(shop.orderCount - 1));
    await open("Topics", "shipments");
    await shows(rows().first(), String(orderId));
    await rows().first().click();
    await page.getByText(String(trackingCode)).last().waitFor();
    await page
      .getByRole("link", { name: /version 2/ })
      .first()
      .click();
    await page.getByRole("heading", { name: shop.named("shipments-value") }).waitFor();
    await page.getByText("trackingCode").first().waitFor();
  });

  test("axe finds nothing in any view, and none is wider than a phone", async () => {
    const [orders, row] = [`topics/${shop.named("orders")}`, ".records .row"];
    const views: [path: string, loaded: string][] = [
      ["", "main table"],
      ["brokers/1", "main table"],
      ["topics", "main table"],
      [`${orders}/records?record=0/0`, ".row[aria-expanded=true]"],
      [`${orders}/partitions`, "main table"],
      [`${orders}/groups`, "main table"],
      [`${orders}/settings`, "main table"],
      [`topics/${shop.named("payments-failed")}`, row],
      ["schemas", "main table"],
      [`schemas/${shop.named("shipments-value")}`, "text=trackingCode"],
      ["groups", "main table"],
      [`groups/${shop.named("invoicing")}`, "main table"],
      ["programs", "main :is(table, .empty)"],
      ["transactions", "main :is(table, .empty)"],
      ["access", "main h2"],
    ];
    const problems: string[] = [];
    for (const [path, loaded] of views) {
      // Otherwise the table of the previous view would count as loaded.
      await page.goto("about:blank");
      await page.goto(`${url}#/${path}`);
      await page.locator(loaded).first().waitFor();
      for (const colorScheme of ["dark", "light"] as const) {
        await page.emulateMedia({ colorScheme });
        const axe = new AxeBuilder({ page }).setLegacyMode().options({ resultTypes: ["violations"] });
        const { violations } = await (colorScheme === "light" ? axe : axe.withRules("color-contrast")).analyze();
        problems.push(...violations.map(({ id, nodes }) => `#/${path}, ${colorScheme}, ${id}: ${nodes[0]?.html}`));
      }
      await page.setViewportSize({ width: 390, height: 844 });
      await expect.poll(() => page.evaluate("document.documentElement.scrollWidth"), { message: `#/${path}` }).toBe(390);
      await page.setViewportSize({ width: 1280, height: 720 });
    }
    expect(problems).toEqual([]);
  });

  test("a group's page says why it is behind, and a reset does what its preview has shown", async () => {
    const [group, topic] = [shop.named("invoicing"), shop.named("orders")];
    await using ottla = new Ottla({ ...shop.connection, logger: false });
    const stuck = { topic, partition: STUCK_PARTITION };
    const committed = async (): Promise<number> => (await ottla.admin().fetchGroupOffsets(group, [stuck]))[0]?.offset ?? NaN;
    const before = await committed();
    const end = (await ottla.admin().listOffsets([{ ...stuck, at: "latest" }]))[0]?.offset ?? NaN;
    const lag = (end - before).toLocaleString("en");

    await open("Groups", "invoicing");
    await shows(page.locator(".verdict"), /no member/i);
    const worst = page.getByRole("row").nth(1);
    await shows(worst, new RegExp(`/${STUCK_PARTITION}\\s+${lag}\\s+[45] h`));

    await page.getByRole("button", { name: "Reset offsets…" }).click();
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("Reset to").selectOption("end");
    await dialog.getByRole("button", { name: "Show what would change" }).click();
    await dialog.getByText(`The group would skip ${lag} offsets.`).waitFor();
    expect(await committed()).toBe(before);
    await dialog.getByRole("button", { name: "Reset offsets" }).click();
    await page.getByText(/^0 offsets of lag/).waitFor();
    expect(await committed()).toBe(end);
  });

  test("the page is small", async () => {
    await page.reload();
    const sizes = await page.evaluate<number[]>(
      `performance.getEntries().filter(({ initiatorType }) => initiatorType !== "fetch").map((entry) => entry.encodedBodySize ?? 0)`,
    );
    expect(sizes.reduce((sum, size) => sum + size)).toSatisfy((bytes: number) => bytes > 10_000 && bytes < MAX_PAGE_BYTES);
  });
}
