import { Readable } from "node:stream";
import { expect, test } from "vitest";
import { type KafkaConsumer, readRange } from "./kafka-reader.ts";

/** The timestamp at each offset of a partition. Each record is followed by the marker of its transaction, which has the time 100. */
const log = [10n, 100n, 11n, 100n, 12n, 100n, 13n, 100n, 14n, 100n];

const consumer: KafkaConsumer = {
  listOffsets({ timestamp = -1n }) {
    const offset = timestamp === -1n ? log.length : log.findIndex((each) => each >= timestamp);
    return Promise.resolve(new Map([["orders", [BigInt(offset)]]]));
  },
  consume(options) {
    const [start] = (options as { offsets: [{ offset: bigint }] }).offsets;
    const all = log.map((timestamp, at) => ({ topic: "orders", partition: 0, offset: BigInt(at), timestamp, headers: new Map() }));
    const records = all.filter(({ offset }) => offset >= start.offset && offset % 2n === 0n);
    return Promise.resolve(Object.assign(Readable.from(records), { close: () => Promise.resolve() }));
  },
  close: () => Promise.resolve(),
};

const { signal } = new AbortController();

test.each([
  [0, 13, [10, 11, 12]],
  [12, 14, [12, 13]],
  [13, 50, [13, 14]],
  [15, 200, []],
])("the span from %i until %i goes by the times of the records, not by when their transactions ended", async (from, until, expected) => {
  const span = { from: { kind: "time", timestamp: from }, until: { kind: "time", timestamp: until } } as const;
  const times = [];
  for await (const { timestamp } of readRange(consumer, { topics: ["orders"], ...span, signal, warn: expect.fail })) times.push(timestamp);
  expect(times).toEqual(expected);
});

test("a capture whose broker stops sending says which offsets it lacks", async () => {
  const first = { topic: "orders", partition: 0, offset: 0n, timestamp: 10n, headers: new Map() };
  const stalled = {
    ...consumer,
    consume: () => Promise.resolve(Object.assign(Readable.from([first]), { close: () => Promise.resolve() })),
  };
  const warnings: string[] = [];
  const span = { from: { kind: "time", timestamp: 0 }, until: { kind: "end" } } as const;
  const offsets = [];
  for await (const { offset } of readRange(stalled, { topics: ["orders"], ...span, signal, warn: (text) => warnings.push(text) }))
    offsets.push(offset);
  expect(offsets).toEqual([0]);
  expect(warnings).toEqual([expect.stringContaining("orders-0 returned no records for offsets 1 to 9")]);
});
