import { getOrCreate } from "@ottla/host";
import { type pb, uuidFromBytes } from "@ottla/protocol";
import { Violation } from "./violation.ts";

/** The id of the simulated share group. */
export const SHARE_GROUP = "sharers";
/** The number of offsets that one `shareBlock` metadata record covers, as specified in docs/internals/formats/controller-log.md. */
const OFFSETS_PER_BLOCK = 1024;

interface Progress {
  /** Every record below this offset is finished, except those in `unfinished`. */
  end: number;
  /**
   * The value of `end` before the latest `shareProgress` record. The `shareBlock` records that follow it in the same log entry are checked
   * against this.
   */
  formerEnd: number;
  readonly unfinished: Set<number>;
}

/**
 * Checks the simulated share group: a finished record stays finished (J1 of docs/internals/invariants.md), an acknowledgement is confirmed
 * only after the controllers have committed it (J2), no record is finished without being processed or dead-lettered (J3, J10, J11), and
 * the records of a key keep their order (J7). A record is finished when the group will not deliver it again.
 */
export class ShareGroupChecks {
  /** The progress that the controllers have committed, by log, which is `topicId-partition`. */
  readonly #progress = new Map<string, Progress>();
  /** By log, the offsets that a member has processed. */
  readonly #processed = new Map<string, Set<number>>();
  /** The records that a member has failed, as `log@offset`. */
  readonly #failed = new Set<string>();
  /** By log and key, the offsets that members have begun to process, until they are known to be finished. */
  readonly #begun = new Map<string, Set<number>>();

  /** Applies a metadata record that the controllers have committed. */
  replay({ record }: pb.MetadataRecord): void {
    if (record.case !== "shareProgress" && record.case !== "shareBlock" && record.case !== "removeShareProgress") return;
    const { group, topicId, partition } = record.value;
    if (group !== SHARE_GROUP) return;
    const log = `${uuidFromBytes(topicId)}-${partition}`;
    if (record.case === "removeShareProgress") return void this.#progress.delete(log);
    const known = getOrCreate(this.#progress, log, () => ({ end: 0, formerEnd: 0, unfinished: new Set<number>() }));
    if (record.case === "shareBlock") return this.#changeBlock(log, known, record.value);
    if (record.value.end < known.end)
      throw new Violation("J1", `the share group's progress in ${log} went back from ${known.end} to ${record.value.end}`);
    known.formerEnd = known.end;
    known.end = record.value.end;
  }

  /** Called when a broker has confirmed a member's acknowledgement of a record. */
  onAckConfirmed(log: string, offset: number): void {
    if (!this.#isFinished(log, offset))
      throw new Violation(
        "J2",
        `the acknowledgement of ${log}@${offset} was confirmed to a worker, but the controllers have not committed it`,
      );
  }

  /**
   * Called when a member begins to process a record, if the group keeps the order of keys. The controllers must have committed that the
   * earlier records of that key are finished. Otherwise the partition's next leader would redeliver them after this one.
   * @param startOffset records before this offset need not be finished: some replica has removed them, so a leader may never have seen them
   */
  begunInOrder(log: string, offset: number, key: string, startOffset: number): void {
    const begun = this.#begun.get(`${log} ${key}`) ?? new Set();
    this.#begun.set(`${log} ${key}`, begun);
    for (const other of begun) {
      if (other < startOffset || this.#isFinished(log, other)) begun.delete(other);
      else if (other < offset)
        throw new Violation(
          "J7",
          `a worker has begun ${log}@${offset}, but the controllers have not committed that offset ${other}, which has the same key, is finished`,
        );
    }
    begun.add(offset);
  }

  /** Called when a member has processed a record, and for each record that the dead-letter topic has at the end. */
  onProcessed(log: string, offset: number): void {
    const done = getOrCreate(this.#processed, log, () => new Set());
    done.add(offset);
  }

  onFailed(log: string, offset: number): void {
    this.#failed.add(`${log}@${offset}`);
  }

  hasFailed(log: string, offset: number): boolean {
    return this.#failed.has(`${log}@${offset}`);
  }

  hasProgress(log: string): boolean {
    return this.#progress.has(log);
  }

  /** The group's start offset: every record before it is finished. */
  firstUnfinished(log: string): number {
    const { end = 0, unfinished = new Set<number>() } = this.#progress.get(log) ?? {};
    let first = end;
    for (const each of unfinished) first = Math.min(first, each);
    return first;
  }

  /** The first of these records that is finished although no member has processed it; null if there is none (J3). */
  firstFinishedUnprocessed(log: string, offsets: Iterable<number>): number | null {
    for (const offset of offsets) if (this.#isFinished(log, offset) && !this.#processed.get(log)?.has(offset)) return offset;
    return null;
  }

  #isFinished(log: string, offset: number): boolean {
    const progress = this.#progress.get(log);
    return progress !== undefined && offset < progress.end && !progress.unfinished.has(offset);
  }

  /** Replaces the unfinished offsets of one block. The `shareBlock` record lists them as runs, whose `starts` are relative to the block. */
  #changeBlock(log: string, { formerEnd, unfinished }: Progress, { block, starts, lengths }: pb.ShareBlockRecord): void {
    const first = block * OFFSETS_PER_BLOCK;
    const listed = new Set<number>();
    for (const [at, start] of starts.entries())
      for (let offset = first + start; offset < first + start + (lengths[at] ?? 0); offset++) listed.add(offset);
    // An offset below `formerEnd` that was not in `unfinished` was finished already, so the block must not list it again.
    for (const offset of listed)
      if (offset < formerEnd && !unfinished.has(offset))
        throw new Violation("J1", `${log}@${offset} was finished, but is marked for delivery again`);
    for (const offset of unfinished)
      if (offset >= first && offset < first + OFFSETS_PER_BLOCK && !listed.has(offset)) unfinished.delete(offset);
    for (const offset of listed) unfinished.add(offset);
  }
}
