import { readFile } from "node:fs/promises";
import type { Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";

describe.skipIf(browserPath === null)("how records look (skipped without Chromium or Chrome)", () => {
  let shown: ShownNode;
  let browsing: Browsing;
  let page: Page;

  beforeAll(async () => {
    shown = await ShownNode.start();
    browsing = await Browsing.start();
    page = await browsing.context.newPage();
  });
  afterEach(() => expect(browsing.problems.splice(0)).toEqual([]));
  afterAll(async () => {
    await browsing[Symbol.asyncDispose]();
    await shown[Symbol.asyncDispose]();
  });

  async function post(path: string, body: unknown): Promise<unknown> {
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${shown.url}/${path}`, { method: "POST", headers, body: JSON.stringify(body) });
    const result: unknown = await response.json();
    if (!response.ok) throw new Error(JSON.stringify(result));
    return result;
  }

  async function valuesOf(topic: string): Promise<Buffer[]> {
    const lines = (await (await fetch(`${shown.url}/api/topics/${topic}/records`)).text()).trim().split("\n");
    const values = lines.map((line) => (JSON.parse(line) as { value: string | { base64: string } }).value);
    return values.map((value) => (typeof value === "string" ? Buffer.from(value) : Buffer.from(value.base64, "base64")));
  }

  const button = (name: string): Promise<void> => page.getByRole("button", { name, exact: true }).click();

  test("Java's numbers are guessed and shown, and the choice of another type is remembered", async () => {
    const base64 = (hex: string): object => ({ base64: Buffer.from(hex, "hex").toString("base64") });
    await post("api/admin/createTopic", [{ name: "counts", partitions: 1 }]);
    await post("api/topics/counts/records?format=json", [
      { key: base64("00000007"), value: base64("0000000000000041") },
      { key: base64("00000008"), value: base64("00000000000000ff") },
    ]);
    const cells = (name: string): Promise<string[]> => page.locator(`.records .row .${name}`).allTextContents();
    await page.goto(`${shown.url}/#/topics/counts/records`);
    await expect.poll(() => cells("value")).toEqual(["255", "65"]);
    expect(await cells("key")).toEqual(["Key 8", "Key 7"]);
    await page.locator(".records .row").first().click();
    await page.getByText("Value as Long").waitFor();
    await page.getByLabel("Values as").selectOption("stored");
    await page.reload();
    await expect.poll(() => cells("value")).toEqual(["(bytes) AAAAAAAAAP8=", `${"\\u0000".repeat(7)}A`]);
  });

  /** The left edge on the screen of each text, which is looked for in the element. */
  function leftEdges(element: Locator, ...texts: string[]): Promise<number[]> {
    return element.evaluate((root, wanted) => {
      const range = root.ownerDocument.createRange();
      return wanted.map((text) => {
        const nodes = root.ownerDocument.createTreeWalker(root, 4);
        while (nodes.nextNode() !== null && nodes.currentNode.nodeValue?.includes(text) !== true);
        const at = nodes.currentNode.nodeValue?.indexOf(text) ?? -1;
        range.setStart(nodes.currentNode, at);
        range.setEnd(nodes.currentNode, at + text.length);
        return range.getBoundingClientRect().left - root.getBoundingClientRect().left;
      });
    }, texts);
  }

  test("of Connect's envelope the payload is shown first, and the schema on request", async () => {
    const schema = { type: "struct", fields: [{ type: "int32", field: "id" }] };
    const key = JSON.stringify({ schema, payload: { id: 1001 } });
    await post("api/topics/customers/records", { key, value: { schema, payload: { op: "c" } } });
    await page.goto(`${shown.url}/#/topics/customers`);
    await page.getByRole("button", { name: 'Key {"id":1001} {"op":"c"}' }).click();
    expect(await page.locator(".json-tree").textContent()).toBe('op: "c"');
    expect(await page.locator(".detail dd").allTextContents()).toEqual(expect.arrayContaining([key, '{"id":1001}']));
    await button("Tree");
    await page.locator(".json-tree").getByText('"struct"').waitFor();
  });

  test("a long column title is cut at its start", async () => {
    await post("api/topics/changes/records", { value: { a_long_name_of_an_envelope: { after: { name: "Ann" } } } });
    await page.goto(`${shown.url}/#/topics/changes/records?columns=value.a_long_name_of_an_envelope.after.name`);
    const [start, end] = await leftEdges(page.locator(".heads > span", { hasText: "after.name" }), "a_long", "after.name");
    expect(start).toBeLessThan(0);
    expect(end).toBeGreaterThan(0);
  });

  test("an override or an invisible character is shown as an escape, in every part of a record", async () => {
    const text = "in\u200bvoice\u202efdp.exe";
    await post("api/topics/overrides/records", { key: text, value: { [text]: text }, headers: [[text, text]] });
    await page.goto(`${shown.url}/#/topics/overrides`);
    await page.locator(".records .row").click();
    await page.locator(".json-tree").waitFor();
    expect((await page.locator(".records").textContent())?.match(/in.{1,6}voice.*?exe/g)).toEqual(
      Array.from({ length: 8 }, () => String.raw`in\u200bvoice\u202efdp.exe`),
    );
  });

  test("Hebrew and Arabic read from right to left, and the JSON around them from left to right", async () => {
    await post("api/topics/greetings/records", { key: "שלום Ann!", value: { שם: "مرحبا Bob!", גיל: 41 } });
    await page.goto(`${shown.url}/#/topics/greetings`);
    const expectFromLeft = async (selector: string, ...texts: string[]): Promise<void> => {
      const edges = await leftEdges(page.locator(selector), ...texts);
      expect(edges, selector).toEqual(edges.toSorted((a, b) => a - b));
    };
    await page.locator(".records .row").click();
    await expectFromLeft(".row .key", "!", "Ann", "שלום");
    await expectFromLeft(".detail dl", "!", "Ann", "שלום");
    await expectFromLeft(".row .value", "שם", "!", "Bob", "مرحبا", "גיל", "41");
    await expectFromLeft(".leaf:first-child", "שם", "!", "Bob", "مرحبا");
    await expectFromLeft(".leaf:last-child", "גיל", "41");
    await button("Text");
    await expectFromLeft(".detail pre", "שם", "!", "Bob", "مرحبا", "גיל", "41");
  });

  test("of a wide, deep or long value and of many headers, only a part is rendered until the user asks", async () => {
    const items = Array.from({ length: 30_000 }, (_, n) => n);
    const value = `{"items":${JSON.stringify(items)},"deep":${"[".repeat(400)}${"]".repeat(400)},"text":"${"x".repeat(700_000)}"}`;
    const headers = [["ottla-deliver-at", "1767225600000"], ...items.slice(0, 3000).map((n) => [`h${n}`, "v"])];
    await post("api/topics/large/records", { value, headers });
    await page.goto(`${shown.url}/#/topics/large`);
    await page.getByLabel("Time zone").selectOption("UTC");
    await page.getByRole("button", { name: "Deliver at 2026-01-01 00:00:00 UTC" }).click();
    for (const branch of ["30,000 items", "20,000 … 29,999", "29,900 … 29,999"]) await page.getByText(branch).click();
    await page.getByText("29,999: 29999").waitFor();
    await page.getByRole("button", { name: "Show more (2,981 headers left)" }).waitFor();
    expect(await page.locator(".detail *").count()).toBeLessThan(1500);
    expect((await page.locator(".detail").innerText()).length).toBeLessThan(10_000);
  });

  test("fields are columns, which the user can change, and the keyboard moves through the rows", async () => {
    const order = (n: number): unknown => ({ type: "order", customer: { city: n % 2 ? "Graz" : "Köln" }, total: n });
    await post(
      "api/topics/orders/records",
      Array.from({ length: 30 }, (_, n) => ({ value: order(n), partition: 0 })),
    );
    await page.goto(`${shown.url}/#/topics/orders/records`);
    const heads = (): Promise<string[]> => page.locator(".heads > span").allTextContents();
    await expect.poll(heads, { timeout: 30_000 }).toEqual(["Time", "Partition/offset", "customer.city", "total"]);
    await button("Columns…");
    await page.getByRole("checkbox", { name: "total" }).click();
    await page.waitForURL(/columns=value.customer.city$/);
    await button("Done");
    await page.goto(`${shown.url}/#/topics/orders/records`);
    await page.reload();
    await page.getByRole("button", { name: /0\/29 customer.city Graz$/ }).press("End");
    await page.locator(".row:focus", { hasText: "0/0" }).press("ArrowUp");
    await page.locator(".row:focus", { hasText: "0/1" }).waitFor();

    await page.getByLabel("Live").check();
    await page.getByText("waiting for more").waitFor();
    await post(
      "api/topics/orders/records",
      Array.from({ length: 150 }, (_, n) => ({ value: order(n), partition: 0 })),
    );
    await page.getByRole("button", { name: "0/179" }).press("End");
    await page.locator("li[aria-posinset='180'][aria-setsize='180'] .row:focus").waitFor();
    expect(await page.locator(".row").count()).toBeLessThan(100);
  });

  test("a record is validated and encoded, and a decoded one is saved and sent back with the bytes that it has", async () => {
    const schema = 'syntax = "proto3"; message Payment { int32 cents = 1; }';
    const { id } = (await post("registry/subjects/payments-value/versions", { schemaType: "PROTOBUF", schema })) as { id: number };
    const payment = (...fields: number[]): Buffer => Buffer.from([0, 0, 0, 0, id, 0, ...fields]);
    // Field 2 is not in the schema, so the JSON lacks it.
    const failed = payment(8, 7, 16, 1);
    await post("api/admin/createTopic", [{ name: "payments", partitions: 1 }]);
    const letter = (value: Buffer): unknown => ({ key: "ann", value: { base64: value.toString("base64") }, partition: 0 });
    await post("api/topics/failed/records?header=dead-letter.topic=payments", [letter(failed)]);
    await post("api/topics/failed/records", [letter(Buffer.from([0, 0, 0, 0, 99, 255]))]);
    await page.goto(`${shown.url}/#/topics/failed`);
    await page.getByRole("button", { name: /Not decoded: .*99/ }).waitFor();
    await page.getByRole("button", { name: '{"cents":7}' }).click();
    const link = page.locator(".detail").getByRole("link", { name: "payments-value version 1" });
    expect(await link.getAttribute("href")).toBe("#/schemas/payments-value?version=1");
    await button("Hex");
    await page.getByText("08 07 10 01").waitFor();
    const [download] = await Promise.all([page.waitForEvent("download"), button("Save all")]);
    const buffer = await readFile(await download.path());

    const dialog = page.getByRole("dialog");
    const submit = async (action: string): Promise<void> => {
      await dialog.getByRole("button", { name: action }).click();
      await dialog.waitFor({ state: "hidden" });
    };
    await button("Send back to payments…");
    await dialog.getByRole("textbox", { name: "Value" }).fill('{"cents":\n8}');
    // The dead letter names no group.
    const writeForAllGroups = async (): Promise<void> => {
      await dialog.getByRole("button", { name: "Write record" }).click();
      await dialog.getByLabel("All groups").check();
      await submit("Write record");
    };
    await writeForAllGroups();
    await button("Send back again to payments…");
    await writeForAllGroups();
    await page.goto(`${shown.url}/#/topics/payments`);
    await button("Write a record");
    await dialog.getByRole("textbox", { name: "Value" }).fill('{"cents":"many"}');
    await dialog
      .getByRole("status")
      .getByText(/does not fit.*cents/)
      .waitFor();
    await dialog.getByRole("textbox", { name: "Value" }).fill('{"cents":9}');
    await dialog.getByText("The record fits the schema").waitFor();
    await submit("Write record");
    await button("Load a file…");
    await dialog.getByLabel("File").setInputFiles({ name: "more.jsonl", mimeType: "", buffer: Buffer.from('{"cents":1}\n{"euros":2}\n') });
    await dialog.getByRole("button", { name: "Load file" }).click();
    await dialog
      .getByRole("alert")
      .getByText(/line 2.*euros/)
      .waitFor();
    await dialog.getByLabel("File").setInputFiles({ name: "failed.jsonl", mimeType: "", buffer });
    await submit("Load file");
    expect(await valuesOf("payments")).toEqual([payment(8, 8), failed, payment(8, 9), failed, Buffer.from([0, 0, 0, 0, 99, 255])]);
  });
});
