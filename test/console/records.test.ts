import { execFile } from "node:child_process";
import { readFile, rm, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Ottla } from "@ottla/client";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";

describe.skipIf(browserPath === null)("the records of a topic (skipped without Chromium or Chrome)", () => {
  let shown: ShownNode;
  let browsing: Browsing;
  let ottla: Ottla;
  let page: Page;

  beforeAll(async () => {
    shown = await ShownNode.start();
    ottla = new Ottla({ bootstrap: shown.node.bootstrap });
    browsing = await Browsing.start();
    await browsing.context.grantPermissions(["clipboard-read", "clipboard-write"]);
  });
  afterEach(async () => {
    await page.close();
    expect(browsing.problems.splice(0)).toEqual([]);
  });
  afterAll(async () => {
    await browsing[Symbol.asyncDispose]();
    await ottla.close();
    await shown[Symbol.asyncDispose]();
  });

  /** Opens a topic with these records. */
  async function open(topic: string, values: readonly string[] = []): Promise<void> {
    await ottla.admin().createTopic({ name: topic });
    await using producer = ottla.producer();
    for (const value of values) await producer.send(topic, { value });
    page = await browsing.open(`${shown.url}/#/topics/${topic}`);
  }

  async function valuesOf(topic: string): Promise<[string | undefined, string | undefined][]> {
    await using reader = ottla.consumer({ assign: [topic], offsetReset: "earliest", until: "end" });
    const values: [string | undefined, string | undefined][] = [];
    for await (const { key, value } of reader) values.push([key?.toString(), value?.toString()]);
    return values;
  }

  test("an empty topic shows programs that write to it, and they do", async () => {
    await open("empty");
    for (const language of ["TypeScript", "kafkajs"]) {
      await page.getByRole("button", { name: language }).click();
      await run((await page.locator(".command code").textContent()) ?? "");
    }
    const tea = ["ann", '{"id":1,"item":"tea"}'];
    expect(await valuesOf("empty")).toEqual([tea, tea]);
    for (const language of ["Shell", "kcat", "Python"]) {
      await page.getByRole("button", { name: language }).click();
      await page.locator(".command code", { hasText: "empty" }).waitFor();
    }
  });

  test("a table is loaded from a file, with a column as keys", async () => {
    await open("teas");
    await page.getByRole("button", { name: "Load a file…" }).click();
    const dialog = page.getByRole("dialog");
    await dialog
      .getByLabel("File")
      .setInputFiles({ name: "teas.csv", mimeType: "text/csv", buffer: Buffer.from("id,tea\n7,assam\n8,sencha\n") });
    await dialog.getByLabel("Column with the keys").fill("id");
    const command = `npx ottla produce teas --format csv --key-column id -f teas.csv -b ${shown.node.bootstrap[0]}`;
    await expect.poll(() => dialog.locator("code").textContent()).toBe(command);
    await dialog.getByRole("button", { name: "Load file" }).click();
    await page.getByText("2 records").waitFor();
    await page.getByText("was read as the header: id, tea").waitFor();
    expect(await valuesOf("teas")).toEqual([
      ["7", '{"id":"7","tea":"assam"}'],
      ["8", '{"id":"8","tea":"sencha"}'],
    ]);
  });

  test("a table that Windows saved is loaded with its encoding, and the page says how much was written", async () => {
    await open("cities");
    await page.getByRole("button", { name: "Load a file…" }).click();
    const dialog = page.getByRole("dialog");
    const buffer = Buffer.from("id;city\r\n7;Köln\r\n", "latin1");
    await dialog.getByLabel("File").setInputFiles({ name: "cities.csv", mimeType: "text/csv", buffer });
    await dialog.getByRole("button", { name: "Load file" }).click();
    await dialog.getByRole("alert").getByText("not UTF-8").waitFor();
    await dialog.getByLabel("Encoding").selectOption("Windows, Western Europe");
    await dialog.getByLabel("Delimiter").selectOption("semicolon");
    await dialog.getByLabel("as numbers").check();
    await dialog.getByRole("button", { name: "Load file" }).click();
    await page.getByText("Written to cities: 1").waitFor();
    expect(await valuesOf("cities")).toEqual([[undefined, '{"id":7,"city":"Köln"}']]);
  });

  test("a table without a header row and with an ambiguous number is loaded once the dialog says how to read it", async () => {
    await open("stock");
    await page.getByRole("button", { name: "Load a file…" }).click();
    const dialog = page.getByRole("dialog");
    const load = (): Promise<void> => dialog.getByRole("button", { name: "Load file" }).click();
    await dialog
      .getByLabel("File")
      .setInputFiles({ name: "stock.csv", mimeType: "text/csv", buffer: Buffer.from("2026-03-07;1.200\n2026-03-08;950\n") });
    await load();
    await dialog.getByRole("alert").getByText("looks like data").waitFor();
    await dialog.getByLabel("Names of the columns").fill("day,amount");
    await dialog.getByLabel("as numbers").check();
    await load();
    await dialog.getByRole("alert").getByText("decimal mark").waitFor();
    await dialog.getByLabel("Decimal mark").selectOption("comma");
    await load();
    await page.getByText("Written to stock: 2").waitFor();
    expect(await valuesOf("stock")).toEqual([
      [undefined, '{"day":"2026-03-07","amount":1200}'],
      [undefined, '{"day":"2026-03-08","amount":950}'],
    ]);
  });

  test("a record is written with headers, and a tombstone without content", async () => {
    await open("written");
    const dialog = page.getByRole("dialog");
    const write = async (fill: () => Promise<void>): Promise<void> => {
      await page.getByRole("button", { name: "Write a record" }).click();
      await dialog.getByLabel("Key").fill("ann");
      await fill();
      await dialog.getByRole("button", { name: "Write record" }).click();
      await dialog.waitFor({ state: "hidden" });
    };
    await write(async () => {
      await dialog.getByLabel("Value").fill('{"id":1,}');
      await dialog.getByText("This is not valid JSON").waitFor();
      await dialog.getByLabel("Value").fill('{"id":1}');
      await dialog.getByLabel("Headers").fill("source=web\ntrace=a=b");
    });
    await write(() => dialog.getByLabel("Tombstone").check());
    await using reader = ottla.consumer({ assign: ["written"], offsetReset: "earliest", until: "end" });
    const found = [];
    for await (const { key, value, headers } of reader)
      found.push([key?.toString(), value?.toString(), headers.map((header) => `${header.key}=${header.value?.toString()}`)]);
    expect(found).toEqual([
      ["ann", '{"id":1}', ["source=web", "trace=a=b"]],
      ["ann", undefined, []],
    ]);
  });

  test("a search finds old records too, by a text and a header at once", async () => {
    await open("old");
    await using producer = ottla.producer();
    const sent = Array.from({ length: 200 }, (_, id) =>
      producer.send("old", { value: `{"tea":"assam","id":${id}}`, headers: { source: id % 100 === 7 ? "web" : "shop" } }),
    );
    await Promise.all(sent);
    const search = async (text: string): Promise<void> => {
      await page.getByLabel("Find").fill(text);
      await page.getByRole("button", { name: "Search" }).click();
    };
    await search("assam and headers.source=web");
    await page.getByText("2 records", { exact: true }).waitFor();
    await search("value.id > 150 && headers.source=web");
    await page.getByText("No record matches in the whole topic").waitFor();
    await search("id>150");
    await page.getByRole("link", { name: "value.id>150" }).waitFor();
  });

  test("what is shown is saved as a file, which another topic takes as it is", async () => {
    const values = ['{"id":9007199254740993}', "plain text"];
    await open("saved", values);
    await page.getByText("2 records").waitFor();
    const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: "Save all" }).click()]);
    expect(download.suggestedFilename()).toBe("saved.jsonl");
    const buffer = await readFile(await download.path());
    await page.close();
    await open("restored");
    await page.getByRole("button", { name: "Load a file…" }).click();
    await page.getByRole("dialog").getByLabel("File").setInputFiles({ name: "saved.jsonl", mimeType: "", buffer });
    await page.getByRole("button", { name: "Load file" }).click();
    await page.getByText("2 records").waitFor();
    expect((await valuesOf("restored")).map(([, value]) => value)).toEqual(values);
  });

  test("one record is shown as a tree, text and bytes, and copied as JSON or as a command", async () => {
    await open("shown", ['{"id":9007199254740993,"tea":"Gdańsk"}']);
    await page.locator(".records .row").press("Enter");
    await page.locator(".leaf", { hasText: "9007199254740993" }).waitFor();
    await page.getByRole("button", { name: "Text", exact: true }).click();
    await page.locator("pre", { hasText: '"tea":"Gdańsk"' }).waitFor();
    await page.getByRole("button", { name: "Hex", exact: true }).click();
    await page.locator("pre", { hasText: "61 c5 84 73 6b" }).waitFor();
    const copied = async (button: string): Promise<string> => {
      await page.getByRole("button", { name: button }).click();
      await page.getByRole("button", { name: "Copied" }).waitFor();
      await page.getByRole("button", { name: button }).waitFor();
      return page.evaluate("navigator.clipboard.readText()");
    };
    expect(await copied("Copy record as JSON")).toMatch(/^{"topic":"shown",.*"value":{"id":9007199254740993,"tea":"Gdańsk"}}$/);
    expect(await copied("Copy command")).toBe(
      `npx ottla consume shown --partition 0 --from 0 --count 1 --json -b ${shown.node.bootstrap[0]}`,
    );
  });

  test("a long search tells how far it has come, and can be stopped", async () => {
    const values = Array.from({ length: 300 }, (_, id) => `${id} ${"x".repeat(20_000)}`);
    await open("long", values);
    await page.getByText("the newest 100 records", { exact: true }).waitFor();
    // From now on, reading everything would take hours.
    await ottla.admin().alterQuotas([{ clientId: "http", limits: { consumer_byte_rate: 1000 } }]);
    await page.getByLabel("Find").fill("a needle");
    await page.getByLabel("From").selectOption("the beginning");
    await page.getByText(/^0 records, searching \d+ of 300 offsets…/).waitFor();
    await page.getByRole("button", { name: "Stop" }).click();
    await page.getByText(/^0 records, stopped after searching \d+ of 300 offsets$/).waitFor();
    await ottla.admin().alterQuotas([{ clientId: "http", limits: { consumer_byte_rate: null } }]);
  });

  test("an open record stays where it is while others arrive", async () => {
    await open("busy", ["first"]);
    await page.getByLabel("Live").check();
    await page.getByText("waiting for more").waitFor();
    await page.locator(".records .row").click();
    await using producer = ottla.producer();
    await producer.send("busy", { value: "second" });
    await page.getByText("New records are not shown while a record is expanded").waitFor();
    expect(await page.locator(".records .row .value").allTextContents()).toEqual(["first"]);
    await page.locator(".records .row").click();
    await page.getByText("second").waitFor();
  });
});

/** Runs a program as if it stood in this repository. */
async function run(program: string): Promise<void> {
  const file = fileURLToPath(new URL(`../../node_modules/.cache/shown-${process.pid}.mts`, import.meta.url));
  await writeFile(file, program);
  await promisify(execFile)(process.execPath, ["--import", "tsx", "--conditions=ottla-source", file]);
  await rm(file);
}
