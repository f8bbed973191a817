import { Agent, createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { json } from "@ottla/client";
import { memoryHost, nodeHost } from "@ottla/host";
import { expect, test } from "vitest";
import { stream, tumbling } from "../index.ts";
import { planOf } from "../program/plan.ts";
import { ANY_TIME } from "./entries.ts";
import { queryAllPartitions, type ReadOptions } from "./read-anywhere.ts";
import { tablesOf } from "./tables.ts";
import { encodeError } from "./wire.ts";

const counts = stream("words", json()).group().count({ name: "counts" });
const [table] = tablesOf(planOf(counts)).values();
const line = JSON.stringify(["a", "1"]);

/** Reads all counts, which are in another process.
 * @param answers what that does, one after the other; the last again and again */
async function read(answers: readonly RequestListener[], options: Partial<ReadOptions> = {}): Promise<unknown[]> {
  let count = 0;
  const server = createServer((request, response) => answers[Math.min(count++, answers.length - 1)]?.(request, response));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const owner = { address, partitions: new Set([0, 1]) };
  const agent = new Agent({ keepAlive: true });
  const found: unknown[] = [];
  try {
    const entries = queryAllPartitions(
      table!,
      { ...ANY_TIME, key: null },
      {
        program: "counting",
        clock: nodeHost().clock,
        agent,
        signal: new AbortController().signal,
        timeoutMs: 60_000,
        local: { topicsOf: () => [{ name: "words", partitions: 2, isInternal: false }], storesOf: () => new Map() },
        owners: { find: () => Promise.resolve(owner), forget: () => {} },
        ...options,
      },
    );
    for await (const entry of entries) found.push(entry);
    return found;
  } finally {
    agent.destroy();
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  }
}

const answer =
  (status: number, body: string, type = "application/x-ndjson"): RequestListener =>
  (request, response) =>
    request.resume().once("end", () => response.writeHead(status, { "content-type": type }).end(body));
const breakOff: RequestListener = (_, response) =>
  void response.writeHead(200, { "content-type": "application/x-ndjson" }).write(`${line}\n`, () => response.destroy());

test("a query retries a partition that moves, and discards a short response that was cut off", async () => {
  const away = answer(503, encodeError("This process does not own the partition, or has not opened it yet"));
  expect(await read([away, breakOff, away, answer(200, `${line}\n`)])).toEqual([["a", 1]]);
});

test("a long answer is complete, or fails where it was cut off", async () => {
  const numbers = Array.from({ length: 2_500 }, (_, number) => number);
  const lines = numbers.map((number) => `${JSON.stringify([`key ${number} \u00c3\u00a4`, `${number}`])}\n`).join("");
  expect(await read([answer(200, lines)])).toEqual(numbers.map((number) => [`key ${number} ä`, number]));
  const half: RequestListener = (_, response) =>
    void response.writeHead(200, { "content-type": "application/x-ndjson" }).write(lines, () => response.destroy());
  await expect(read([half, answer(200, lines)])).rejects.toThrow(/Cannot read partition 0 of "counts"/);
});

test.each([
  [
    "another version of the program",
    answer(409, encodeError("This process runs another version")),
    /"counts", which .* the process at 127.* answers: This process runs another version/,
  ],
  ["a value that cannot be read", answer(200, encodeError("no JSON")), /no JSON/],
])("%s gives an error at once", async (_, answers, message) => {
  await expect(read([answers])).rejects.toThrow(message);
});

test.each([
  ["another program has the port", answer(200, "<html>", "text/html")],
  ["the other process has an internal error", answer(500, "{}\n")],
])("the query fails in time when %s", async (_, answers) => {
  await expect(read([answers], { timeoutMs: 0 })).rejects.toThrow(/the server at 127.* is not a process of the program/);
});

test.each([
  ["at once", () => {}],
  ["half-way", (_, response) => void response.writeHead(200, { "content-type": "application/x-ndjson" }).write(`${line}\n`)],
] as const satisfies readonly (readonly [string, RequestListener])[])(
  "a query to a process that hangs %s fails after its timeout",
  async (_, hangs) => {
    const { clock } = memoryHost();
    let isOver = false;
    const reading = read([hangs], { clock, timeoutMs: 0 }).finally(() => (isOver = true));
    reading.catch(() => {}); // awaited below
    while (!isOver) await clock.advance(1_000);
    await expect(reading).rejects.toThrow(/The response from 127.* took longer than 5000 ms/);
  },
);

test("a query retries a partition that moves, however long the caller spent on earlier entries", async () => {
  const { clock } = nodeHost();
  let aheadMs = 0;
  const stores = {
    store: () => ({
      async *scan() {
        yield ["here", 1];
        aheadMs = 3_600_000; // so long the reader works on the entry
      },
    }),
  } as never;
  const local: ReadOptions["local"] = {
    topicsOf: () => [{ name: "words", partitions: 2, isInternal: false }],
    storesOf: () => new Map([[0, stores]]),
  };
  const away = answer(503, encodeError("This process does not own the partition, or has not opened it yet"));
  const later = { ...clock, monotonicMs: () => clock.monotonicMs() + aheadMs };
  expect(await read([away, answer(200, `${line}\n`)], { clock: later, local })).toEqual([
    ["here", 1],
    ["a", 1],
  ]);
});

test("a windowed key is looked for in all partitions, because it is in that of the key without its window", async () => {
  const perMinute = stream("words", json<string>())
    .groupBy((word) => word)
    .window(tumbling("1m"))
    .count();
  const last = stream(perMinute)
    .group()
    .reduce((_, count) => count, { name: "last" });
  const named = tablesOf(planOf(last)).get("last")!;
  const key = named.table.internals.keys.encode({ key: "a", start: 0, end: 60_000 });
  const asked: number[] = [];
  const stores = (partition: number) => ({ store: () => ({ get: () => (asked.push(partition), null) }) as never });
  const local: ReadOptions["local"] = {
    topicsOf: () => [{ name: "count-words-input", partitions: 4, isInternal: true }],
    storesOf: () => new Map([0, 1, 2, 3].map((partition) => [partition, stores(partition)])),
  };
  const options = { program: "counting", clock: nodeHost().clock, agent: new Agent(), signal: new AbortController().signal, timeoutMs: 0 };
  const owners = { find: () => Promise.reject(new Error("nobody")), forget: () => {} };
  for await (const _ of queryAllPartitions(named, { ...ANY_TIME, key }, { ...options, local, owners })) asked.push(-1);
  expect(asked.sort()).toEqual([0, 1, 2, 3]);
});
