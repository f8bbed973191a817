import {
  invariantBroken,
  batchCrcMatches,
  type BatchHeader,
  ProtocolError,
  readBatchHeader,
  setBaseOffset,
  setLeaderEpoch,
} from "@ottla/protocol";
import { isRewritten } from "../compaction/compaction-state.ts";
import { MAX_OFFSETS_OF_SEGMENT, type Segment } from "../segment/segment.ts";
import type { LogCore } from "./core.ts";
import { storeIndexInBackground } from "./indexing.ts";
import { Writer } from "./writer.ts";

/** Adds batches at the end of the log and starts new segments. */
export class Appender {
  readonly writer: Writer;
  readonly #core: LogCore;

  constructor(core: LogCore) {
    this.#core = core;
    this.writer = new Writer(core, (segment) => this.#onSegmentFinished(segment));
  }

  /** Appends a batch on the leader, and writes its base offset and leader epoch into it. The write to disk follows in the background. */
  append(batch: Uint8Array, leaderEpoch: number): { baseOffset: number; lastOffset: number } {
    const core = this.#core;
    this.#checkOpen();
    const header = readBatchHeader(batch);
    if (header.sizeBytes !== batch.length)
      invariantBroken(`the batch header says ${header.sizeBytes} bytes, but the batch has ${batch.length}`);
    if (leaderEpoch !== core.epochs.lastEpoch) {
      core.epochs.begin(leaderEpoch, core.endOffset);
      // The error can be ignored here: callers that wait for the batch get it, because the batch is not durable until its epoch is saved.
      void core.saveState().catch(() => undefined);
    }
    const segment = this.#segmentFor(header);
    const baseOffset = segment.endOffset;
    setBaseOffset(batch, baseOffset);
    setLeaderEpoch(batch, leaderEpoch);
    const cachedCopy = core.resources.cache.add(core.cached, baseOffset, baseOffset + header.lastOffsetDelta + 1, batch);
    return this.#addToSegment(segment, cachedCopy, header, baseOffset);
  }

  /**
   * Appends, on a follower, a batch that was copied from the leader. The batch is not cached: followers are rarely read, and caching would
   * copy it.
   */
  replicate(batch: Uint8Array, header: BatchHeader): void {
    const core = this.#core;
    this.#checkOpen();
    const { baseOffset, leaderEpoch } = header;
    if (baseOffset !== core.endOffset) throw mismatch(core, header, `the next offset must be ${core.endOffset}`);
    if (header.sizeBytes !== batch.length) throw mismatch(core, header, `its actual size is ${batch.length} bytes`);
    if (!batchCrcMatches(batch)) throw mismatch(core, header, "its CRC does not match its bytes");
    if (leaderEpoch !== core.epochs.lastEpoch) {
      const lastBatchEpoch = core.epochs.at(core.endOffset - 1) ?? -1;
      if (leaderEpoch < lastBatchEpoch) throw mismatch(core, header, `the batch before it has epoch ${lastBatchEpoch}`);
      // This replica may have begun an epoch as leader without writing a batch. The current leader does not know that epoch, so remove it.
      // The epoch that is then the last may be that of the new batch, so compare again.
      core.epochs.truncateFromEnd(core.endOffset);
      if (leaderEpoch !== core.epochs.lastEpoch) core.epochs.begin(leaderEpoch, core.endOffset);
      void core.saveState().catch(() => undefined);
    }
    // The cache must hold a log's newest batches without a gap. This batch is not cached, so drop all that were cached while this replica
    // led.
    core.resources.cache.truncateTo(core.cached, 0);
    this.#addToSegment(this.#segmentFor(header), batch, header, baseOffset);
  }

  #checkOpen(): void {
    const core = this.#core;
    if (core.failure !== null) throw core.failure;
    if (core.closed || core.isMovingEndOffset)
      invariantBroken(`append to log ${core.name} while it is ${core.closed ? "closed" : "being truncated or reset"}`);
  }

  #addToSegment(segment: Segment, batch: Uint8Array, header: BatchHeader, baseOffset: number): { baseOffset: number; lastOffset: number } {
    const core = this.#core;
    const lastOffset = baseOffset + header.lastOffsetDelta;
    if (isRewritten(header, batch)) core.compaction = { ...core.compaction, sparseTo: lastOffset + 1 };
    segment.modifiedMs = core.resources.clock.wallMs();
    if (segment.sizeBytes === 0) segment.createdMs = segment.modifiedMs;
    segment.add(batch.length, lastOffset + 1, header.maxTimestamp);
    this.writer.add(segment, batch, lastOffset + 1, header.maxTimestamp);
    // Unless the flush policy is `commit`, the batch may be acknowledged before it is synced. The log saves a flag that says so
    // (`relaxedDurability`), so that the node knows after a crash that acknowledged records may be missing.
    if (core.settings.flush.kind !== "commit") core.relaxedDurability.begin();
    return { baseOffset, lastOffset };
  }

  /** Starts a new active segment. */
  roll(): Segment {
    const { active } = this.#core;
    const next = this.#core.beginSegment();
    // If batches of the old segment still wait to be written, the writer makes this call after the last of them.
    if (active.sizeBytes === active.writtenBytes) this.#onSegmentFinished(active);
    return next;
  }

  #segmentFor(header: BatchHeader): Segment {
    const { active, settings, resources } = this.#core;
    const mustRoll =
      active.sizeBytes > 0 &&
      (active.sizeBytes + header.sizeBytes > settings.segmentBytes ||
        active.endOffset + header.lastOffsetDelta - active.base > MAX_OFFSETS_OF_SEGMENT ||
        resources.clock.wallMs() - active.createdMs > settings.segmentMs);
    return mustRoll ? this.roll() : active;
  }

  /**
   * Called when a segment is no longer active and is completely written. Syncs it under every flush policy, so that recovery need not scan
   * it.
   */
  #onSegmentFinished(segment: Segment): void {
    storeIndexInBackground(this.#core, segment);
    this.writer.syncer.requestSync(segment.endOffset);
  }
}

function mismatch(core: LogCore, header: BatchHeader, why: string): ProtocolError {
  return new ProtocolError(
    "CORRUPT_MESSAGE",
    `Cannot append the batch at offset ${header.baseOffset} (epoch ${header.leaderEpoch}, ${header.sizeBytes} bytes) to log ${core.name}: ${why}`,
  );
}
