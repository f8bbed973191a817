import { OFFSETS_PER_SHARE_BLOCK, type pb, RECLAIMED_LOCK_ID, type ShareRun } from "@ottla/protocol";
import { Backlog } from "./backlog.ts";
import { fetchLimit } from "./fetch-limit.ts";
import { type DeadReason, initialState, type Job, type JobRules, type JobState } from "./job.ts";
import { Jobs } from "./jobs.ts";
import { type Moment, mustBeStored, restoredState, storedRuns } from "./stored-runs.ts";
import { UnreportedChanges } from "./unreported-changes.ts";

/** What a leader needs to restore the unfinished jobs that the controllers have stored. */
export interface Restoring {
  readonly runs: readonly ShareRun[];
  readonly now: Moment;
  /** Returns the hash of a record's key; null if its order does not matter. */
  readonly keyOf: (offset: number) => number | null;
}

/** A record as it is found in the log. */
export interface FoundRecord extends Pick<Job, "offset" | "key"> {
  readonly notBeforeMs: number;
}

export interface DeliveryLimits extends JobRules {
  /** Limit on the jobs that are locked at a time, by all members together. */
  readonly maxLocks: number;
}

/** A record that a member has acquired, with the counts of its {@link JobState}. */
export interface AcquiredRecord {
  readonly offset: number;
  readonly deliveries: number;
  readonly crashes?: number | undefined;
}

/** A record whose job awaits its dead letter. */
export interface DeadRecord extends AcquiredRecord {
  readonly reason: DeadReason;
}

/**
 * How far a share group has come in one partition. It uses no disk, network or clock. Every record below {@link firstUnseenOffset} is
 * finished unless it is in {@link jobs} or in the backlog. The controllers store this state durably. Changes are "reported" to them in
 * blocks, which are fixed ranges of offsets.
 */
export class Deliveries {
  readonly jobs = new Jobs((job, before) => this.#onChanged(job, before));
  readonly unreported: UnreportedChanges;
  readonly #backlog = new Backlog();
  /**
   * Jobs that are done, and block their keys until the controllers have committed that. Without this wait, the next leader could redeliver
   * such a job after a later one with the same key.
   */
  readonly #blocking = { unreported: new Array<Job>(), reported: new Array<Job>() };
  #next: number;
  /** The id of the locks of the last {@link acquire}. The owner sets a random start value, so that the ids differ from earlier leaders'. */
  lastLockId = RECLAIMED_LOCK_ID;
  /** How many jobs have become dead, whether they were then dead-lettered or dropped. */
  givenUpCount = 0;
  redeliveryCount = 0;
  /** How many jobs were removed from the log before they were done. Where the group had not scanned the log yet, each offset counts. */
  removedCount = 0;
  /** The dead jobs that got no dead letter; null if there are none. */
  dropped: { readonly firstOffset: number; count: number } | null = null;

  /** @param end every record before it is finished, except those that are restored */
  constructor(end: number, restoring?: Restoring, blockSize = OFFSETS_PER_SHARE_BLOCK) {
    this.#next = end;
    this.unreported = new UnreportedChanges(end, blockSize);
    if (restoring) this.#restore(restoring);
  }

  get firstUnseenOffset(): number {
    return this.#next;
  }

  /** The offset of the first record that is not finished. */
  get start(): number {
    let start = Math.min(this.#next, this.#backlog.start);
    for (const offset of this.jobs.byOffset.keys()) if (offset < start) start = offset;
    return start;
  }

  isFinished(offset: number): boolean {
    return offset < this.#next && !this.jobs.byOffset.has(offset) && this.#backlog.runsIn(offset, offset + 1).length === 0;
  }

  /** Adds the next records of the log. The offsets between them, such as those of control batches and aborted records, count as finished.
   * @param until the offset after the last one that was scanned */
  addScanned(records: Iterable<FoundRecord>, until: number): void {
    // While these records were being read, `finishRemovedBelow` may have moved `#next` past some or all of them. Those are skipped.
    if (until <= this.#next) return;
    for (const { offset, key, notBeforeMs } of records)
      if (offset >= this.#next) this.jobs.add({ offset, key, state: initialState(0, notBeforeMs) });
    this.#next = until;
    // The progress that the controllers store advances only to offsets that are reported. If the last offset was skipped, such as a
    // transaction marker, no member will acknowledge it. So report it here, or it would count as lag.
    if (!this.jobs.byOffset.has(until - 1)) this.unreported.add(until - 1);
  }

  /** Adds the unseen offsets below `until` to the {@link Backlog}, if it has room for them. */
  addToBacklog(until: number): void {
    if (until <= this.#next || !this.#backlog.hasRoomFor(until - this.#next)) return;
    this.#backlog.add(this.#next, until);
    this.#next = until;
  }

  /** Whether {@link takeFromBacklog} would make jobs available. */
  get hasDueBacklog(): boolean {
    return this.#backlog.hasDue(this.jobs.byOffset);
  }

  takeFromBacklog(): void {
    for (const offset of this.#backlog.takeDue(this.jobs.byOffset)) this.jobs.add({ offset, key: null, state: initialState(0, 0) });
  }

  /** Call this when retention or an administrator has moved the start of the log. */
  finishRemovedBelow(start: number): void {
    for (const job of this.jobs.byOffset.values()) if (job.offset < start) this.jobs.apply(job, { kind: "removed" });
    for (const { offset, length } of this.#backlog.runsIn(0, start)) this.unreported.add(offset, length);
    this.removedCount += this.#backlog.removeBelow(start);
    if (start <= this.#next) return;
    // The log now starts beyond all that the group has seen, so skip to its start. The controllers would then count every earlier record as
    // finished, so report those that are still unfinished.
    this.removedCount += start - this.#next;
    this.#next = start;
    this.unreported.skipTo(start);
    for (const offset of this.jobs.byOffset.keys()) this.unreported.add(offset);
  }

  /** Locks available jobs for a member, starting with those that have been available longest.
   * @param fetchedBefore how many records of other partitions the same fetch has acquired
   * @returns their records, in ascending order of offsets */
  acquire(member: string, max: number, untilMs: number, limits: DeliveryLimits, fetchedBefore = 0, fetchId = 0): AcquiredRecord[] {
    const { available, locked } = this.jobs;
    const usualCount = Math.min(max, limits.maxLocks - locked.size, available.size);
    const event = { kind: "acquired", lock: { member, id: ++this.lastLockId, fetchId, untilMs } } as const;
    const taken: AcquiredRecord[] = [];
    let count = usualCount;
    for (const job of available) {
      const { offset, state } = job;
      if (state.kind !== "available") continue;
      const deliveries = state.deliveries + 1;
      count = Math.min(count, fetchLimit(deliveries, limits.deliveryLimit, usualCount) - fetchedBefore);
      if (taken.length >= count) break;
      this.jobs.apply(job, event);
      if (deliveries > 1) this.redeliveryCount++;
      taken.push({ offset, deliveries, crashes: state.crashes });
    }
    return taken.sort((one, other) => one.offset - other.offset);
  }

  /**
   * Gives a member back the locks that it got from an earlier leader. The limit of locked jobs does not apply, because newer jobs may have
   * used it up before the member reached this leader.
   * @returns the claims whose lock the member holds now
   */
  reclaim<Claim extends AcquiredRecord>(
    member: string,
    claims: readonly Claim[],
    untilMs: number,
    rules: JobRules,
    mayDisplace: boolean,
  ): Claim[] {
    const lock = { member, id: RECLAIMED_LOCK_ID, fetchId: 0, untilMs };
    return claims.filter(({ offset, deliveries }) => {
      const job = this.jobs.byOffset.get(offset);
      return job !== undefined && this.jobs.apply(job, { kind: "reclaimed", lock, deliveries, mayDisplace, rules });
    });
  }

  /**
   * The first offset in the range whose lock the member does not hold; null if it holds all of them.
   * @param named the lock id and the delivery count that the member has named, if any. A lock counts as held only if it matches them.
   */
  firstNotHeld(
    member: string,
    first: number,
    last: number,
    named: Partial<Pick<pb.ShareOutcome, "deliveries" | "lockId">> = {},
  ): number | null {
    for (let offset = first; offset <= last; offset++) {
      const state = this.jobs.byOffset.get(offset)?.state;
      if (state?.kind !== "locked" || state.lock.member !== member) return offset;
      const { deliveries = state.deliveries, lockId = state.lock.id } = named;
      if (deliveries !== state.deliveries || lockId !== state.lock.id) return offset;
    }
    return null;
  }

  /** Up to `max` records that await their dead letter, in ascending order of offsets. */
  deadRecords(max: number): DeadRecord[] {
    const dead: DeadRecord[] = [];
    for (const { offset, state } of this.jobs.dead) {
      if (dead.length >= max) break;
      if (state.kind === "awaiting dead letter") dead.push({ offset, deliveries: state.deliveries, reason: state.reason });
    }
    return dead.sort((one, other) => one.offset - other.offset);
  }

  /**
   * Returns the next report for the controllers, and counts its changes as reported. `blocks` has the unfinished records of each block that
   * has changed, by block number. Every record below `end` counts as finished unless its block lists it.
   * @returns null if nothing has changed
   */
  takeChanges(): { readonly end: number; readonly blocks: ReadonlyMap<number, ShareRun[]> } | null {
    const changes = this.unreported.take((from, until) => [
      ...this.#backlog.runsIn(from, until),
      ...[...this.jobs.byOffset.keys()].filter((offset) => offset >= from && offset < until).map((offset) => ({ offset, length: 1 })),
    ]);
    if (changes === null) return null;
    for (const job of this.#blocking.unreported.splice(0)) this.#blocking.reported.push(job);
    const { end } = changes;
    const { blockSize } = this.unreported;
    const runsIn = (block: number): ShareRun[] => this.#runsIn(block * blockSize, Math.min((block + 1) * blockSize, end));
    return { end, blocks: new Map(Array.from(changes.blocks, (block) => [block, runsIn(block)])) };
  }

  /** Whether jobs that are done still block their keys. */
  get hasBlockedKeys(): boolean {
    return this.#blocking.unreported.length + this.#blocking.reported.length > 0;
  }

  /**
   * Call this when the controllers have committed the last result of {@link takeChanges}. That commit covers earlier results too, because
   * the blocks of a failed write are reported again.
   * @returns whether a job has become available
   */
  onChangesCommitted(): boolean {
    const before = this.jobs.available.size;
    for (const job of this.#blocking.reported.splice(0)) this.jobs.freeKeyOf(job);
    return this.jobs.available.size > before;
  }

  #onChanged(job: Job, before: JobState): void {
    const { offset, key, state } = job;
    if (mustBeStored(before, state)) this.unreported.add(offset);
    const how = state.kind === "done" ? state.how : null;
    if (how !== null && key !== null) this.#blocking.unreported.push(job);
    if (how === "removed") this.removedCount++;
    if (how === "dropped") (this.dropped ??= { firstOffset: offset, count: 0 }).count++;
    if (before.kind === "locked" && (state.kind === "awaiting dead letter" || how === "dropped" || how === "dead-lettered"))
      this.givenUpCount++;
  }

  #runsIn(from: number, until: number): ShareRun[] {
    const backlog = this.#backlog.runsIn(from, until);
    if (backlog[0]?.length === until - from) return backlog;
    return [...storedRuns(this.jobs.byOffset, from, until), ...backlog].sort((one, other) => one.offset - other.offset);
  }

  #restore({ runs, now, keyOf }: Restoring): void {
    for (const run of runs.toSorted((one, other) => one.offset - other.offset)) {
      const until = run.offset + run.length;
      const state = restoredState(run, now);
      if (run.state === "backlog") this.#backlog.add(run.offset, until);
      else for (let offset = run.offset; offset < until; offset++) this.jobs.add({ offset, key: keyOf(offset), state });
    }
  }
}
