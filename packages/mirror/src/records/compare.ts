// Compares a range of a partition's offsets between the two sides of a mirror: the source cluster and the target cluster.
import type { DecodedRecord } from "@ottla/protocol";
import type { Codecs } from "@ottla/runtime";
import type { Route } from "../route.ts";
import { recordsOf } from "./decode.ts";
import { type Range, type ReadBatch, readRange } from "./read.ts";

export type OnRecords = (count: number, bytes: number) => void;

export interface Comparison {
  /** How many records both sides have. */
  equalRecords: number;
  /** Whether one side has further records after the last record that both have. */
  endsUnmatched: boolean;
  /** The first difference, as a sentence. */
  difference: string | null;
  /** The source's leader epoch at the range's last offset, unless compaction has removed that batch. */
  lastEpoch: number | undefined;
  /** Whether the comparison has stopped at {@link CompareOptions.maxBytes}, before the end of the range. */
  isCutShort: boolean;
}

interface CompareOptions {
  /**
   * Whether the topic is compacted. A record that only one side has is then no difference, because each cluster compacts on its own
   * schedule.
   */
  readonly isCompacted: boolean;
  readonly onRead?: OnRecords;
  /** No further batch is read once the source's batches have this size. */
  readonly maxBytes?: number;
}

export async function compareRange({ source, target }: Route, range: Range, options: CompareOptions): Promise<Comparison> {
  const { isCompacted, onRead, maxBytes = Infinity } = options;
  const result: Comparison = { equalRecords: 0, endsUnmatched: false, difference: null, lastEpoch: undefined, isCutShort: false };
  let comparedBytes = 0;
  const { codecs } = source.cluster.host;
  const [sources, targets] = [readRange(source, range), readRange(target, range)];
  const next = async (batches: AsyncGenerator<ReadBatch>): Promise<ReadBatch | null> => {
    for (;;) {
      const { done, value } = await batches.next();
      if (done === true || value.header.baseOffset >= range.until) return null;
      if (batches === sources && value.header.lastOffset >= range.until - 1) result.lastEpoch = value.header.leaderEpoch;
      if (batches === sources && value.hasRecords) onRead?.(value.header.recordCount, value.bytes.length);
      if (value.hasRecords) return value;
    }
  };
  let [original, copy] = await Promise.all([next(sources), next(targets)]);
  while ((original !== null || copy !== null) && result.difference === null) {
    const [one, other] = [original?.header, copy?.header];
    // Compaction keeps the first and last offset of a batch. So two batches that overlap must have come from the same original batch.
    const isSourceBehind = one !== undefined && one.lastOffset < (other?.baseOffset ?? Infinity);
    const isTargetBehind = other !== undefined && other.lastOffset < (one?.baseOffset ?? Infinity);
    if (original === null || copy === null || isSourceBehind || isTargetBehind) {
      result.endsUnmatched = true;
      if (!isCompacted) result.difference = onlyIn(one?.baseOffset, other?.baseOffset);
    } else if (one?.lastOffset !== other?.lastOffset) result.difference = `the batches at offset ${one?.baseOffset} differ`;
    else if (isSameBytes(original.bytes, copy.bytes)) countEqual(result, original.header.recordCount);
    else await compareRecords([original, copy], { range, codecs, isCompacted }, result);
    if (original !== null && !isTargetBehind) {
      comparedBytes += original.bytes.length;
      if (comparedBytes >= maxBytes && original.header.lastOffset < range.until - 1) return { ...result, isCutShort: true };
    }
    if (!isTargetBehind) original = await next(sources);
    if (!isSourceBehind) copy = await next(targets);
  }
  return result;
}

async function compareRecords(
  batches: readonly [original: ReadBatch, copy: ReadBatch],
  { range, codecs, isCompacted }: { readonly range: Range; readonly codecs: Codecs; readonly isCompacted: boolean },
  result: Comparison,
): Promise<void> {
  const [originals, copies] = [await recordsOf(batches[0], range, codecs), await recordsOf(batches[1], range, codecs)];
  let [original, copy] = [originals.next().value, copies.next().value];
  while ((original !== undefined || copy !== undefined) && result.difference === null) {
    const offset = Math.min(original?.offset ?? Infinity, copy?.offset ?? Infinity);
    if (original?.offset !== offset || copy?.offset !== offset) {
      result.endsUnmatched = true;
      if (!isCompacted) result.difference = onlyIn(original?.offset, copy?.offset);
    } else if (isSameRecord(original, copy)) countEqual(result, 1);
    else result.difference = `the records at offset ${offset} differ`;
    if (original?.offset === offset) original = originals.next().value;
    if (copy?.offset === offset) copy = copies.next().value;
  }
}

function countEqual(result: Comparison, records: number): void {
  result.equalRecords += records;
  result.endsUnmatched = false;
}

function onlyIn(sourceOffset = Infinity, targetOffset = Infinity): string {
  return `only the ${sourceOffset < targetOffset ? "source" : "target"} has a record at offset ${Math.min(sourceOffset, targetOffset)}`;
}

function isSameRecord(one: DecodedRecord, other: DecodedRecord): boolean {
  return (
    one.timestamp === other.timestamp &&
    isSameBytes(one.key, other.key) &&
    isSameBytes(one.value, other.value) &&
    one.headers.length === other.headers.length &&
    one.headers.every(({ key, value }, at) => key === other.headers[at]?.key && isSameBytes(value, other.headers[at].value))
  );
}

function isSameBytes(one: Uint8Array | null, other: Uint8Array | null): boolean {
  return one === null || other === null ? one === other : Buffer.compare(one, other) === 0;
}
