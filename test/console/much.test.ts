import { Ottla } from "@ottla/client";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { browserPath } from "./browser.ts";
import { Browsing, ShownNode } from "./browsing.test.kit.ts";

describe.skipIf(browserPath === null)("the console with much to show (skipped without Chromium or Chrome)", () => {
  let shown: ShownNode;
  let ottla: Ottla;
  let browsing: Browsing;

  beforeAll(async () => {
    shown = await ShownNode.start();
    ottla = new Ottla({ bootstrap: shown.node.bootstrap });
    browsing = await Browsing.start();
  });
  afterAll(async () => {
    await browsing[Symbol.asyncDispose]();
    await ottla.close();
    await shown[Symbol.asyncDispose]();
  });

  test("a topic that gets more records than the page can show is shown as a sample, and stays usable", async () => {
    await ottla.admin().createTopic({ name: "clicks", partitions: 4 });
    const page = await browsing.open(`${shown.url}/#/topics/clicks`);
    await page.getByLabel("Live").check();
    await page.getByText("waiting for more").waitFor();
    const enough = new AbortController();
    const writing = write(ottla, enough.signal);
    await page.getByText("too many to show: this is a sample").waitFor();
    // Records go on coming while somebody opens one and reads it.
    await page.locator(".records .row").first().click();
    await page.getByRole("button", { name: "Text", exact: true }).click();
    await page.locator("pre", { hasText: '"page":"/tea"' }).waitFor();
    await page.locator(".records .row[aria-expanded=true]").click();
    await page.getByText("too many to show: this is a sample").waitFor();
    enough.abort();
    const written = await writing;
    await page.getByText(`${written.toLocaleString("en")} records`).waitFor();
    await page.getByText("waiting for more").waitFor();
    await using producer = ottla.producer();
    await producer.send("clicks", { value: "the last click" });
    await page.getByText("the last click").waitFor();
    expect(browsing.problems).toEqual([]);
  });

  test("a thousand topics with ten thousand partitions are listed, and each is found", async () => {
    const names = Array.from({ length: 1000 }, (_, at) => `topic-${String(at).padStart(3, "0")}`);
    await ottla.admin().createTopics(names.map((name) => ({ name, partitions: 10 })));
    // A busy machine may need longer to open these logs than the page waits for records.
    const last = Array.from({ length: 10 }, (_, partition) => ({ topic: "topic-999", partition, at: "latest" as const }));
    await ottla.admin().listOffsets(last, { timeoutMs: 200_000 });
    const page = await browsing.open(shown.url);
    await page.getByText("1,001 topics, 10,004 partitions").waitFor();
    await page.getByRole("link", { name: "Topics" }).click();
    await page.getByText("1 to 50 of 1,001").waitFor();
    await page.getByLabel("Find a topic").fill("c-99");
    await page.getByRole("link", { name: "topic-999" }).click();
    await page.getByText("There is no record here yet").waitFor();
    await page.getByRole("link", { name: "Partitions" }).click();
    await page.getByRole("row", { name: /^9 1 / }).waitFor();
    expect(browsing.problems).toEqual([]);
  });

  test("of a group with very many partitions those that are furthest behind are shown first", async () => {
    await ottla.admin().createTopic({ name: "wide", partitions: 502 });
    await using consumer = ottla.consumer({ group: "billing", assign: ["wide"], until: "end", offsetReset: "earliest" });
    await consumer.commit(Array.from({ length: 502 }, (_, partition) => ({ topic: "wide", partition, offset: 0 })));
    await using producer = ottla.producer();
    await producer.send("wide", { value: "unread", partition: 501 });
    const page = await browsing.open(`${shown.url}/#/groups/billing`);
    await page.getByText("1 to 50 of 502").waitFor();
    await page.getByRole("rowheader", { name: "wide/501" }).waitFor();
    expect(browsing.problems).toEqual([]);
  });
});

/** Writes as fast as the machine can, until the signal aborts.
 * @returns how many records there are */
async function write(ottla: Ottla, signal: AbortSignal): Promise<number> {
  await using producer = ottla.producer();
  const records = Array.from({ length: 20_000 }, (_, id) => ({ value: `{"id":${id},"page":"/tea"}` }));
  let written = 0;
  for (; !signal.aborted; written += records.length) await producer.sendAll("clicks", records);
  return written;
}
