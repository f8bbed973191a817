import { assert, batches, ProtocolError, type Uuid } from "@ottla/protocol";
import type { Leader } from "../../partition/leader/leader.ts";
import type { Partition } from "../../partition/partition.ts";
import { DownloadPendingError } from "../../partition/reading/download-errors.ts";
import { type BatchHost, walkRecords, withOpenedBatch } from "../../partition/reading/walk-batch.ts";

const READ_BYTES = 1 << 20;

export interface SearchComponents extends BatchHost {
  partition(topicId: Uuid, index: number): Partition | undefined;
}

/** How far a log has been searched. No job before `offset` needs to be kept. */
interface Search {
  offset: number;
  /** When the job is due at which the search has stopped; 0 if it has not found one. */
  dueMs: number;
}

/**
 * Finds the delayed jobs among the expired records of a partition that has no share group yet. The default retention counts their age from
 * the time at which they are due. Only the records have that time, so the leader reads the expired records once. It skips those that it
 * has appended itself, unless one of them was delayed.
 */
export class DelayedJobs {
  readonly #components: SearchComponents;
  readonly #signal: AbortSignal;
  readonly #searches = new WeakMap<Leader, Search>();

  constructor(components: SearchComponents, signal: AbortSignal) {
    this.#components = components;
    this.#signal = signal;
  }

  /** @returns the offset of the first batch below `expiredTo` with a job that has not expired, or Infinity
   * @throws ProtocolError if records cannot be read now */
  async firstKept(leader: Leader, expiredTo: number): Promise<number> {
    const { topicId, index, settings } = leader.replica;
    const expiredUntilMs = Math.max(0, this.#components.clock.wallMs() - settings.retentionMs);
    const until = leader.mayHaveTakenDelayedJobs ? expiredTo : Math.min(expiredTo, leader.startOffset);
    const search = this.#searches.getOrInsert(leader, { offset: 0, dueMs: 0 });
    for (;;) {
      this.#signal.throwIfAborted();
      const partition = this.#components.partition(topicId, index);
      if (partition?.leader !== leader) return 0;
      if (search.offset < partition.startOffset) Object.assign(search, { offset: partition.startOffset, dueMs: 0 });
      if (search.offset >= until) return Infinity;
      if (search.dueMs > expiredUntilMs) return search.offset;
      Object.assign(search, await this.#searchFrom(partition, search.offset, until, expiredUntilMs));
    }
  }

  /** Searches one read for a job that is due after `afterMs`. Damaged records are passed over, or they would stop retention for good. */
  async #searchFrom(partition: Partition, from: number, until: number, afterMs: number): Promise<Search> {
    try {
      const { parts, nextOffset } = await partition.read(from, until, READ_BYTES);
      for (const { header, bytes } of parts.flatMap((part) => [...batches(part)])) {
        const dueMs = header.isControl ? 0 : await this.#firstDue(bytes, afterMs);
        if (dueMs > 0) return { offset: Math.max(from, header.baseOffset), dueMs };
      }
      assert(nextOffset > from, `a read of ${partition.topicName}-${partition.index} from ${from} to ${until} made no progress`);
      return { offset: nextOffset, dueMs: 0 };
    } catch (error) {
      const damaged = error instanceof ProtocolError ? error.details?.damagedOffsets : undefined;
      if (damaged !== undefined) return { offset: Math.max(from + 1, damaged.untilOffset), dueMs: 0 };
      if (!(error instanceof DownloadPendingError)) throw error;
      await error.ended;
      return { offset: from, dueMs: 0 };
    }
  }

  /** @returns 0 if no job of the batch is due after `afterMs`, or if this broker cannot open it, as a share group could not either */
  #firstDue(batch: Uint8Array, afterMs: number): Promise<number> {
    const { clock } = this.#components;
    return withOpenedBatch(this.#components, batch, async (cursor) =>
      (await walkRecords(clock, cursor, () => cursor.deliverAtMs > afterMs)) ? cursor.deliverAtMs : 0,
    ).catch((error: unknown) => {
      if (error instanceof ProtocolError) return 0;
      throw error;
    });
  }
}
