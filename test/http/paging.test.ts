import { Ottla } from "@ottla/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { ShownNode } from "../console/browsing.test.kit.ts";

let shown: ShownNode;
let ottla: Ottla;

beforeAll(async () => {
  shown = await ShownNode.start();
  ottla = new Ottla({ bootstrap: shown.node.bootstrap });
});
afterAll(async () => {
  await ottla.close();
  await shown[Symbol.asyncDispose]();
});

interface Page {
  readonly values: string[];
  readonly next: string | null;
  readonly previous: string | null;
}

async function get(topic: string, query: string): Promise<string> {
  return (await fetch(`${shown.url}/api/topics/${topic}/records?${query}`)).text();
}

async function readPage(topic: string, query: string): Promise<Page> {
  const lines = (await get(topic, query)).trimEnd().split("\n");
  const { page } = JSON.parse(lines.pop() ?? "") as { page: Omit<Page, "values"> };
  return { ...page, values: lines.map((line) => (JSON.parse(line) as { value: string }).value.trimEnd()) };
}

async function walk(topic: string, query: string, cursor: string | null = null): Promise<string[]> {
  const { values, next } = await readPage(topic, cursor === null ? query : `${query}&cursor=${cursor}`);
  return next === null ? values : [...values, ...(await walk(topic, query, next))];
}

test("pages have every committed record once, in both directions and from the middle", async () => {
  await ottla.admin().createTopic({ name: "mixed", partitions: 4 });
  await using producer = ottla.producer({ transactionalId: "paging" });
  // Later than the transaction markers, which a search by time would find first.
  const firstMs = Date.now() + 600_000;
  const committed: string[] = [];
  for (let round = 0; round < 7; round++) {
    const records = Array.from({ length: 40 }, (_, at) => ({
      // Partition 3 stays empty.
      partition: at < 30 ? 0 : 1 + (at % 2),
      timestamp: firstMs + round * 10 + ((at * 7) % 25),
      value: `order ${round}.${at}`,
    }));
    const isAborted = round % 3 === 0;
    const written = producer.transaction(async (transaction) => {
      await transaction.sendAll("mixed", records);
      if (isAborted) throw new Error("aborted");
    });
    if (isAborted) await expect(written).rejects.toThrow("aborted");
    else committed.push(...(await written.then(() => records)).map(({ value }) => value));
  }
  committed.sort();
  for (const page of ["newer", "older"]) {
    expect((await walk("mixed", `page=${page}&limit=37`)).toSorted()).toEqual(committed);
    expect((await walk("mixed", `page=${page}&limit=3&contains=.31`)).toSorted()).toEqual(
      committed.filter((value) => value.endsWith(".31")),
    );
  }
  for (const from of ["35", `@${firstMs + 45}`]) {
    const { previous } = await readPage("mixed", `page=newer&from=${from}`);
    const found = [...(await walk("mixed", "page=older", previous)), ...(await walk("mixed", `page=newer&from=${from}`))];
    expect(found.toSorted()).toEqual(committed);
  }
});

test("a cursor outlasts deleted records and added partitions", async () => {
  const admin = ottla.admin();
  await admin.createTopic({ name: "changing", partitions: 1 });
  await using producer = ottla.producer();
  await producer.sendAll(
    "changing",
    ["a", "b", "c", "d"].map((value) => ({ value })),
  );
  const { next } = await readPage("changing", "page=newer&limit=1");
  await admin.deleteRecords([{ topic: "changing", partition: 0, before: 2 }]);
  await admin.createPartitions("changing", 2);
  await producer.send("changing", { partition: 1, value: "e" });
  expect(await readPage("changing", `page=newer&cursor=${next}`)).toEqual({ values: ["c", "d", "e"], next: null, previous: null });
});

test("a cursor is rejected once its topic was created again", async () => {
  const create = async (): Promise<void> => {
    await ottla.admin().createTopic({ name: "again", partitions: 1 });
    await using producer = ottla.producer();
    await producer.sendAll("again", [{ value: "a" }, { value: "b" }, { value: "c" }]);
  };
  await create();
  const { next, previous } = await readPage("again", "page=newer&from=1&limit=1");
  await ottla.admin().deleteTopics(["again"]);
  await create();
  for (const query of [`page=newer&cursor=${next}`, `page=older&cursor=${previous}`])
    expect(await get("again", query)).toContain("deleted and created again");
});

test("with many partitions, a late record is on the next page, whose cursor may be in the body", async () => {
  const partitions = 120;
  await ottla.admin().createTopic({ name: "wide", partitions });
  await using producer = ottla.producer();
  const timestamp = Date.now();
  await producer.sendAll(
    "wide",
    Array.from({ length: partitions }, (_, partition) => ({ partition, timestamp, value: `order ${partition}` })),
  );
  const { next } = await readPage("wide", "page=newer&limit=119");
  await producer.send("wide", { partition: 0, timestamp: timestamp - 1000, value: "late" });
  expect(await walk("wide", "page=newer", next)).toEqual(["late", "order 119"]);
  expect(await walk("wide", "page=older", next)).not.toContain("late");

  const post = async (body: unknown): Promise<string> =>
    (await fetch(`${shown.url}/api/topics/wide/page?page=newer`, { method: "POST", body: JSON.stringify(body) })).text();
  expect(await post({ cursor: next })).toBe(await get("wide", `page=newer&cursor=${next}`));
  expect(await post(null)).toContain("The body must be");
});

test("a page of large records ends early", async () => {
  await ottla.admin().createTopic({ name: "large", partitions: 1 });
  await using producer = ottla.producer();
  await producer.sendAll(
    "large",
    "abcdefg".split("").map((value) => ({ value: value.padEnd(1e6) })),
  );
  const { values, next } = await readPage("large", "page=older");
  expect([values.join(""), (await walk("large", "page=older", next)).join("")]).toEqual(["gfedc", "ba"]);
});

test.each([
  ["page=2", "it must be newer or older"],
  ["cursor=o0", "cursor needs a direction"],
  ["page=older&follow", "page cannot be combined"],
  ["page=older&limit=1001", "a page has at most 1000 records"],
  ["page=older&cursor=12", "of a page, unchanged"],
])("%s is rejected", async (query, message) => {
  expect(await get("any", query)).toContain(message);
});
