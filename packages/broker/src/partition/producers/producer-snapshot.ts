import { crc32c } from "@ottla/protocol";
import { newState, type ProducedBatch, Producers } from "./producers.ts";
import type { Transactions } from "./transactions.ts";
import type { UnseenGap } from "./unseen-gaps.ts";

const MAGIC = 0x4f505253; // "OPRS"
/**
 * Version 2 adds transactions, and the latest adds unseen gaps. A state is written in the lowest version that can hold it, which is also
 * the smallest.
 */
const VERSION = 3;
const HEADER_BYTES = 20;
const PRODUCER_BYTES = 20;
const BATCH_BYTES = 24;
/**
 * A producer's last ended transaction (`state.ended`): its serial number within the producer epoch, and the offset of its end marker. -1 if
 * it has none.
 */
const ENDED_BYTES = 12;
/** A transaction whose end marker is missing or not yet committed. */
const UNDECIDED_BYTES = 24;
const ABORTED_BYTES = 32;
/** The two counts, of undecided and of aborted transactions, that precede their lists. */
const TRANSACTION_COUNTS_BYTES = 8;
const GAP_COUNT_BYTES = 4;
const GAP_BYTES = 24;
/** The summary of dropped producers ends a snapshot of any version. */
const DROPPED_BYTES = 24;
const CRC_BYTES = 4;
const SEQUENCE_MODULUS = 2 ** 31;

/**
 * Encodes the producers' state that results from the batches below `offset`. The format is in docs/internals/formats/producer-snapshot.md.
 */
export function encodeProducerSnapshot(offset: number, producers: Producers): Uint8Array {
  let batches = 0;
  const { unseenGaps, dropped } = producers;
  let hasNoTransactions = producers.transactions.isEmpty && unseenGaps.length === 0;
  for (const [, state] of producers.entries()) {
    batches += state.batches.length;
    hasNoTransactions &&= state.ended === null;
  }
  const { undecided, aborted } = producers.transactions;
  const transactionBytes = hasNoTransactions
    ? 0
    : producers.size * ENDED_BYTES + TRANSACTION_COUNTS_BYTES + undecided.length * UNDECIDED_BYTES + aborted.length * ABORTED_BYTES;
  const gapBytes = unseenGaps.length === 0 ? 0 : GAP_COUNT_BYTES + unseenGaps.length * GAP_BYTES;
  const producerBytes = producers.size * PRODUCER_BYTES + batches * BATCH_BYTES;
  const droppedBytes = dropped === null ? 0 : DROPPED_BYTES;
  const bytes = new Uint8Array(HEADER_BYTES + producerBytes + transactionBytes + gapBytes + droppedBytes + CRC_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(0, MAGIC);
  view.setUint16(4, hasNoTransactions ? 1 : gapBytes === 0 ? 2 : VERSION);
  setInt64(view, 8, offset);
  view.setUint32(16, producers.size);
  let at = HEADER_BYTES;
  for (const [producerId, state] of producers.entries()) {
    setInt64(view, at, producerId);
    setInt64(view, at + 8, state.lastActiveMs);
    view.setUint16(at + 16, state.epoch);
    view.setUint8(at + 18, state.batches.length);
    at += PRODUCER_BYTES;
    for (const batch of state.batches) {
      view.setInt32(at, batch.baseSequence);
      view.setInt32(at + 4, batch.lastSequence);
      setInt64(view, at + 8, batch.baseOffset);
      setInt64(view, at + 16, batch.appendTimeMs);
      at += BATCH_BYTES;
    }
    if (hasNoTransactions) continue;
    view.setInt32(at, state.ended?.number ?? -1);
    setInt64(view, at + 4, state.ended?.offset ?? -1);
    at += ENDED_BYTES;
  }
  if (!hasNoTransactions) at = writeTransactions(view, at, producers.transactions);
  if (gapBytes > 0) at = writeGaps(view, at, unseenGaps);
  if (dropped !== null) at = setInt64s(view, at, dropped.producerId, dropped.lastActiveMs, dropped.timestamp);
  view.setUint32(at, crc32c(bytes.subarray(0, at)));
  return bytes;
}

/** Checks a snapshot without reading its producers.
 * @returns its offset
 * @throws Error that says what is wrong with the snapshot */
export function verifyProducerSnapshot(bytes: Uint8Array): number {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const end = bytes.length - CRC_BYTES;
  if (end < HEADER_BYTES) throw new Error(`${bytes.length} bytes are too few for a producer snapshot`);
  if (view.getUint32(0) !== MAGIC) throw new Error("it does not begin with OPRS");
  const version = view.getUint16(4);
  if (version < 1 || version > VERSION) throw new Error(`its version is ${version}, but this broker reads only versions 1 to ${VERSION}`);
  if (view.getUint32(end) !== crc32c(bytes.subarray(0, end))) throw new Error("its checksum does not match");
  return getInt64(view, 8);
}

/** Reads a snapshot.
 * @param producers an empty state to fill, which may drop producers as it grows
 * @throws Error as {@link verifyProducerSnapshot}: the caller then uses an older one, or reads the log from its start */
export function decodeProducerSnapshot(bytes: Uint8Array, producers = new Producers()): { offset: number; producers: Producers } {
  const offset = verifyProducerSnapshot(bytes);
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const version = view.getUint16(4);
  const count = view.getUint32(16);
  const endedBytes = version > 1 ? ENDED_BYTES : 0;
  const nextProducerAt = (at: number): number => at + PRODUCER_BYTES + view.getUint8(at + 18) * BATCH_BYTES + endedBytes;
  // The transactions follow the producers, but are read first, because they tell which producers must not be dropped.
  let listsAt = HEADER_BYTES;
  for (let index = 0; index < count; index++) listsAt = nextProducerAt(listsAt);
  if (version > 1) listsAt = readTransactions(view, listsAt, producers.transactions);
  if (version > 2) {
    producers.unseenGaps = readGaps(view, listsAt);
    listsAt += GAP_COUNT_BYTES + producers.unseenGaps.length * GAP_BYTES;
  }
  if (listsAt + DROPPED_BYTES + CRC_BYTES <= bytes.length)
    producers.dropped = {
      producerId: getInt64(view, listsAt),
      lastActiveMs: getInt64(view, listsAt + 8),
      timestamp: getInt64(view, listsAt + 16),
    };
  for (let index = 0, at = HEADER_BYTES; index < count; index++, at = nextProducerAt(at)) {
    const batches = Array.from({ length: view.getUint8(at + 18) }, (_, i) => readBatch(view, at + PRODUCER_BYTES + i * BATCH_BYTES));
    const state = newState(view.getUint16(at + 16), getInt64(view, at + 8), batches);
    const endedAt = nextProducerAt(at) - endedBytes;
    const number = version > 1 ? view.getInt32(endedAt) : -1;
    if (number >= 0) state.ended = { number, offset: getInt64(view, endedAt + 4) };
    producers.restore(getInt64(view, at), state);
  }
  return { offset, producers };
}

/** @returns the position after what was written */
function writeTransactions(view: DataView, from: number, { undecided, aborted }: Transactions): number {
  let at = from;
  view.setUint32(at, undecided.length);
  view.setUint32(at + 4, aborted.length);
  at += TRANSACTION_COUNTS_BYTES;
  for (const { producerId, firstOffset, endOffset } of undecided) at = setInt64s(view, at, producerId, firstOffset, endOffset);
  for (const { producerId, firstOffset, endOffset, stableOffset } of aborted)
    at = setInt64s(view, at, producerId, firstOffset, endOffset, stableOffset);
  return at;
}

/** @returns the position after what was read */
function readTransactions(view: DataView, from: number, transactions: Transactions): number {
  let at = from + TRANSACTION_COUNTS_BYTES;
  // Reads the int64 at `at`, and moves `at` past it.
  const next = (): number => getInt64(view, (at += 8) - 8);
  const undecided = Array.from({ length: view.getUint32(from) }, () => ({ producerId: next(), firstOffset: next(), endOffset: next() }));
  transactions.restoreUndecided(undecided);
  const abortedCount = view.getUint32(from + 4);
  transactions.aborted.reserve(abortedCount);
  for (let index = 0; index < abortedCount; index++)
    transactions.aborted.push({ producerId: next(), firstOffset: next(), endOffset: next(), stableOffset: next() });
  return at;
}

/** @returns the position after what was written */
function writeGaps(view: DataView, start: number, gaps: readonly UnseenGap[]): number {
  view.setUint32(start, gaps.length);
  let at = start + GAP_COUNT_BYTES;
  for (const { from, until, openFrom } of gaps) at = setInt64s(view, at, from, until, openFrom);
  return at;
}

function readGaps(view: DataView, start: number): UnseenGap[] {
  return Array.from({ length: view.getUint32(start) }, (_, index) => {
    const at = start + GAP_COUNT_BYTES + index * GAP_BYTES;
    return { from: getInt64(view, at), until: getInt64(view, at + 8), openFrom: getInt64(view, at + 16) };
  });
}

function setInt64s(view: DataView, from: number, ...values: readonly number[]): number {
  let at = from;
  for (const value of values) {
    setInt64(view, at, value);
    at += 8;
  }
  return at;
}

function readBatch(view: DataView, at: number): ProducedBatch {
  const baseSequence = view.getInt32(at);
  const lastSequence = view.getInt32(at + 4);
  const baseOffset = getInt64(view, at + 8);
  // The last offset is not stored: it is as far from the base offset as the last sequence is from the first. Sequences wrap around at 2^31.
  const lastOffsetDelta = (lastSequence - baseSequence + SEQUENCE_MODULUS) % SEQUENCE_MODULUS;
  return {
    baseSequence,
    lastSequence,
    baseOffset,
    lastOffset: baseOffset + lastOffsetDelta,
    appendTimeMs: getInt64(view, at + 16),
    crc: null,
  };
}

function setInt64(view: DataView, at: number, value: number): void {
  view.setBigInt64(at, BigInt(value));
}

function getInt64(view: DataView, at: number): number {
  return Number(view.getBigInt64(at));
}
