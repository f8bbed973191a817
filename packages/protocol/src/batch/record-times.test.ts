import { memoryHost } from "@ottla/host";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ProtocolError } from "../errors.ts";
import { writeBatchCrc } from "./checksum.ts";
import { decodeBatchSync } from "./decode.ts";
import { encodeBatch, encodeBatchSync } from "./encode.ts";
import { readBatchHeader } from "./header.ts";
import { recordTimes } from "./record-times.ts";

const at = (...timestamps: number[]) =>
  timestamps.map((timestamp) => ({
    key: null,
    value: new Uint8Array(10),
    headers: [{ key: "trace", value: new Uint8Array(3) }],
    timestamp,
  }));

function timesOf(batch: Uint8Array): { earliest: number; latest: number } {
  const { earliest, latest } = recordTimes(batch, readBatchHeader(batch));
  return { earliest, latest };
}

/** The result of `read`, or the message of its error. */
function outcomeOf<T>(read: () => T): T | string {
  try {
    return read();
  } catch (error) {
    if (error instanceof ProtocolError && error.error === "CORRUPT_MESSAGE") return error.message;
    throw error;
  }
}

test("the earliest and the latest time are those of the records; -1 is none", () => {
  expect(timesOf(encodeBatchSync(at(60, 50, 70, 65)))).toEqual({ earliest: 50, latest: 70 });
  expect(timesOf(encodeBatchSync(at(-1, 50, -1)))).toEqual({ earliest: 50, latest: 50 });
  expect(timesOf(encodeBatchSync(at(-1, -1)))).toEqual({ earliest: Infinity, latest: -1 });
});

test("for compressed records the result is the time of the first record and the maximum in the header", async () => {
  const batch = await encodeBatch(at(60, 50, 70), { codec: "gzip", codecs: memoryHost().codecs });
  expect(timesOf(batch)).toEqual({ earliest: 60, latest: 70 });
  new DataView(batch.buffer, batch.byteOffset).setBigInt64(35, -1n);
  expect(timesOf(batch)).toEqual({ earliest: 60, latest: 60 });
});

test("a damaged batch passes the check only if its records can be decoded", { tags: "slow" }, async () => {
  const good = encodeBatchSync(at(1000, 90_000, 20_000_000));
  const change = fc.tuple(fc.integer({ min: 61, max: good.length - 1 }), fc.integer({ min: 0, max: 255 }));
  await fc.assert(
    fc.property(fc.array(change, { minLength: 1, maxLength: 3 }), (changes) => {
      const batch = good.slice();
      for (const [index, byte] of changes) batch[index] = byte;
      writeBatchCrc(batch);
      const times = outcomeOf(() => timesOf(batch));
      const records = outcomeOf(() => decodeBatchSync(batch));
      if (typeof records === "string") {
        expect(times).toBeTypeOf("string");
        return;
      }
      const timestamps = records.map(({ timestamp }) => timestamp);
      expect(times).toEqual({ earliest: Math.min(...timestamps.filter((time) => time !== -1)), latest: Math.max(...timestamps) });
    }),
    { numRuns: 2000 },
  );
});
