import { batches, emptyBatch, encodeBatchSync, limits, readBatchHeader, validateImport } from "@ottla/protocol";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { DivergedError, type Import, planImport } from "./plan-import.ts";
import type { ReadBatch } from "./read.ts";

function batchAt(baseOffset: number, count: number, leaderEpoch = 0): ReadBatch {
  const bytes = encodeBatchSync(Array.from({ length: count }, (_, at) => ({ key: null, value: `${baseOffset + at}`, timestamp: 1 })));
  new DataView(bytes.buffer, bytes.byteOffset).setBigInt64(0, BigInt(baseOffset));
  return { header: { ...readBatchHeader(bytes), leaderEpoch }, bytes, hasRecords: true, followsCompaction: false };
}

/** The batches with records, as text. Fails if the target would reject the import, or would then end elsewhere than planned. */
function imported({ bytes, endOffset }: Import, from: number): string[] {
  const accepted = validateImport(bytes, from, 1 << 20);
  expect((accepted.at(-1)?.header.lastOffset ?? from - 1) + 1).toBe(endOffset);
  return accepted.filter(({ header }) => header.recordCount > 0).map(textOf);
}

function textOf({ bytes }: Pick<ReadBatch, "bytes">): string {
  return Buffer.from(bytes).toString("hex");
}

test("committed batches keep their offsets and bytes, even with unused offsets and aborted batches between them", async () => {
  const shape = fc.record({ gap: fc.nat(2), count: fc.integer({ min: 1, max: 3 }), hasRecords: fc.boolean() });
  await fc.assert(
    fc.property(fc.nat(100), fc.array(shape, { minLength: 1, maxLength: 6 }), (from, shapes) => {
      const read: ReadBatch[] = [];
      let endOffset = from;
      for (const [leaderEpoch, { gap, count, hasRecords }] of shapes.entries()) {
        read.push({ ...batchAt(endOffset + gap, count, leaderEpoch), hasRecords, followsCompaction: gap > 0 });
        endOffset += gap + count;
      }
      const planned = planImport(read, from, from);
      expect(imported(planned, from)).toEqual(read.filter(({ hasRecords }) => hasRecords).map(textOf));
      expect(planned).toMatchObject({ endOffset, lastEpoch: shapes.length - 1, missesRecords: shapes.some(({ gap }) => gap > 0) });
    }),
  );
});

test("adjacent batches are imported from the response's own buffer, and an aborted batch between two others is left out", () => {
  const response = Buffer.concat([0, 1, 2].map((offset) => batchAt(offset, 1).bytes));
  const read = Array.from(batches(response), (batch) => ({ ...batch, hasRecords: true, followsCompaction: false }));
  expect(planImport(read, 0, 0).bytes.buffer).toBe(response.buffer);
  const withAborted = read.map((batch, at) => ({ ...batch, hasRecords: at !== 1 }));
  expect(imported(planImport(withAborted, 0, 0), 0)).toEqual([batchAt(0, 1), batchAt(2, 1)].map(textOf));
});

test("a range of offsets in which the source has no batch is covered by an empty batch", () => {
  expect(planImport([], 5, 9)).toMatchObject({ bytes: emptyBatch({ baseOffset: 5, lastOffset: 8, leaderEpoch: -1 }), endOffset: 9 });
  expect(planImport([], 5, 5)).toMatchObject({ bytes: new Uint8Array(), endOffset: 5 });
});

test.each([
  ["after", limits.importedOffsets + 7, limits.importedOffsets],
  ["across", limits.importedOffsets - 1, limits.importedOffsets - 1],
])("a batch %s the offset limit of one import is left for the next import", (_, offset, endOffset) => {
  const [near, far] = [batchAt(0, 1), batchAt(offset, 2)];
  const first = planImport([near, far], 0, 0);
  expect(first).toMatchObject({ endOffset, lastEpoch: undefined });
  expect(imported(first, 0)).toEqual([textOf(near)]);
  expect(imported(planImport([far], endOffset, endOffset), endOffset)).toEqual([textOf(far)]);
});

test("the empty batches count toward the number that one import may have", () => {
  const one = batchAt(0, 1);
  const read = Array.from({ length: limits.importedBatches / 2 + 1 }, (_, at) => ({
    ...one,
    header: { ...one.header, baseOffset: 2 * at + 1, lastOffset: 2 * at + 1 },
  }));
  const { bytes, endOffset } = planImport(read, 0, 0);
  const count = Array.from(batches(bytes)).length;
  expect(count).toBeLessThanOrEqual(limits.importedBatches);
  expect(endOffset).toBe(count);
});

test("a copy that ends within a batch of the source has diverged, unless that batch is aborted", () => {
  const batch = batchAt(4, 3);
  expect(() => planImport([batch], 5, 5)).toThrow(new DivergedError("the copy ends at offset 5, within a batch of the source"));
  const planned = planImport([{ ...batch, hasRecords: false }], 5, 5);
  expect([imported(planned, 5), planned.endOffset]).toEqual([[], 7]);
});
