import { readFile } from "node:fs/promises";
import { Ottla } from "@ottla/client";
import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { ShownNode } from "../browsing.test.kit.ts";
import { describeConsole, isKafka, uniqueName } from "./served.test.kit.ts";

describeConsole("searching and saving records", (served) => {
  /** Creates a topic whose records take turns between two partitions. */
  async function topicWith(count: number, recordOf: (id: number) => { value: string; timestamp?: number }): Promise<string> {
    const name = uniqueName("search");
    await served.ottla.admin().createTopic({ name, partitions: 2, configs: { "retention.ms": "-1" } });
    await using producer = served.ottla.producer();
    await producer.sendAll(
      name,
      Array.from({ length: count }, (_, id) => ({ ...recordOf(id), partition: id % 2 })),
    );
    return name;
  }

  async function search(page: Page, label: string | RegExp, text: string): Promise<void> {
    await page.getByLabel(label).fill(text);
    await page.keyboard.press("Enter");
  }

  async function savedLines(page: Page, name = "Save all"): Promise<{ value: { id: number } }[]> {
    const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name }).click()]);
    const text = await readFile(await download.path(), "utf8");
    return text
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line) as { value: { id: number } });
  }

  const failures = (id: number): { value: string } => ({ value: JSON.stringify(id < 30 ? { id, error: "the disk full again" } : { id }) });

  test("a member alone is a condition, and the page says so", async () => {
    const page = await served.open(`topics/${await topicWith(60, failures)}`);
    await search(page, "Find", "value.error");
    await page.getByText("30 records", { exact: true }).waitFor();
    await page.getByText("Searched the whole topic for the condition value.error.").waitFor();
    await page.getByRole("link", { name: "Search for it as text" }).click();
    await page.getByText("Searched the whole topic for the text value.error.").waitFor();
    await page.getByText("No record matches").waitFor();
  });

  test("a search with a mistake is not said to have begun", async () => {
    const page = await served.open(`topics/${await topicWith(60, failures)}`);
    await search(page, "Find", "timestamp>2027-02-31");
    await page.getByText("Cannot search for the condition timestamp>2027-02-31.").waitFor();
  });

  test("quotes around a text are not searched for", async () => {
    const page = await served.open(`topics/${await topicWith(60, failures)}`);
    await search(page, "Find", '"disk full"');
    await page.getByText("30 records", { exact: true }).waitFor();
    await page.getByText("for the text disk full.").waitFor();
  });

  test("a mistake in a condition is explained without the words of the HTTP API", async () => {
    const page = await served.open(`topics/${await topicWith(2, failures)}`);
    await search(page, "Find", "timestamp>2027-01-06");
    await page.getByRole("alert").getByText("to begin at a date, type it into the field for an offset or time").waitFor();
  });

  test("a column that is named like a part of the record is offered", async () => {
    const page = await served.open(`topics/${await topicWith(10, (id) => ({ value: JSON.stringify({ key: "a", value: id }) }))}`);
    await search(page, "Find", "value=7");
    await page.getByRole("link", { name: "value.value=7" }).click();
    await page.getByText("1 record", { exact: true }).waitFor();
  });

  test("a column is found by its name in a condition, also with spaces around it", async () => {
    const page = await served.open(`topics/${await topicWith(10, failures)}`);
    await page.getByText("10 records", { exact: true }).waitFor();
    await page.getByRole("button", { name: "Columns" }).click();
    await page.getByLabel("Filter fields").fill(" value.error ");
    await expect.poll(() => page.locator(".column-picker .check span:not(code *)").allTextContents()).toEqual(["error"]);
  });

  test("a group is found by a name that was pasted with spaces around it", async () => {
    const [topic, group] = [await topicWith(2, failures), uniqueName("billing")];
    await using consumer = served.ottla.consumer({ group, assign: [topic], offsetReset: "earliest", until: "end" });
    await Array.fromAsync(consumer);
    await consumer.close();
    const page = await served.open(`groups?find=${encodeURIComponent(` ${group} `)}`);
    await page.getByRole("link", { name: group }).waitFor();
  });

  test("a time is read in the browser's zone, and none is guessed", async () => {
    const topic = await topicWith(6, (id) => ({ value: `at ${id}:30 UTC`, timestamp: Date.UTC(2026, 0, 6, id, 30) }));
    const context = await served.browsing.context.browser()?.newContext({ timezoneId: "Europe/Berlin" });
    onTestFinished(() => context?.close());
    const page = (await context?.newPage()) as Page;
    await page.clock.setFixedTime("2026-01-06T12:00Z");
    await page.goto(`${served.url}#/topics/${topic}`);
    const field = /offset or time \(UTC/;
    await search(page, field, "2026-01-06 3:05");
    await page.getByText(/^4 records/).waitFor();
    await page.getByText("from 03:05:00 UTC+1 to the end").waitFor();
    await search(page, field, "5:05");
    await page.getByText(/^2 records/).waitFor();
    for (const [typed, problem] of [
      ["2026-02-31", "there is no day 2026-02-31"],
      ["2026-03-29 2:30", "2:30 does not exist on that day"],
      ["2025-10-26 2:30", "2:30 occurs twice on that day"],
    ] as const) {
      await search(page, field, typed);
      await page.getByRole("alert").getByText(problem).waitFor();
      expect(await page.locator(".records .row").count()).toBe(0);
    }
  });

  test("a live search finds the old matches too, each once", async () => {
    const topic = await topicWith(1200, (id) => ({ value: JSON.stringify({ id, isLate: id % 4 === 0 }) }));
    const page = await served.open(`topics/${topic}/records?live=true&find=value.isLate%3Dtrue`);
    await page.getByText("300 records, waiting for more").waitFor();
    await page.getByText("Searched the whole topic").waitFor();
    await using producer = served.ottla.producer();
    await producer.send(topic, { value: '{"isLate":true}' });
    await page.getByText("301 records, waiting for more").waitFor();
    await search(page, "Find", "");
    await page.getByText("Showing the topic from the last 50 records of each partition on.").waitFor();
  });

  test("a page of matches does not read as all of them, and Save writes them all", async () => {
    const topic = await topicWith(1200, (id) => ({ value: JSON.stringify({ id }) }));
    const page = await served.open(`topics/${topic}/records?from=beginning&find=value.id%3C600`);
    await page.locator("p[role=status][aria-busy=false]").waitFor();
    const ids = (await savedLines(page)).map(({ value }) => value.id);
    expect(ids.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 600 }, (_, id) => id));
    await page.getByText("100 records on this page", { exact: true }).waitFor();
    await page.getByText("Newer records are on other pages.").waitFor();
  });

  test.skipIf(isKafka)("the matches of a condition on decoded fields are saved with the bytes that they have", async () => {
    const topic = uniqueName("search");
    const headers = { "content-type": "application/json" };
    const body = JSON.stringify({ schemaType: "PROTOBUF", schema: 'syntax = "proto3"; message Payment { int32 cents = 1; }' });
    const registered = await fetch(`${served.url}registry/subjects/${topic}-value/versions`, { method: "POST", headers, body });
    const { id } = (await registered.json()) as { id: number };
    // Field 2 is not in the schema, so encoding the JSON again would lose it.
    const values = [7, 8, 9].map((cents) => Buffer.from([0, 0, 0, 0, id, 0, 8, cents, 16, 200, 1]));
    await served.ottla.admin().createTopic({ name: topic, partitions: 1 });
    await using producer = served.ottla.producer();
    await producer.sendAll(
      topic,
      values.map((value) => ({ value })),
    );
    const page = await served.open(`topics/${topic}/records?find=value.cents%3E7`);
    await page.getByText("2 records", { exact: true }).waitFor();
    expect((await savedLines(page)).map(({ value }) => value)).toEqual(
      values.slice(1).map((value) => ({ base64: value.toString("base64") })),
    );
    expect((await savedLines(page, "Save decoded")).map(({ value }) => value)).toEqual([{ cents: 8 }, { cents: 9 }]);
  });

  test("Save says why it cannot begin", async () => {
    const topic = await topicWith(2, failures);
    const page = await served.open(`topics/${topic}`);
    await page.getByText("2 records", { exact: true }).waitFor();
    await page.route("**/records?*", (route) => route.abort());
    await page.getByRole("button", { name: "Save all" }).click();
    await page.getByRole("alert").getByText("does not answer").waitFor();
  });

  test.skipIf(isKafka)("a file whose node stops halfway is a failed download", async () => {
    await using shown = await ShownNode.start();
    await using ottla = new Ottla({ bootstrap: shown.node.bootstrap, logger: false });
    await ottla.admin().createTopic({ name: "long", partitions: 1 });
    await ottla.producer().sendAll(
      "long",
      Array.from({ length: 1500 }, (_, id) => ({ value: `${id} ${"x".repeat(10_000)}` })),
    );
    const page = await served.browsing.open(`${shown.url}/#/topics/long`);
    await page.getByText("the newest 100 records", { exact: true }).waitFor();
    // From now on, reading everything would take hours. The first fetch is still answered.
    await ottla.admin().alterQuotas([{ clientId: "http", limits: { consumer_byte_rate: 1000 } }]);
    const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: "Save all" }).click()]);
    await shown.node.close();
    expect(await download.failure()).not.toBeNull();
  });
});
