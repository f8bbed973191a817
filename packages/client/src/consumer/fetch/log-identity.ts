import { type BatchHeader, batches } from "@ottla/protocol";

/** A topic is not deleted, created and filled again in less time than this. A fetch that waits at the broker meanwhile fails. */
const UNWATCHED_MS = 250;

/** `replaced`: by a later leader, so the log may also have been truncated by an unclean election. */
export type LogChange = "recreated" | "replaced";

/**
 * Without topic ids, only its records tell a partition from that of a later topic with the same name. So a consumer that has not watched
 * the partition for a moment fetches the last batch again, and compares it.
 */
export class LogIdentity {
  /** The last batch that was fetched since the last seek. */
  batch: BatchHeader | null = null;
  /** The offset of the fetch in flight, if that compares the batch. */
  #comparedAt: number | null = null;
  #watchedUntilMs = Number.NEGATIVE_INFINITY;
  #fetchEndsMs = 0;
  #skipsNext = false;

  get isComparing(): boolean {
    return this.#comparedAt !== null;
  }

  /** @returns the offset to fetch from */
  onFetch(fetchOffset: number, nowMs: number, maxWaitMs: number): number {
    const isDue = fetchOffset > 0 && !this.#skipsNext && nowMs - this.#watchedUntilMs > UNWATCHED_MS;
    this.#comparedAt = isDue ? Math.min(fetchOffset, this.batch?.lastOffset ?? fetchOffset - 1) : null;
    this.#skipsNext = false;
    this.#watchedUntilMs = Number.NEGATIVE_INFINITY;
    this.#fetchEndsMs = nowMs + maxWaitMs;
    return this.#comparedAt ?? fetchOffset;
  }

  /** Called with the records of each successful fetch. */
  onFetched(records: Uint8Array, nowMs: number): LogChange | null {
    if (this.#comparedAt === null) {
      // The response may have waited for a process that was suspended.
      this.#watchedUntilMs = Math.min(nowMs, this.#fetchEndsMs);
      return null;
    }
    const found = firstBatchFrom(records, this.#comparedAt);
    if (found === null) return null;
    const known = this.batch;
    // A batch that begins later proves nothing, because compaction may have removed the known one.
    if (known !== null && found.baseOffset <= known.lastOffset && found.lastOffset >= known.baseOffset && !mayBeSame(known, found))
      return found.leaderEpoch > known.leaderEpoch ? "replaced" : "recreated";
    this.#watchedUntilMs = nowMs;
    return null;
  }

  /** Called when retention has deleted everything before the fetch offset, so that nothing can be compared. */
  onLogStartReached(): void {
    this.batch = null;
    this.#skipsNext = true;
  }
}

function firstBatchFrom(records: Uint8Array, offset: number): BatchHeader | null {
  try {
    for (const { header } of batches(records)) if (header.lastOffset >= offset) return header;
  } catch {
    // A corrupt batch is reported when the records are buffered.
  }
  return null;
}

/** Compaction keeps the offsets of a batch, but changes its checksum, and with fewer records its timestamps. */
function mayBeSame(known: BatchHeader, found: BatchHeader): boolean {
  // A server that stores records in a format of its own may cut its batches differently in each response.
  if (found.baseOffset !== known.baseOffset || found.lastOffset !== known.lastOffset) {
    const overlapsInTime = found.baseTimestamp <= known.maxTimestamp && found.maxTimestamp >= known.baseTimestamp;
    return overlapsInTime && found.producerId === known.producerId && found.leaderEpoch === known.leaderEpoch;
  }
  if (found.recordCount !== known.recordCount) return found.recordCount < known.recordCount;
  return found.producerId === known.producerId && (found.isControl ? known.isControl : found.maxTimestamp === known.maxTimestamp);
}
