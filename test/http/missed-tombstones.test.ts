import { fileURLToPath } from "node:url";
import { type ClientReadableStream, credentials, loadPackageDefinition } from "@grpc/grpc-js";
import { load } from "@grpc/proto-loader";
import { Ottla } from "@ottla/client";
import { afterAll, beforeAll, expect, test, vi } from "vitest";
import { ShownNode } from "../console/browsing.test.kit.ts";

interface Line {
  readonly key?: string;
  readonly page?: { readonly next: string | null; readonly previous: string | null; readonly missedTombstones?: string };
}
interface Records {
  Read(request: object): ClientReadableStream<{ records: { key: Buffer }[] }>;
  close(): void;
}
type Contract = { ottla: { v1: { Records: new (address: string, security: object) => Records } } };

const EVENTS = { accept: "text/event-stream" };
const KEYS = ["ann", "bob", "eve", "joe"];
let shown: ShownNode;
/** Where readers stopped after they had read `ann` and `bob`, before `ann` was deleted. */
let before: { cursor: string; eventId: string };

const get = (query: string, headers = {}): Promise<Response> => fetch(`${shown.url}/api/topics/users/records?${query}`, { headers });

async function linesOf(query: string): Promise<Line[]> {
  const response = await get(query);
  const text = await response.text();
  expect(response.status, text).toBe(200);
  return text.split("\n").flatMap((line) => (line === "" ? [] : (JSON.parse(line) as Line)));
}

const keysOf = (lines: readonly Line[]): string[] => lines.flatMap(({ key }) => key ?? []);

/** Reads records as events. The id resumes after the last one, without the limit. */
async function readEvents(limit: number, id = ""): Promise<{ keys: string[]; id: string }> {
  const text = await (await get(`limit=${limit}`, { ...EVENTS, "last-event-id": id })).text();
  const events = [...text.matchAll(/^id: (.*),left:\d+\ndata: ({"topic".*)$/gm)];
  return { keys: keysOf(events.map(([, , data = ""]) => JSON.parse(data) as Line)), id: events.at(-1)?.[1] ?? "" };
}

beforeAll(async () => {
  shown = await ShownNode.start();
  await using ottla = new Ottla({ bootstrap: shown.node.bootstrap });
  await ottla.admin().alterConfigs([{ resource: { broker: 1 }, set: { "log.cleaner.backoff.ms": "20" } }]);
  const configs = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1", "delete.retention.ms": "0" };
  await ottla.admin().createTopic({ name: "users", partitions: 1, configs });
  const producer = ottla.producer();
  for (const key of KEYS) await producer.send("users", { key, value: key });
  before = { cursor: (await linesOf("page=newer&limit=2")).at(-1)?.page?.next ?? "", eventId: (await readEvents(2)).id };
  await producer.send("users", { key: "ann", value: null });
  await vi.waitFor(
    async () => {
      // New records make the log due for compaction.
      await producer.send("users", { key: "zoe", value: "zoe" });
      expect(keysOf(await linesOf("from=beginning"))).not.toContain("ann");
    },
    { timeout: 20_000, interval: 100 },
  );
}, 30_000);
afterAll(() => shown[Symbol.asyncDispose]());

test("a read that continues before a removed tombstone is refused, however it names its place", async () => {
  const responses = await Promise.all([
    get("from=2&limit=1"),
    get("from=2&follow"),
    get("from=2&page=newer"),
    get(`page=newer&cursor=${before.cursor}`),
    get(`after=${before.eventId}`),
    get("", { ...EVENTS, "last-event-id": before.eventId }),
  ]);
  for (const response of responses) {
    expect(response.status).toBe(410);
    expect(await response.json()).toEqual({
      error: "OFFSET_OUT_OF_RANGE",
      message: expect.stringMatching(/offset 2 of users-0.*tombstones.*from the beginning.*only-looks/),
    });
  }
});

test("a reader that only looks gets the records, and a page has a hint", async () => {
  expect(keysOf(await linesOf("from=2&limit=1&only-looks"))).toEqual(["eve"]);
  const lines = await linesOf("from=2&limit=1&page=newer&only-looks");
  expect(keysOf(lines)).toEqual(["eve"]);
  expect(lines.at(-1)?.page?.missedTombstones).toMatch(/removed tombstones.*2 to 4 of users-0/);
});

test("a reader that begins now passes the removed tombstone, in pages and in events", async () => {
  const [paged, streamed]: [string[], string[]] = [[], []];
  for (let [cursor, id] = ["o0", ""]; paged.length < 4;) {
    const lines = await linesOf(`page=newer&limit=1&cursor=${cursor}`);
    const events = await readEvents(1, id);
    paged.push(...keysOf(lines));
    streamed.push(...events.keys);
    [cursor, id] = [lines.at(-1)?.page?.next ?? "", events.id];
  }
  expect(paged).toEqual(["bob", "eve", "joe", "zoe"]);
  expect(streamed).toEqual(paged);
});

test("reads that continue nothing, or continue after the removed tombstone, are answered", async () => {
  for (const from of ["0", "-1000", "@1"]) expect(keysOf(await linesOf(`from=${from}&limit=1`))).toEqual(["bob"]);
  expect(keysOf(await linesOf("from=5&limit=1"))).toEqual(["zoe"]);
  const older = await linesOf("from=3&page=older&limit=1");
  expect(keysOf(older)).toEqual(["eve"]);
  expect(keysOf(await linesOf(`page=newer&limit=1&cursor=${older.at(-1)?.page?.previous}`))).toEqual(["joe"]);
});

test("the gRPC call Read is refused too, unless it only looks", { tags: "slow" }, async () => {
  const proto = fileURLToPath(new URL("../../proto/ottla/v1/client.proto", import.meta.url));
  const contract = loadPackageDefinition(await load(proto)) as unknown as Contract;
  const service = new contract.ottla.v1.Records(shown.node.bootstrap[0] ?? "", credentials.createInsecure());
  using _ = { [Symbol.dispose]: () => service.close() };
  const read = (more: object): Promise<string[]> =>
    service
      .Read({ topic: "users", from: "2", limit: 1, ...more })
      .flatMap(({ records }: { records: { key: Buffer }[] }) => records.map(({ key }) => String(key)))
      .toArray();
  await expect(read({})).rejects.toThrow(/offset 2 of users-0.*tombstones.*only_looks/);
  expect(await read({ onlyLooks: true })).toEqual(["eve"]);
});
