import { lowerBound } from "@ottla/host";
import { batchCrcMatches, type BatchHeader, readBatchHeader, readEndMarker, tryReadBatchHeader } from "@ottla/protocol";
import { type KeyedRecord, keyedRecords } from "./keyed-records.ts";

/** A batch that was written to a disk. */
export interface WrittenBatch {
  readonly path: string;
  readonly position: number;
  readonly sizeBytes: number;
  readonly baseOffset: number;
  readonly lastOffset: number;
  readonly leaderEpoch: number;
  readonly crc: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly baseSequence: number;
  readonly lastSequence: number;
  /**
   * `part`: its records belong to a transaction. `commit`, `abort`: it is the marker that ends one. Null for a batch outside of
   * transactions.
   */
  readonly transaction: "part" | "commit" | "abort" | null;
  /** The records, for checking compaction. Empty for a control batch, a compressed batch, or a batch in which a record has no key. */
  readonly records: readonly KeyedRecord[];
  /** Whether it was synced, in its segment or as a copy in the write journal. */
  durable: boolean;
  /** Whether it is durable only through that copy. */
  isOnlyInJournal?: boolean;
  /** Whether it has survived a power failure although it was not synced. */
  readonly survivedUnsynced?: boolean;
}

function isSyncedInSegment({ durable, isOnlyInJournal }: WrittenBatch): boolean {
  return durable && isOnlyInJournal !== true;
}

/** The index of the first batch that ends at or after the offset; the number of batches if there is none. */
export function batchIndexOf(batches: readonly { readonly lastOffset: number }[], offset: number): number {
  return lowerBound(batches.length, (at) => (batches[at]?.lastOffset ?? 0) < offset);
}

/** The batches in the files of one replica, as observed at its disk, and which of them were synced. */
export class ReplicaLog {
  /** Sorted by offset, without gaps. */
  readonly batches: WrittenBatch[] = [];
  /** How many leading batches are known to be durable. A lower bound, which `durableOffset` advances. */
  #durableCount = 0;

  get firstOffset(): number {
    return this.batches[0]?.baseOffset ?? 0;
  }

  get endOffset(): number {
    const last = this.batches.at(-1);
    return last === undefined ? 0 : last.lastOffset + 1;
  }

  /** Everything below this offset was synced. */
  get durableOffset(): number {
    const { batches } = this;
    while (this.#durableCount < batches.length && batches[this.#durableCount]?.durable === true) this.#durableCount += 1;
    const last = batches[this.#durableCount - 1];
    return last === undefined ? this.firstOffset : last.lastOffset + 1;
  }

  /** See {@link batchIndexOf}. */
  indexOf(offset: number): number {
    return batchIndexOf(this.batches, offset);
  }

  /** Applies a write to a segment.
   * @returns the new batches, and those that they have replaced */
  write(path: string, position: number, parts: readonly Uint8Array[]): { added: WrittenBatch[]; replaced: WrittenBatch[] } {
    const added = batchesOfWrite(path, position, parts);
    // A broker's recovery writes existing batches again, so that the next sync includes them. Skip those, so that they do not count as
    // added.
    while (added[0] !== undefined && this.#has(added[0])) added.shift();
    const first = added[0];
    const replaced = first === undefined ? [] : this.#removeFrom(this.indexOf(first.baseOffset));
    this.batches.push(...added);
    return { added, replaced };
  }

  /** Applies the truncation of a segment.
   * @returns the batches that were removed */
  truncate(path: string, size: number): WrittenBatch[] {
    const at = this.batches.findIndex((batch) => batch.path === path && batch.position >= size);
    if (at < 0) return [];
    this.#durableCount = Math.min(this.#durableCount, at);
    let count = 0;
    while (this.batches[at + count]?.path === path) count += 1;
    return this.batches.splice(at, count);
  }

  /** Called when the journal was emptied before the segment of this batch was synced. */
  onJournalCopyLost(batch: WrittenBatch): void {
    batch.durable = batch.isOnlyInJournal = false;
    this.#durableCount = Math.min(this.#durableCount, this.indexOf(batch.baseOffset));
  }

  /** A different batch whose bytes a write of this one would overwrite. */
  overwrittenBy(batch: WrittenBatch): WrittenBatch | undefined {
    if (this.#has(batch)) return undefined;
    return this.batches.find(
      ({ path, position, sizeBytes }) =>
        path === batch.path && position < batch.position + batch.sizeBytes && batch.position < position + sizeBytes,
    );
  }

  /** A copy for a snapshot of the disk, in which all batches are durable. */
  copy(): ReplicaLog {
    const copy = new ReplicaLog();
    for (const batch of this.batches) copy.batches.push({ ...batch, durable: true, isOnlyInJournal: false });
    return copy;
  }

  /**
   * Replaces the batches in the offset range of a compacted segment with the batches of that segment. Damaged batches are missing from
   * `compacted` (see {@link validBatches}), which leaves gaps in its offsets. The former batches in those gaps are kept.
   */
  replace(compacted: readonly WrittenBatch[]): void {
    const [first, last] = [compacted[0], compacted.at(-1)];
    if (first === undefined || last === undefined) return;
    const from = this.indexOf(first.baseOffset);
    const until = this.indexOf(last.lastOffset) + 1;
    const kept = this.batches
      .slice(from, until)
      .filter(
        (former) => !compacted.some(({ baseOffset, lastOffset }) => baseOffset <= former.lastOffset && former.baseOffset <= lastOffset),
      );
    this.batches.splice(from, until - from, ...[...compacted, ...kept].sort((a, b) => a.baseOffset - b.baseOffset));
    this.#durableCount = Math.min(this.#durableCount, from);
  }

  #removeFrom(index: number): WrittenBatch[] {
    this.#durableCount = Math.min(this.#durableCount, index);
    return this.batches.splice(index);
  }

  /**
   * Adds the batches of a segment that was found on a disk after a restart, up to the first invalid one. A batch is valid in two cases:
   * - It was synced in its segment before the restart, and the file still holds its full length. A wrong checksum is ignored: the simulator has flipped
   *   those bits.
   * - Its checksum is right, and it is the first batch of the log or begins at `endOffset`.
   * @param former the log before the restart
   * @param durable whether batches of the second case are durable
   */
  loadSegment(path: string, bytes: Uint8Array, former: ReplicaLog | undefined, durable: boolean): void {
    for (let at = 0; at < bytes.byteLength;) {
      const durableBefore = former?.batches.find(
        (batch) => batch.position === at && batch.path === path && isSyncedInSegment(batch) && !isReplaced(batch, bytes),
      );
      const header = durableBefore === undefined ? validHeader(bytes, at) : null;
      const survivedUnsynced = durable && former !== undefined && header !== null && header.baseOffset >= former.durableOffset;
      if (durableBefore !== undefined && at + durableBefore.sizeBytes <= bytes.byteLength) this.batches.push(durableBefore);
      else if (header !== null && (this.batches.length === 0 || header.baseOffset === this.endOffset))
        this.batches.push({ ...toWrittenBatch(path, at, header, bytes, at), durable, survivedUnsynced });
      else return;
      at += this.batches.at(-1)?.sizeBytes ?? 0;
    }
  }

  /** The batches of a file that the next sync will make durable. */
  unsyncedBatches(path: string): WrittenBatch[] {
    const found: WrittenBatch[] = [];
    // Searches from the end: skips the batches of later segments, then collects those of this file back to its last synced one.
    for (let at = this.batches.length - 1; at >= 0; at -= 1) {
      const batch = this.batches[at];
      if (batch === undefined || batch.path !== path) {
        if (found.length > 0) break;
        continue;
      }
      if (isSyncedInSegment(batch)) break;
      found.push(batch);
    }
    return found;
  }

  #has({ path, position, baseOffset, leaderEpoch, crc }: WrittenBatch): boolean {
    const held = this.batches[this.indexOf(baseOffset)];
    if (held?.path !== path || held.position !== position || held.baseOffset !== baseOffset) return false;
    return held.leaderEpoch === leaderEpoch && held.crc === crc;
  }
}

export function batchesOfWrite(path: string, position: number, parts: readonly Uint8Array[]): WrittenBatch[] {
  const batches: WrittenBatch[] = [];
  let at = position;
  for (const part of parts)
    for (let from = 0; from < part.byteLength;) {
      const header = readBatchHeader(part, from);
      batches.push(toWrittenBatch(path, at, header, part, from));
      from += header.sizeBytes;
      at += header.sizeBytes;
    }
  return batches;
}

/** The batches with a valid checksum in a compacted segment that was synced. */
export function validBatches(path: string, bytes: Uint8Array): WrittenBatch[] {
  const found: WrittenBatch[] = [];
  for (let at = 0; at < bytes.byteLength;) {
    const header = validHeader(bytes, at);
    if (header !== null) found.push({ ...toWrittenBatch(path, at, header, bytes, at), durable: true });
    // After a damaged batch, the next valid one is searched for byte by byte.
    at += header?.sizeBytes ?? 1;
  }
  return found;
}

/**
 * Whether the file has a different valid batch at the position of the given one. That happens when a compacted segment has replaced the
 * file, and a power failure then brings the old file back.
 */
function isReplaced({ position, crc }: WrittenBatch, bytes: Uint8Array): boolean {
  const header = validHeader(bytes, position);
  return header !== null && header.crc !== crc;
}

/**
 * Null if the checksum is wrong or the header cannot be read. The checksum does not cover the base offset and the leader epoch, so a
 * flipped bit there is noticed only if it puts the field out of range.
 */
function validHeader(bytes: Uint8Array, at: number): BatchHeader | null {
  return batchCrcMatches(bytes, at) ? tryReadBatchHeader(bytes.subarray(at)) : null;
}

/** @param from where the batch begins in `bytes` */
function toWrittenBatch(path: string, position: number, header: BatchHeader, bytes: Uint8Array, from: number): WrittenBatch {
  const { sizeBytes, baseOffset, lastOffset, leaderEpoch, crc, producerId, producerEpoch, baseSequence, lastSequence } = header;
  return {
    path,
    position,
    sizeBytes,
    baseOffset,
    lastOffset,
    leaderEpoch,
    crc,
    producerId,
    producerEpoch,
    baseSequence,
    lastSequence,
    transaction: transactionOf(header, bytes, from),
    records: keyedRecords(bytes, from, header),
    durable: false,
  };
}

function transactionOf(header: BatchHeader, bytes: Uint8Array, from: number): WrittenBatch["transaction"] {
  if (!header.isTransactional) return null;
  if (!header.isControl) return "part";
  return readEndMarker(header, bytes.subarray(from, from + header.sizeBytes))?.committed === true ? "commit" : "abort";
}
