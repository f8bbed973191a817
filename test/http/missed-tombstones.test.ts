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
  Read(request: object): ClientReadableStream<object>;
  close(): void;
}
type Contract = { ottla: { v1: { Records: new (address: string, security: object) => Records } } };

const EVENTS = { accept: "text/event-stream" };
const MISSED = expect.stringMatching(/removed tombstones in offsets 2 to 4 of users-0.*from the beginning/) as string;
const HEADER = "ottla-missed-tombstones";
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
async function readEvents(limit: number, id = ""): Promise<{ keys: string[]; id: string; isTold: boolean }> {
  const text = await (await get(`limit=${limit}`, { ...EVENTS, "last-event-id": id })).text();
  const events = [...text.matchAll(/^id: (.*),left:\d+\ndata: ({"topic".*)$/gm)];
  return {
    keys: keysOf(events.map(([, , data = ""]) => JSON.parse(data) as Line)),
    id: events.at(-1)?.[1] ?? "",
    isTold: text.includes("event: missed-tombstones\n"),
  };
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

test("a read that continues before a removed tombstone gets its records and a header, however it names its place", async () => {
  const responses = await Promise.all([
    get("from=2&limit=1"),
    get("from=2&limit=1&follow"),
    get("from=2&page=newer"),
    get(`page=newer&cursor=${before.cursor}`),
    get(`after=${before.eventId}`),
    get("limit=1", { ...EVENTS, "last-event-id": before.eventId }),
  ]);
  for (const response of responses) {
    expect([response.status, response.headers.get(HEADER)]).toEqual([200, MISSED]);
    expect(await response.text()).toContain('"key":"eve"');
  }
});

test("a reader of pages or events is told only once", async () => {
  const first = (await linesOf(`page=newer&limit=1&cursor=${before.cursor}`)).at(-1)?.page;
  const second = (await linesOf(`page=newer&limit=1&cursor=${first?.next}`)).at(-1)?.page;
  expect([first?.missedTombstones, second?.missedTombstones]).toEqual([MISSED, undefined]);
  const events = await readEvents(1, before.eventId);
  expect(events).toMatchObject({ keys: ["eve"], isTold: true });
  expect(await readEvents(1, events.id)).toMatchObject({ keys: ["joe"], isTold: false });
});

test("a reader that begins now is not told of the removed tombstone, in pages and in events", async () => {
  const [paged, streamed]: [string[], string[]] = [[], []];
  for (let [cursor, id] = ["o0", ""]; paged.length < 4;) {
    const lines = await linesOf(`page=newer&limit=1&cursor=${cursor}`);
    const events = await readEvents(1, id);
    expect([lines.at(-1)?.page?.missedTombstones, events.isTold]).toEqual([undefined, false]);
    paged.push(...keysOf(lines));
    streamed.push(...events.keys);
    [cursor, id] = [lines.at(-1)?.page?.next ?? "", events.id];
  }
  expect(paged).toEqual(["bob", "eve", "joe", "zoe"]);
  expect(streamed).toEqual(paged);
});

test("reads from the beginning, after the removed tombstone or backwards are not told", async () => {
  for (const query of ["from=0", "from=beginning", "from=5", "from=3&page=older"]) {
    const response = await get(`${query}&limit=1`);
    expect([response.headers.get(HEADER), await response.text()]).toEqual([null, expect.not.stringContaining("missedTombstones")]);
  }
  const older = await linesOf("from=3&page=older&limit=1");
  expect(keysOf(older)).toEqual(["eve"]);
  expect(keysOf(await linesOf(`page=newer&limit=1&cursor=${older.at(-1)?.page?.previous}`))).toEqual(["joe"]);
});

test("gRPC's Read reports missed tombstones in a message before the records", { tags: "slow" }, async () => {
  const proto = fileURLToPath(new URL("../../proto/ottla/v1/client.proto", import.meta.url));
  const contract = loadPackageDefinition(await load(proto)) as unknown as Contract;
  const service = new contract.ottla.v1.Records(shown.node.bootstrap[0] ?? "", credentials.createInsecure());
  using _ = { [Symbol.dispose]: () => service.close() };
  expect(await service.Read({ topic: "users", from: "2", limit: 1 }).toArray()).toMatchObject([
    { missedTombstones: MISSED },
    { records: [{ key: Buffer.from("eve") }] },
  ]);
});
