import { once } from "node:events";
import { mkdtemp, rm, utimes, writeFile } from "node:fs/promises";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Locator, Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { describeConsole, uniqueName } from "./served.test.kit.ts";

const numbered = (length: number): string[] => Array.from({ length }, (_, at) => `{"n":${at + 1}}`);
const lines = (values: readonly string[]): string => `${values.join("\n")}\n`;

describeConsole("importing a file", (served) => {
  async function openDialog(
    settings: { partitions?: number; configs?: Record<string, string> } = {},
    url = served.url,
  ): Promise<{ topic: string; page: Page; dialog: Locator }> {
    const topic = uniqueName("import");
    await served.ottla.admin().createTopic({ name: topic, partitions: 1, ...settings });
    const page = await served.browsing.open(`${url}#/topics/${topic}`);
    await page.getByRole("button", { name: "Load a file…" }).click();
    return { topic, page, dialog: page.getByRole("dialog") };
  }

  const choose = (dialog: Locator, name: string, content: string): Promise<void> =>
    dialog.locator("input[type=file]").setInputFiles({ name, mimeType: "", buffer: Buffer.from(content) });
  const click = (dialog: Locator, name: string): Promise<void> => dialog.getByRole("button", { name, exact: true }).click();

  async function valuesOf(topic: string): Promise<string[]> {
    await using consumer = served.ottla.consumer({ assign: [topic], offsetReset: "earliest", until: "end" });
    const values: string[] = [];
    for await (const { value } of consumer) values.push(String(value));
    return values;
  }

  test("every format that the dialog offers is stored", async () => {
    const samples: Record<string, readonly [content: string, values: string[]]> = {
      json: ['[{"id":1},{"id":2}]', ['{"id":1}', '{"id":2}']],
      "json-values": ['{"key":"a","value":1}\n', ['{"key":"a","value":1}']],
      "json-records": ['{"key":"a","value":1}\n', ["1"]],
      csv: ["\ufeffid;tea\r\n7;assam\r\n", ['{"id":"7","tea":"assam"}']],
      line: ["first\r\nsecond", ["first", "second"]],
    };
    const { topic, page, dialog } = await openDialog();
    const options = await dialog.getByLabel("Format").locator("option").all();
    expect(await Promise.all(options.map((option) => option.getAttribute("value")))).toEqual(Object.keys(samples));
    for (const [format, [content]] of Object.entries(samples)) {
      await choose(dialog, "sample", content);
      await dialog.getByLabel("Format").selectOption(format);
      await click(dialog, "Load file");
      await dialog.waitFor({ state: "hidden" });
      await page.getByRole("button", { name: "Load a file…" }).click();
    }
    expect(await valuesOf(topic)).toEqual(Object.values(samples).flatMap(([, values]) => values));
  });

  test("a text file is stored line by line", async () => {
    const { topic, page, dialog } = await openDialog();
    await choose(dialog, "notes.txt", "one\ntwo\n");
    await click(dialog, "Load file");
    await page.getByText(`Written to ${topic}: 2`).waitFor();
    expect(await valuesOf(topic)).toEqual(["one", "two"]);
  });

  test("a broken line stores nothing, and the corrected file stores each record once", async () => {
    const directory = await mkdtemp(join(tmpdir(), "ottla-import-"));
    onTestFinished(() => rm(directory, { recursive: true }));
    const path = join(directory, "rows.csv");
    const rows = ["id,tea", ...Array.from({ length: 3000 }, (_, at) => `${at},assam`)];
    await writeFile(path, lines(rows.with(1500, '1499,3" pot,x')));
    await utimes(path, 1e9, 1e9);
    const { topic, page, dialog } = await openDialog();
    await dialog.locator("input[type=file]").setInputFiles(path);
    await click(dialog, "Load file");
    await dialog.getByText(/line 1501.*“Quotes are ordinary characters”.*Nothing was stored/).waitFor();
    expect(await valuesOf(topic)).toEqual([]);
    await writeFile(path, lines(rows));
    await click(dialog, "Load file");
    await dialog.getByText("The file has changed since you chose it").waitFor();
    await dialog.locator("input[type=file]").setInputFiles(path);
    await click(dialog, "Load file");
    await page.getByText(`Written to ${topic}: 3,000`).waitFor();
    expect(await valuesOf(topic)).toHaveLength(3000);
  });

  test("a record that the topic would reject stores nothing", async () => {
    const { topic, dialog } = await openDialog({ configs: { "max.message.bytes": "2000" } });
    await choose(dialog, "notes.jsonl", lines(['"short"', `"${"x".repeat(3000)}"`]));
    await click(dialog, "Load file");
    await dialog.getByText(/Line 2 .* at most 2000.*Nothing was stored/).waitFor();
    expect(await valuesOf(topic)).toEqual([]);
  });

  test.each(['{"sensor":"s0","value":0}', '{"timestamp":1700000000,"value":0,"topic":"sensor/a"}'])("%s is stored whole", async (row) => {
    const { topic, page, dialog } = await openDialog();
    await choose(dialog, "rows.jsonl", lines([row]));
    await click(dialog, "Load file");
    await page.getByText(`Written to ${topic}: 1`).waitFor();
    expect(await valuesOf(topic)).toEqual([row]);
  });

  const saved = (): string => lines([JSON.stringify({ topic: "t", partition: 2, offset: 0, timestamp: Date.now(), key: "k", value: "v" })]);

  test("a file from partition 2 is loaded into a topic with one partition", async () => {
    const { topic, page, dialog } = await openDialog();
    await choose(dialog, "saved.jsonl", saved());
    await click(dialog, "Load file");
    await page.getByText(`Written to ${topic}: 1`).waitFor();
    expect(await valuesOf(topic)).toEqual(["v"]);
  });

  test("a file from partition 2 is loaded into a topic with two partitions by its keys, if the user says so", async () => {
    const { topic, page, dialog } = await openDialog({ partitions: 2 });
    await choose(dialog, "saved.jsonl", saved());
    await click(dialog, "Load file");
    await dialog.getByRole("alert").getByText("“Ignore the saved partitions”").waitFor();
    await dialog.getByLabel("Ignore the saved partitions").check();
    await click(dialog, "Load file");
    await page.getByText(`Written to ${topic}: 1`).waitFor();
    expect(await valuesOf(topic)).toEqual(["v"]);
  });

  test("a topic that was deleted behind the dialog is not created, and its successor gets no record", async () => {
    const { topic, dialog } = await openDialog();
    const admin = served.ottla.admin();
    await choose(dialog, "rows.jsonl", lines(numbered(3)));
    await dialog.getByRole("button", { name: "Load file" }).click({ trial: true });
    await admin.deleteTopics([topic]);
    await click(dialog, "Load file");
    await dialog.getByText("This topic was deleted. Nothing was stored.").waitFor();
    expect(await admin.listTopics()).not.toContain(topic);
    await admin.createTopic({ name: topic, partitions: 1 });
    await click(dialog, "Load file");
    await dialog.getByText("another one with its name was created").waitFor();
    expect(await valuesOf(topic)).toEqual([]);
  });

  interface Link {
    readonly url: string;
    /** Lets more of the held upload through. */
    pass(text: string): void;
    /** Breaks the upload. */
    cut(): void;
    /** Whether the server seems to know nothing of its imports, as after a restart. */
    isForgetful: boolean;
  }

  /** A proxy that holds back the body of the first upload that writes. */
  async function slowLink(): Promise<Link> {
    const target = new URL(served.url);
    let isFirst = true;
    const held = Promise.withResolvers<{ write(text: string): unknown; destroy(): unknown }>();
    const proxy = createServer((incoming, response) => {
      const path = incoming.url ?? "";
      if (link.isForgetful && path.includes("/api/imports/")) return void response.end('{"status":null}');
      const headers = { ...incoming.headers, host: target.host, ...(incoming.headers.origin !== undefined && { origin: target.origin }) };
      const outgoing = request(new URL(path, target), { method: incoming.method, headers, agent: false }, (answer) => {
        answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers));
      });
      // A browser would repeat a request by itself if its connection merely broke.
      outgoing.on("error", () => (response.headersSent ? response.destroy() : response.writeHead(502).end("Bad gateway")));
      response.on("close", () => outgoing.destroy());
      if (!isFirst || incoming.method !== "POST" || !path.includes("/records?") || path.includes("dry-run"))
        return void incoming.pipe(outgoing);
      isFirst = false;
      incoming.resume();
      held.resolve(outgoing);
    });
    await once(proxy.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => proxy.close().closeAllConnections());
    const link: Link = {
      url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}${target.pathname}`,
      pass: (text) => void held.promise.then((upload) => upload.write(text)),
      cut: () => void held.promise.then((upload) => upload.destroy()),
      isForgetful: false,
    };
    return link;
  }

  /** Begins to import 3,000 records, of which 1,000 and a part of the next get through. */
  async function importAThird(values: string[]): Promise<Awaited<ReturnType<typeof openDialog>> & { link: Link }> {
    const link = await slowLink();
    const opened = await openDialog({ partitions: 3 }, link.url);
    await choose(opened.dialog, "rows.jsonl", lines(values));
    await click(opened.dialog, "Load file");
    link.pass(`${lines(values.slice(0, 1000))}{"n"`);
    await opened.dialog.getByText("1,000 of 3,000 records stored").waitFor();
    return { ...opened, link };
  }

  test.each(["Cancel", "a broken connection"])("after %s the dialog says what is stored, and Continue stores the rest", async (cause) => {
    const values = numbered(3000);
    const { topic, page, dialog, link } = await importAThird(values);
    if (cause === "Cancel") await click(dialog, "Cancel");
    else link.cut();
    await dialog.getByText("1,000 of the file's 3,000 records are stored: those before line 1,001.").waitFor();
    expect(await valuesOf(topic)).toHaveLength(1000);
    await click(dialog, "Continue");
    await page.getByText(`Written to ${topic}: 3,000`).waitFor();
    expect((await valuesOf(topic)).toSorted()).toEqual(values.toSorted());
  });

  test("after a restart of the server, Continue neither doubles nor skips a record, although the file repeats its records", async () => {
    const values = numbered(3000).map((_, at) => `{"n":${at % 7}}`);
    const { topic, page, dialog, link } = await importAThird(values);
    link.isForgetful = true;
    link.pass(lines(values.slice(1000, 2000)).slice('{"n"'.length));
    await expect.poll(async () => (await valuesOf(topic)).length, { timeout: 60_000 }).toBe(2000);
    link.cut();
    await dialog.getByText("At least 1,000 of the file's 3,000 records are stored").waitFor();
    link.isForgetful = false;
    await click(dialog, "Continue");
    await page.getByText(`Written to ${topic}: 3,000`).waitFor();
    expect((await valuesOf(topic)).toSorted()).toEqual(values.toSorted());
  });

  test("after a restart of the server, Continue does not skip rows because another producer has written equal ones", async () => {
    const values = numbered(3000);
    const { topic, dialog, link } = await importAThird(values);
    link.isForgetful = true;
    link.cut();
    await dialog.getByText("At least 1,000 of the file's 3,000 records are stored").waitFor();
    link.isForgetful = false;
    await using other = served.ottla.producer();
    await other.send(topic, { value: values[2000] ?? "" });
    await click(dialog, "Continue");
    await dialog
      .getByText("It is not certain which records from line 1001 on are stored, because the topic has a record like that of line 2001")
      .waitFor();
    expect(await valuesOf(topic)).toHaveLength(1001);
  });
});
