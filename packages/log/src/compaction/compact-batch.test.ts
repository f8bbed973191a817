import { memoryHost } from "@ottla/host";
import { decodeBatch, encodeBatch, encodeEndMarker, MAX_DECOMPRESSED_BYTES, readBatchHeader } from "@ottla/protocol";
import { expect, test } from "vitest";
import { compactBatch, type CompactionRules, type Producers } from "./compact-batch.ts";
import { OffsetMap } from "./offset-map.ts";
import { Pace } from "./pace.ts";
import { SupersededOffsets } from "./superseded-offsets.ts";

const { codecs, clock } = memoryHost({ seed: 1 });
const text = new TextEncoder();
const producer = { producerId: 7, producerEpoch: 0, baseSequence: 100 };

function rulesFor(latest: Record<string, number>, producers: Partial<Producers> = {}, expired = 0): CompactionRules {
  const map = new OffsetMap(10_000, 100, new Uint8Array(8));
  for (const [key, offset] of Object.entries(latest)) {
    map.queueKey(new DataView(text.encode(key).buffer), 0, key.length, offset);
    map.storeQueuedKeys(() => {});
  }
  return {
    latestOffsets: { map, superseded: new SupersededOffsets(0, 0, 0) },
    startOffset: 0,
    codecs,
    pace: new Pace(clock, () => Infinity),
    producers: { isAborted: () => false, isLast: () => false, ...producers },
    tryRemoveTombstone: (offset) => offset < expired,
  };
}

async function compacted(
  records: readonly (readonly [string | null, string | null])[],
  rules: CompactionRules,
  options: { codec?: "none" | "gzip"; isTransactional?: boolean } = {},
): Promise<unknown> {
  const bytes = await encodeBatch(
    records.map(([key, value], at) => ({
      key: key === null ? null : text.encode(key),
      value: value === null ? null : text.encode(value),
      timestamp: 50 - at,
    })),
    { codec: "none", codecs, ...producer, ...options },
  );
  const kept = await compactBatch({ header: readBatchHeader(bytes), bytes }, rules);
  if (kept === null) return null;
  const { recordCount, lastOffset, lastSequence, maxTimestamp, isTransactional, codec } = readBatchHeader(kept);
  expect([lastOffset, lastSequence]).toEqual([records.length - 1, 99 + records.length]);
  const offsets = (await decodeBatch(kept, 0, codecs)).map(({ offset }) => offset);
  expect(recordCount).toBe(offsets.length);
  return { offsets, maxTimestamp, isTransactional, codec, same: kept === bytes };
}

test.each(["none", "gzip"] as const)(
  "superseded records, those without a key and expired tombstones go (compression: %s)",
  async (codec) => {
    const records = [
      ["a", "1"],
      ["b", "1"],
      ["c", null],
      [null, "1"],
      ["d", "1"],
    ] as const;
    expect(await compacted(records, rulesFor({ a: 9, b: 1 }), { codec })).toEqual({
      offsets: [1, 2, 4],
      maxTimestamp: 49,
      isTransactional: false,
      codec,
      same: false,
    });
    expect(await compacted(records, rulesFor({ b: 9 }, {}, 3), { codec })).toMatchObject({ offsets: [0, 4], maxTimestamp: 50 });
    expect(await compacted(records.slice(0, 3), rulesFor({}), { codec })).toMatchObject({ offsets: [0, 1, 2], same: true });
    expect(await compacted(records.slice(0, 1), rulesFor({ a: 9 }), { codec })).toBe(null);
  },
);

test("the last batch of a producer stays without records", async () => {
  expect(await compacted([["a", "1"]], rulesFor({ a: 9 }, { isLast: () => true }), { codec: "gzip" })).toMatchObject({
    offsets: [],
    maxTimestamp: -1,
    codec: "none",
  });
});

test("compaction removes a batch of an aborted transaction, and clears the transactional flag of a committed batch", async () => {
  const records = [
    ["a", "1"],
    ["b", "1"],
  ] as const;
  expect(await compacted(records, rulesFor({}, { isAborted: () => true }), { isTransactional: true })).toBe(null);
  expect(await compacted(records, rulesFor({}), { isTransactional: true })).toMatchObject({ offsets: [0, 1], isTransactional: false });
});

test("compaction removes an expired transaction marker, unless it is the producer's last batch", async () => {
  const bytes = encodeEndMarker({ committed: true, number: 3 }, { producerId: 7, producerEpoch: 0, timestamp: 1 });
  const marker = { header: readBatchHeader(bytes), bytes };
  expect(await compactBatch(marker, rulesFor({}))).toBe(bytes);
  expect(await compactBatch(marker, rulesFor({}, {}, 1))).toBe(null);
  expect(await compactBatch(marker, rulesFor({}, { isLast: () => true }, 1))).toBe(bytes);
});

test("records that cannot be decompressed stay as they are", async () => {
  const good = await encodeBatch([{ key: text.encode("a"), value: null, timestamp: 1 }], { codec: "gzip", codecs });
  const bytes = good.map((byte, at) => (at > 70 ? 0 : byte));
  expect(await compactBatch({ header: readBatchHeader(bytes), bytes }, rulesFor({ a: 9 }, {}, 9))).toBe(bytes);
});

test("records that expand beyond the limit stay as they are", { tags: "slow" }, async () => {
  const bytes = await encodeBatch([{ key: "a", value: new Uint8Array(MAX_DECOMPRESSED_BYTES), timestamp: 1 }], { codec: "lz4", codecs });
  expect(await compactBatch({ header: readBatchHeader(bytes), bytes }, rulesFor({ a: 9 }))).toBe(bytes);
});

test("a record with more headers than a consumer decodes is compacted like any other", { tags: "slow" }, async () => {
  const headers = Array.from({ length: 200_000 }, () => ({ key: "", value: null }));
  const records = ["a", "b"].map((key) => ({ key, value: "v", timestamp: 1, headers }));
  const bytes = await encodeBatch(records, { codec: "gzip", codecs });
  const kept = await compactBatch({ header: readBatchHeader(bytes), bytes }, rulesFor({ a: 9 }));
  expect(kept && readBatchHeader(kept).recordCount).toBe(1);
});
