import { deepStrictEqual } from "node:assert";
import { gunzipSync, gzipSync } from "node:zlib";
import { type Codecs, CodecUnavailableError } from "@ottla/runtime";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ProtocolError } from "../errors.ts";
import { BatchWriter } from "./batch-writer.ts";
import { batchCrcMatches, writeBatchCrc } from "./checksum.ts";
import { decodeBatch, decodeBatchSync } from "./decode.ts";
import { encodeBatch, encodeBatchSync } from "./encode.ts";
import { batches, readBatchHeader, setBaseOffset, setLeaderEpoch, stampAppendTime } from "./header.ts";
import { MAX_DECODED_HEADERS } from "./record-cursor.ts";
import type { RecordToEncode } from "./record.ts";

const text = (value: string): Uint8Array => new TextEncoder().encode(value);

/** Codecs for tests: gzip is real, snappy and lz4 do not change the data, and zstd is not installed. */
const codecs: Codecs = {
  async compress(codec, data) {
    if (codec === "zstd") throw new CodecUnavailableError("zstd", "zstd-package");
    return codec === "gzip" ? new Uint8Array(gzipSync(data)) : data.slice();
  },
  async decompress(codec, data, maxOutputBytes) {
    if (codec === "zstd") throw new CodecUnavailableError("zstd", "zstd-package");
    const output = codec === "gzip" ? new Uint8Array(gunzipSync(data, { maxOutputLength: maxOutputBytes })) : data;
    if (output.length > maxOutputBytes) throw new Error("too large");
    return output;
  },
  decompressSync: () => null,
};

const bytesOrNull = fc.option(fc.uint8Array({ maxLength: 300 }));
const timestamp = fc.oneof(fc.integer({ min: 0, max: 2_000_000_000_000 }), fc.constantFrom(-1, 0, 2 ** 51, -(2 ** 51), 1_700_000_000_000));
const record: fc.Arbitrary<RecordToEncode> = fc.record(
  {
    key: bytesOrNull,
    value: bytesOrNull,
    headers: fc.array(
      fc.record({ key: fc.constantFrom("", "a", "größe", "trace-id".repeat(10)), value: bytesOrNull }, { noNullPrototype: true }),
      { maxLength: 4 },
    ),
    timestamp,
  },
  { noNullPrototype: true },
);
const records = fc.array(record, { minLength: 1, maxLength: 20 });

const expected = (sent: readonly RecordToEncode[], baseOffset: number): object[] =>
  sent.map(({ key, value, headers, timestamp: at }, i) => ({ offset: baseOffset + i, timestamp: at, key, value, headers: headers ?? [] }));

test("invalid UTF-8 in the key of a header is read as U+FFFD", () => {
  const batch = encodeBatchSync([{ key: null, value: text("v"), timestamp: 1, headers: [{ key: "caf?", value: null }] }]);
  batch[batch.indexOf("?".charCodeAt(0), 61)] = 0xe9;
  writeBatchCrc(batch);
  expect(decodeBatchSync(batch)).toMatchObject([{ headers: [{ key: "caf\ufffd" }] }]);
});

test("text is written as its bytes would be, wherever it is not ASCII", { tags: "slow" }, async () => {
  const texts = fc.array(fc.oneof(fc.string({ maxLength: 90 }), fc.string({ unit: "binary", maxLength: 90 })), {
    minLength: 2,
    maxLength: 8,
  });
  await fc.assert(
    fc.property(texts, (values) => {
      const sent = values.map((value, at) => ({ key: values[at - 1] ?? null, value, timestamp: at }));
      const inBytes = sent.map(({ key, value, timestamp }) => ({ key: key === null ? null : text(key), value: text(value), timestamp }));
      deepStrictEqual(encodeBatchSync(sent), encodeBatchSync(inBytes));
    }),
  );
});

test("a batch that is finished again, for another producer, leaves the first one as it is", () => {
  const writer = new BatchWriter(0);
  writer.append({ key: null, value: "v", timestamp: 1 });
  const first = writer.finish({ producerId: 1 });
  const copy = first.slice();
  expect(readBatchHeader(writer.finish({ producerId: 2, producerEpoch: 3, baseSequence: 4 }))).toMatchObject({ producerId: 2 });
  expect(first).toEqual(copy);
});

test("encoded records are decoded unchanged at any offset and position", async () => {
  await fc.assert(
    fc.property(records, fc.maxSafeNat(), fc.nat(50), (sent, offset, before) => {
      const baseOffset = Math.min(offset, Number.MAX_SAFE_INTEGER - 100);
      const batch = encodeBatchSync(sent);
      setBaseOffset(batch, baseOffset);
      setLeaderEpoch(batch, 7);
      const within = new Uint8Array(before + batch.length + 9);
      within.set(batch, before);
      expect(readBatchHeader(within, before)).toMatchObject({
        baseOffset,
        leaderEpoch: 7,
        lastOffset: baseOffset + sent.length - 1,
        recordCount: sent.length,
        maxTimestamp: Math.max(...sent.map((one) => one.timestamp)),
      });
      deepStrictEqual(decodeBatchSync(within, before), expected(sent, baseOffset));
    }),
  );
});

test("records are decoded unchanged after compression with every available codec", async () => {
  await fc.assert(
    fc.property(records, fc.constantFrom("none" as const, "gzip" as const, "snappy" as const, "lz4" as const), async (sent, codec) => {
      const batch = await encodeBatch(sent, { codec, codecs, producerId: 5, producerEpoch: 0, baseSequence: 2 ** 31 - 1 });
      expect(readBatchHeader(batch)).toMatchObject({
        codec,
        producerId: 5,
        lastSequence: sent.length === 1 ? 2 ** 31 - 1 : sent.length - 2,
      });
      deepStrictEqual(await decodeBatch(batch, 0, codecs), expected(sent, 0));
    }),
  );
});

test("decoded keys and values are views into the batch", () => {
  const batch = encodeBatchSync([{ key: text("key"), value: text("value"), timestamp: 1 }]);
  const [decoded] = decodeBatchSync(batch);
  expect(decoded?.key?.buffer).toBe(batch.buffer);
  expect(decoded?.value?.buffer).toBe(batch.buffer);
});

test("the CRC detects any flipped bit from the attributes on and in itself", () => {
  const batch = encodeBatchSync([{ key: text("key"), value: text("a value of some length"), timestamp: 1 }]);
  for (let bit = 17 * 8; bit < batch.length * 8; bit++) {
    const damaged = batch.slice();
    damaged[bit >> 3] = (batch[bit >> 3] as number) ^ (1 << (bit & 7));
    expect(batchCrcMatches(damaged)).toBe(false);
    expect(() => decodeBatchSync(damaged)).toThrow(ProtocolError);
  }
});

test("stampAppendTime changes the timestamp of every record and keeps the CRC correct", () => {
  const batch = encodeBatchSync([
    { key: null, value: text("a"), timestamp: 5 },
    { key: null, value: text("b"), timestamp: 9 },
  ]);
  stampAppendTime(batch, 1_800_000_000_000);
  expect(batchCrcMatches(batch)).toBe(true);
  expect(readBatchHeader(batch)).toMatchObject({ timestampType: "append", maxTimestamp: 1_800_000_000_000, baseTimestamp: 5 });
  expect(decodeBatchSync(batch).map((one) => one.timestamp)).toEqual([1_800_000_000_000, 1_800_000_000_000]);
});

test("consecutive batches are iterated in order, and an incomplete one is refused", () => {
  const first = encodeBatchSync([{ key: null, value: text("a"), timestamp: 5 }]);
  const second = encodeBatchSync([{ key: null, value: text("bcd"), timestamp: 5 }]);
  setBaseOffset(second, 1);
  const both = new Uint8Array([...first, ...second]);
  expect([...batches(both)].map(({ header, bytes }) => [header.baseOffset, bytes.length])).toEqual([
    [0, first.length],
    [1, second.length],
  ]);
  expect(() => [...batches(both.subarray(0, both.length - 1))]).toThrow(expect.objectContaining({ error: "CORRUPT_MESSAGE" }));
});

test.each(["blocks", "streams"])("xerial snappy data with several %s are decompressed", async (parts) => {
  const sent = [{ key: null, value: new Uint8Array(1000).fill(3), timestamp: 5 }];
  const raw = await encodeBatch(sent, { codec: "snappy", codecs });
  const block = raw.subarray(61);
  const length = (bytes: Uint8Array): Uint8Array => Uint8Array.of(0, 0, bytes.length >> 8, bytes.length & 255);
  const [head, tail] = [block.subarray(0, 400), block.subarray(400)];
  const header = [0x82, ...text("SNAPPY"), 0, 0, 0, 0, 1, 0, 0, 0, 1];
  const between = parts === "streams" ? header : [];
  const framed = new Uint8Array([...raw.subarray(0, 61), ...header, ...length(head), ...head, ...between, ...length(tail), ...tail]);
  new DataView(framed.buffer).setInt32(8, framed.length - 12);
  writeBatchCrc(framed);
  deepStrictEqual(await decodeBatch(framed, 0, codecs), expected(sent, 0));
  await expect(decodeBatch(framed, 0, codecs, { maxOutputBytes: 900 })).rejects.toMatchObject({ error: "CORRUPT_MESSAGE" });
});

test("a compressed batch that expands beyond the limit is refused", async () => {
  const batch = await encodeBatch([{ key: null, value: new Uint8Array(1_000_000), timestamp: 5 }], { codec: "gzip", codecs });
  expect(batch.length).toBeLessThan(2000);
  await expect(decodeBatch(batch, 0, codecs, { maxOutputBytes: 999_999 })).rejects.toMatchObject({ error: "CORRUPT_MESSAGE" });
});

test("the error for a codec that is not installed names its package", async () => {
  await expect(encodeBatch([{ key: null, value: text("a"), timestamp: 5 }], { codec: "zstd", codecs })).rejects.toMatchObject({
    error: "UNSUPPORTED_COMPRESSION_TYPE",
    message: expect.stringContaining("npm install zstd-package"),
  });
});

test("invalid records are refused at encoding", () => {
  expect(() => encodeBatchSync([])).toThrow("without records");
  expect(() => encodeBatchSync([{ key: null, value: null, timestamp: 1.5 }])).toThrow(
    "Cannot encode record 0: its timestamp 1.5 is not a whole number",
  );
  expect(() =>
    encodeBatchSync([
      { key: null, value: null, timestamp: 0 },
      { key: null, value: null, timestamp: 2 ** 53 },
    ]),
  ).toThrow("Cannot encode record 1");
});

test("damaged batches and random bytes cause only ProtocolErrors", { tags: "slow" }, async () => {
  const codec = fc.constantFrom("none" as const, "gzip" as const, "snappy" as const);
  await fc.assert(
    fc.property(
      records,
      codec,
      fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 }),
      fc.nat(40),
      async (sent, chosen, changes, cut) => {
        const batch = (await encodeBatch(sent, { codec: chosen, codecs })).slice(0, -cut || undefined);
        for (const [at, byte] of changes) batch[at % batch.length] = byte;
        if (batch.length >= 61) {
          new DataView(batch.buffer).setInt32(8, batch.length - 12);
          writeBatchCrc(batch);
        }
        await decodeBatch(batch, 0, codecs, { maxOutputBytes: 100_000 }).catch((error: unknown) => {
          if (!(error instanceof ProtocolError)) throw error;
        });
      },
    ),
    { numRuns: 1000 },
  );
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
      expect(batchCrcMatches(bytes)).toBe(false);
      try {
        readBatchHeader(bytes);
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
      }
    }),
  );
});

test("an uncompressed batch is decoded whole, however many headers a record has", () => {
  const headers = Array.from({ length: MAX_DECODED_HEADERS + 1 }, () => ({ key: "", value: null }));
  const [decoded] = decodeBatchSync(encodeBatchSync([{ key: null, value: null, timestamp: 1, headers }]));
  expect(decoded?.headers.length).toBe(headers.length);
});
