import { expect, test } from "vitest";
import { writeBatchCrc } from "./checksum.ts";
import { decodeBatchSync } from "./decode.ts";
import { encodeBatchSync } from "./encode.ts";
import { BATCH_HEADER_BYTES, field, LENGTH_PREFIX_BYTES } from "./layout.ts";

function varint(value: bigint): number[] {
  const bytes: number[] = [];
  for (let rest = (value << 1n) ^ (value >> 63n); ; rest >>= 7n) {
    bytes.push(Number(rest & 127n) | (rest > 127n ? 128 : 0));
    if (rest <= 127n) return bytes;
  }
}

/** A batch as a client with 64-bit integers writes it. */
function batchWith(timestamps: readonly [bigint, ...bigint[]]): Uint8Array {
  const records = timestamps.flatMap((timestamp, at) => {
    const body = [0, ...varint(timestamp - timestamps[0]), ...varint(BigInt(at)), 1, 1, 0];
    return [...varint(BigInt(body.length)), ...body];
  });
  const header = encodeBatchSync(timestamps.map(() => ({ key: null, value: null, timestamp: 0 }))).subarray(0, BATCH_HEADER_BYTES);
  const batch = Buffer.concat([header, Buffer.from(records)]);
  batch.writeInt32BE(batch.length - LENGTH_PREFIX_BYTES, field.batchLength);
  batch.writeBigInt64BE(timestamps[0], field.baseTimestamp);
  batch.writeBigInt64BE(NANOSECONDS, field.maxTimestamp);
  writeBatchCrc(batch);
  return batch;
}

const MILLISECONDS = 1_790_000_000_123n;
const NANOSECONDS = MILLISECONDS * 1_000_000n + 77n;

test.each<[string, [bigint, bigint]]>([
  ["first", [NANOSECONDS, MILLISECONDS]],
  ["second", [MILLISECONDS, NANOSECONDS]],
])("a timestamp in nanoseconds of the %s record is rounded, and the other record's is exact", (_, timestamps) => {
  expect(decodeBatchSync(batchWith(timestamps)).map(({ timestamp }) => timestamp)).toEqual(timestamps.map(Number));
});
