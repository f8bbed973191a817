import { type pb, RECLAIMED_LOCK_ID, RECLAIMING_MEMBER_PREFIX } from "@ottla/protocol";
import { Backlog, isBacklogRun } from "./backlog.ts";
import { fetchLimit } from "./fetch-limit.ts";
import { KeyOrder } from "./key-order.ts";
import { Schedule } from "./schedule.ts";
import { type DeadReason, decodeDeliveries, encodeDeliveries, MAX_DELIVERIES, type UnfinishedRun } from "./unfinished-run.ts";
import { UnreportedChanges } from "./unreported-changes.ts";

/** A record that a share group has read from the log and may still have to deliver, or to write to the dead-letter topic. */
interface Unfinished {
  readonly offset: number;
  /** A hash of the key; null for records whose order does not matter. */
  readonly key: number | null;
  /** The delivery count. */
  deliveries: number;
  /** The member that holds its lock; null if none does. */
  member: string | null;
  /**
   * Identifies the current lock. The delivery count cannot do that: if a member releases the record before it has begun to process it, that
   * delivery is not counted, and the next lock has the same count.
   */
  lockId: number;
  /** The id that the member has given to the fetch that took the current lock; 0 if there is none. */
  fetchId: number;
  /** How many deliveries in a row to workers of `@ottla/client` have ended without an acknowledgement. It is not stored. */
  crashes: number;
  /** When the lock expires, on the monotonic clock. */
  lockedUntilMs: number;
  /** The earliest time of delivery that its producer has set, on the wall clock; 0 if there is none or it has passed. */
  notBeforeMs: number;
  /** The pause before its redelivery, as the controllers store it; null if it is not paused. */
  pause: Pick<UnfinishedRun, "pausedUntilMs" | "pauseMs"> | null;
}

/** A moment on both clocks of this broker. */
export interface Moment {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

/** A pause before a record is redelivered. */
export interface Pause {
  readonly from: Moment;
  readonly pauseMs: number;
}

/** What a leader needs to restore the unfinished records that the controllers have stored. */
export interface Restoring {
  readonly runs: Iterable<UnfinishedRun>;
  readonly now: Moment;
  /** Returns the hash of a record's key; null if its order does not matter. */
  readonly keyOf: (offset: number) => number | null;
}

/** The stored end of a pause is rounded up to a multiple of this, so that records that failed together are stored as one run. */
const STORED_PAUSE_RESOLUTION_MS = 1_000;

/** A record as it is found in the log. */
export interface FoundRecord {
  readonly offset: number;
  readonly key: number | null;
  readonly notBeforeMs: number;
}

export interface DeliveryLimits {
  /** Limit on the records that are locked at a time, by all members together. */
  readonly taken: number;
  /** Limit on the delivery count of a record. See {@link appliesLimitItself} for the exception. */
  readonly deliveries: number;
  /** If true, a dead record stays unfinished until it is in the dead-letter topic. If false, it is finished immediately. */
  readonly hasDeadLetterTopic: boolean;
}

/** A record that a member has acquired, with its delivery count. */
export interface AcquiredRecord {
  readonly offset: number;
  readonly deliveries: number;
  /** See `Unfinished.crashes`; undefined for none. */
  readonly crashes?: number | undefined;
}

export interface DroppedRecords {
  readonly firstOffset: number;
  count: number;
}

/**
 * A dead record that is not yet in the dead-letter topic. A record is *dead* once a member has rejected it, it has reached the delivery
 * limit, or its batch has proved corrupt. A dead record is not delivered again. The group dead-letters it, or drops it if the group has no
 * dead-letter topic.
 */
export interface DeadRecord extends AcquiredRecord {
  readonly isRejected: boolean;
}

/**
 * The delivery state of one partition's records for a share group (KIP-932). It uses no disk, network or clock. A record is finished when
 * nothing remains to be done with it: no delivery, and no write to the dead-letter topic. Every record below {@link firstUnseenOffset} is
 * finished unless it is in `#unfinished` or `#backlog`. The controllers store this state durably. Changes are "reported" to them in blocks,
 * which are fixed ranges of offsets.
 */
export class Deliveries {
  readonly #unfinished = new Map<number, Unfinished>();
  readonly #backlog = new Backlog();
  /** Records that are available for delivery, in the order in which they became available. */
  #available = new Set<Unfinished>();
  /** Records that are withheld from members, because they cannot be read at present, or a member may hold a lock from an earlier leader. */
  readonly #setAside = new Set<Unfinished>();
  readonly #locked = new Set<Unfinished>();
  /** Records that wait for the delivery time that their producer has set, on the wall clock. */
  readonly #scheduled = new Schedule<Unfinished>();
  /** Failed records that wait for their retry, on the monotonic clock, so that setting the wall clock does not change a running pause. */
  readonly #paused = new Schedule<Unfinished>();
  /**
   * The records of each key, in a queue of which only the first may be delivered. A finished record keeps blocking its queue until the
   * controllers have committed that it is finished. Without that wait, the next leader could redeliver the record after a later one with
   * the same key.
   */
  readonly #order = new KeyOrder<Unfinished>();
  /** Finished records that still block their queues in `#order`. {@link takeChanges} moves them from `unreported` to `reported`, and
   * {@link onChangesCommitted} then removes them. */
  readonly #finished = { unreported: new Array<Unfinished>(), reported: new Array<Unfinished>() };
  /** Dead records that are not yet in the dead-letter topic. */
  readonly #dead = new Map<Unfinished, NonNullable<DeadReason>>();
  /** The changes that have not been reported to the controllers yet. */
  readonly #unreported: UnreportedChanges;
  #next: number;
  /**
   * The id of the locks that the last call of {@link acquire} has taken. Each call raises the id. The owner sets a random start value
   * before the first call, so that the ids differ from those of earlier leaders.
   */
  lastLockId = RECLAIMED_LOCK_ID;
  /** How many records have become dead, whether they were then dead-lettered or dropped. */
  givenUpCount = 0;
  /** How many redeliveries there have been. */
  redeliveryCount = 0;
  /**
   * How many records were removed from the log before they were finished. Where the group had not scanned the log yet, each offset counts
   * as one record.
   */
  removedCount = 0;
  /** The dead records that were finished without a dead letter; null if there are none. */
  dropped: DroppedRecords | null = null;

  /** @param end every record before it is finished, except those that are restored */
  constructor(end: number, restoring?: Restoring) {
    this.#next = end;
    this.#unreported = new UnreportedChanges(end);
    if (restoring) this.#restore(restoring);
  }

  /** The offset of the first record that the group has not seen. */
  get firstUnseenOffset(): number {
    return this.#next;
  }

  /** The offset of the first record that is not finished. */
  get start(): number {
    let start = Math.min(this.#next, this.#backlog.start);
    for (const offset of this.#unfinished.keys()) if (offset < start) start = offset;
    return start;
  }

  /** How many records are unfinished, without the backlog. */
  get size(): number {
    return this.#unfinished.size;
  }

  /**
   * How many records are neither available nor locked. Most of them wait for their delivery time, for a retry, or for an earlier record
   * with the same key.
   */
  get waitingCount(): number {
    return this.size - this.availableCount - this.lockedCount;
  }

  /** How many records are locked by members. */
  get lockedCount(): number {
    return this.#locked.size;
  }

  /** How many records members could acquire now. */
  get availableCount(): number {
    return this.#available.size;
  }

  /** Adds the next records of the log. The offsets between them, such as those of control batches and aborted records, count as finished.
   * @param until the offset after the last one that was scanned */
  addScanned(records: Iterable<FoundRecord>, until: number): void {
    // While these records were being read, `finishRemovedBelow` may have moved `#next` past some or all of them. Those are skipped.
    if (until <= this.#next) return;
    for (const { offset, key, notBeforeMs } of records) if (offset >= this.#next) this.#addNew(offset, key, notBeforeMs);
    this.#next = until;
    // The progress that the controllers store advances only to offsets that are reported. If the last offset was skipped, such as a
    // transaction marker, no member will acknowledge it. So report it here, or it would count as lag.
    if (!this.#unfinished.has(until - 1)) this.#unreported.add(until - 1);
  }

  /** Adds the unseen offsets below `until` to the {@link Backlog}, if it has room for them. */
  addToBacklog(until: number): void {
    if (until <= this.#next || !this.#backlog.hasRoomFor(until - this.#next)) return;
    this.#backlog.add(this.#next, until);
    this.#next = until;
  }

  /** Whether {@link takeFromBacklog} would make records available. */
  get hasDueBacklog(): boolean {
    return this.#backlog.hasDue(this.#unfinished);
  }

  takeFromBacklog(): void {
    for (const offset of this.#backlog.takeDue(this.#unfinished)) this.#addNew(offset, null, 0);
  }

  /**
   * Finishes records that retention or an administrator has removed from the log. Locked records stay until their member acknowledges them,
   * and dead records still get their dead letter.
   */
  finishRemovedBelow(start: number): void {
    const isRemoved = ({ offset }: Unfinished): boolean => offset < start;
    for (const record of [...this.#unfinished.values()]) {
      if (!isRemoved(record) || record.member !== null || this.#dead.has(record)) continue;
      this.#finish(record);
      this.removedCount++;
    }
    for (const { offset, length } of this.#backlog.runsIn(0, start)) this.#unreported.addRange(offset, offset + length);
    this.removedCount += this.#backlog.removeBelow(start);
    this.#scheduled.remove(isRemoved);
    this.#paused.remove(isRemoved);
    if (start <= this.#next) return;
    // The log now starts beyond all that the group has seen, so skip to its start. The controllers would then count every earlier record as
    // finished, so report those that are still unfinished.
    this.removedCount += start - this.#next;
    this.#next = start;
    this.#unreported.skipTo(start);
    for (const offset of this.#unfinished.keys()) this.#unreported.add(offset);
  }

  /** Makes records available whose delivery time has come or whose retry pause is over.
   * @returns whether the wait of any record has ended */
  endDueWaits(wallMs: number, monotonicMs: number): boolean {
    // Ignore entries whose record has been finished or locked since it began to wait.
    const isWaiting = (record: Unfinished): boolean => this.#unfinished.get(record.offset) === record && record.member === null;
    const scheduled = this.#scheduled.takeDue(wallMs).filter(isWaiting);
    const paused = this.#paused.takeDue(monotonicMs).filter(isWaiting);
    for (const record of [...scheduled, ...paused]) {
      record.notBeforeMs = 0;
      record.pause = null;
      // A record that is not the first of its key becomes available in its turn, in `onChangesCommitted`.
      if (record.key === null || this.#order.add(record.key, record)) this.#available.add(record);
    }
    return scheduled.length + paused.length > 0;
  }

  /** How many records wait for their delivery time or for a retry. */
  get delayedCount(): number {
    return this.#scheduled.size + this.#paused.size;
  }

  /** How many records wait for a retry. */
  get pausedCount(): number {
    return this.#paused.size;
  }

  /** Acquires available records for a member and locks them, starting with those that have been available longest.
   * @param fetchedBefore how many records of other partitions the same fetch has acquired */
  acquire(member: string, max: number, lockedUntilMs: number, limits: DeliveryLimits, fetchedBefore = 0, fetchId = 0): AcquiredRecord[] {
    const usualCount = Math.min(max, limits.taken - this.#locked.size, this.#available.size);
    let count = usualCount;
    const chosen: Unfinished[] = [];
    for (const record of this.#available) {
      count = Math.min(count, fetchLimit(record.deliveries + 1, limits.deliveries, usualCount) - fetchedBefore);
      if (chosen.length >= count) break;
      chosen.push(record);
    }
    const lockId = ++this.lastLockId;
    const taken = chosen.map((record) => {
      this.#available.delete(record);
      this.#locked.add(record);
      record.member = member;
      record.lockId = lockId;
      record.fetchId = fetchId;
      record.lockedUntilMs = lockedUntilMs;
      record.deliveries++;
      if (record.deliveries > 1) this.redeliveryCount++;
      return { offset: record.offset, deliveries: record.deliveries, crashes: record.crashes || undefined };
    });
    return taken.sort((one, other) => one.offset - other.offset);
  }

  /**
   * Gives a member back the locks that it got from an earlier leader. The same delivery continues, so its count does not rise. The limit of
   * locked records does not apply, because newer records may have used it up before the member reached this leader.
   * @param mayDisplace whether a claim with a higher delivery count takes the lock from another member. Pass true while the new leader
   *   waits for members to reclaim their locks (see `LockHandover`). In that time, the other member can only hold the lock because it has
   *   reclaimed the lock too, and its lower delivery count shows that its lock had already expired at the earlier leader.
   * @returns the deliveries whose lock the member holds now
   */
  reclaim<Claim extends AcquiredRecord>(
    member: string,
    claims: readonly Claim[],
    lockedUntilMs: number,
    limits: DeliveryLimits,
    mayDisplace: boolean,
  ): Claim[] {
    let hasEndedWait = false;
    const granted = claims.filter(({ offset, deliveries }) => {
      const record = this.#unfinished.get(offset);
      if (record === undefined || this.#dead.has(record)) return false;
      if (record.member === member && record.deliveries === deliveries) return true;
      // The record's count includes only deliveries that have ended, unless the record is locked. So a claim needs a higher count.
      // Otherwise the claimed delivery is over: its lock has expired, or the member has released the record.
      if (deliveries <= record.deliveries) return false;
      if (deliveries > Math.max(appliesLimitItself(member) ? MAX_DELIVERIES : limits.deliveries, record.deliveries + 1)) return false;
      if (record.member === null ? !this.#takeTurnOfKey(record) : !mayDisplace) return false;
      // The stored end of a pause is rounded up, and clocks differ, so a record that the earlier leader has delivered may still be paused
      // or scheduled on this broker. The claim ends that wait.
      hasEndedWait ||= record.pause !== null || record.notBeforeMs > 0;
      this.#available.delete(record);
      this.#setAside.delete(record);
      this.#locked.add(record);
      Object.assign(record, { member, deliveries, lockedUntilMs, lockId: RECLAIMED_LOCK_ID, fetchId: 0, pause: null, notBeforeMs: 0 });
      return true;
    });
    if (hasEndedWait) for (const schedule of [this.#scheduled, this.#paused]) schedule.remove((record) => record.member !== null);
    return granted;
  }

  /**
   * Moves a reclaimed record to the front of its key's queue, unless another record of that key is locked, or is finished and still blocks
   * the key. The move is needed because a delayed record joins its queue only when it is due, so an earlier leader may have delivered the
   * records of a key out of offset order.
   */
  #takeTurnOfKey(record: Unfinished): boolean {
    if (record.key === null) return true;
    const first = this.#order.firstOf(record.key);
    if (first === record) return true;
    if (first !== null) {
      if (first.member !== null || !this.#unfinished.has(first.offset)) return false;
      this.#available.delete(first);
      this.#setAside.delete(first);
    }
    this.#order.moveToFront(record.key, record);
    return true;
  }

  isFinished(offset: number): boolean {
    return offset < this.#next && !this.#unfinished.has(offset) && this.#backlog.runsIn(offset, offset + 1).length === 0;
  }

  /** Withholds the available records below an offset until {@link resumeSetAside}, so that members get the others meanwhile. */
  setAsideBelow(offset: number): void {
    for (const record of this.#available) {
      if (record.offset >= offset) continue;
      this.#available.delete(record);
      this.#setAside.add(record);
    }
  }

  get setAsideCount(): number {
    return this.#setAside.size;
  }

  get hasSetAside(): boolean {
    return this.#setAside.size > 0;
  }

  /**
   * Makes the records that were set aside available again, before all others and the lowest offset first. A fetch also reads its records
   * from the lowest offset on, so the next fetch begins with the record whose download was awaited.
   */
  resumeSetAside(): void {
    this.#available = new Set([...[...this.#setAside].sort((one, other) => one.offset - other.offset), ...this.#available]);
    this.#setAside.clear();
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
      const record = this.#unfinished.get(offset);
      if (record?.member !== member) return offset;
      const { deliveries = record.deliveries, lockId = record.lockId } = named;
      if (deliveries !== record.deliveries || lockId !== record.lockId) return offset;
    }
    return null;
  }

  /** Finishes locked records: their member has accepted them, or they are no longer in the log. */
  finish(first: number, last: number): void {
    for (const record of this.#lockedIn(first, last)) this.#finish(record);
  }

  /** Marks locked records as dead, because their member has rejected them or their batch is corrupt.
   * @param isDeadLettered true if the member has written them to a dead-letter topic of its own */
  reject(first: number, last: number, limits: DeliveryLimits, isDeadLettered = false): void {
    for (const record of this.#lockedIn(first, last)) this.#giveUp(record, limits, "rejected", isDeadLettered);
  }

  /** Up to `max` dead records that have yet to be written to the dead-letter topic, in ascending order of offsets. */
  deadRecords(max: number): DeadRecord[] {
    const dead: DeadRecord[] = [];
    for (const [{ offset, deliveries }, reason] of this.#dead) {
      if (dead.length >= max) break;
      dead.push({ offset, deliveries, isRejected: reason === "rejected" });
    }
    return dead.sort((one, other) => one.offset - other.offset);
  }

  get hasDead(): boolean {
    return this.#dead.size > 0;
  }

  /** Finishes dead records. Call this once they are in the dead-letter topic, or cannot be written there. */
  finishDead(offsets: Iterable<number>, { areDropped = false } = {}): void {
    for (const offset of offsets) {
      const record = this.#unfinished.get(offset);
      if (!record || !this.#dead.has(record)) continue;
      if (areDropped) this.#countDropped(record);
      this.#finish(record);
    }
  }

  /** Releases locked records for another delivery, or marks them as dead if they have reached the delivery limit.
   * @param isUntouched true if the member has not begun to process them, so that this delivery is not counted */
  release(first: number, last: number, limits: DeliveryLimits, pause: Pause | null = null, isUntouched = false): void {
    for (const record of this.#lockedIn(first, last)) {
      if (isUntouched) record.deliveries--;
      else record.crashes = 0;
      this.#releaseRecord(record, limits, pause);
    }
  }

  /** Releases locked records that their member has not begun to process. This delivery is not counted. */
  releaseUntouched(first: number, last: number): void {
    for (const record of this.#lockedIn(first, last)) this.#releaseUntouched(record);
  }

  /** As {@link releaseUntouched}, for all records that the member holds. */
  releaseAllUntouched(member: string, except?: ReadonlySet<number>): void {
    for (const record of [...this.#locked]) if (record.member === member && !except?.has(record.offset)) this.#releaseUntouched(record);
  }

  /** The offsets whose locks a member has got with one of these fetches. */
  lockedByFetches(member: string, fetchIds: readonly number[]): number[] {
    return [...this.#locked].flatMap((record) => (record.member === member && fetchIds.includes(record.fetchId) ? record.offset : []));
  }

  /** Extends the locks of records. */
  renew(first: number, last: number, lockedUntilMs: number): void {
    for (const record of this.#lockedIn(first, last)) record.lockedUntilMs = lockedUntilMs;
  }

  /** As {@link renew}, for all records that the member holds. */
  renewAll(member: string, lockedUntilMs: number): void {
    for (const record of this.#locked) if (record.member === member) record.lockedUntilMs = lockedUntilMs;
  }

  /** Releases the locked records that `hasLost` selects, because their lock has expired or their member has left.
   * @returns how many records were released */
  unlock(hasLost: (record: { readonly member: string; readonly lockedUntilMs: number }) => boolean, limits: DeliveryLimits): number {
    let count = 0;
    for (const record of [...this.#locked]) {
      const { member, lockedUntilMs } = record;
      if (member === null || !hasLost({ member, lockedUntilMs })) continue;
      if (appliesLimitItself(member)) record.crashes++;
      this.#releaseRecord(record, limits, null);
      count++;
    }
    return count;
  }

  /** Marks the group's start offset as not yet reported to the controllers. */
  markStartUnreported(): void {
    this.#unreported.addStartOffset();
  }

  /** Whether there are changes that {@link takeChanges} has not returned yet. */
  get hasChanges(): boolean {
    return this.#unreported.hasAny;
  }

  /** Marks a block of offsets as changed, so that it is reported to the controllers again.
   * @param offset any offset in the block */
  markBlockUnreported(offset: number): void {
    this.#unreported.addBlockOf(offset);
  }

  /**
   * Returns the next report for the controllers, and counts its changes as reported. `blocks` has the unfinished records of each block that
   * has changed, by block number. Every record below `end` counts as finished unless its block lists it.
   * @returns null if nothing has changed
   */
  takeChanges(blockSize: number): { readonly end: number; readonly blocks: ReadonlyMap<number, UnfinishedRun[]> } | null {
    const changes = this.#unreported.take(blockSize, (from, until) => [
      ...this.#backlog.runsIn(from, until),
      ...[...this.#unfinished.keys()].filter((offset) => offset >= from && offset < until).map((offset) => ({ offset, length: 1 })),
    ]);
    if (changes === null) return null;
    for (const record of this.#finished.unreported.splice(0)) this.#finished.reported.push(record);
    const { end } = changes;
    const runsIn = (block: number): UnfinishedRun[] => this.#unfinishedRuns(block * blockSize, Math.min((block + 1) * blockSize, end));
    return { end, blocks: new Map(Array.from(changes.blocks, (block) => [block, runsIn(block)])) };
  }

  /** Whether finished records still block their keys, because the controllers have not committed yet that they are finished. */
  get hasBlockedKeys(): boolean {
    return this.#finished.unreported.length + this.#finished.reported.length > 0;
  }

  /**
   * Unblocks the keys of all finished records that were reported. Call this when the controllers have committed the last result of
   * {@link takeChanges}. That commit covers earlier results too, because the blocks of a failed write are reported again.
   * @returns whether a record has become available
   */
  onChangesCommitted(): boolean {
    const before = this.#available.size;
    for (const record of this.#finished.reported.splice(0)) {
      // `remove` returns the record that has become the first of the key. It becomes available unless it is finished too, paused or dead.
      const following = record.key === null ? null : this.#order.remove(record.key, record);
      if (following === null || !this.#unfinished.has(following.offset)) continue;
      if (following.pause === null && !this.#dead.has(following)) this.#available.add(following);
    }
    return this.#available.size > before;
  }

  /** The locked records in a range of offsets. */
  *#lockedIn(first: number, last: number): Iterable<Unfinished> {
    for (let offset = first; offset <= last; offset++) {
      const record = this.#unfinished.get(offset);
      if (record && record.member !== null) yield record;
    }
  }

  /** The unfinished records in a range of offsets, merged into runs of consecutive offsets with the same state. */
  #unfinishedRuns(from: number, until: number): UnfinishedRun[] {
    const backlogRuns = this.#backlog.runsIn(from, until);
    if (backlogRuns[0]?.length === until - from) return backlogRuns;
    const runs: (Omit<UnfinishedRun, "length"> & { length: number })[] = [];
    for (let offset = from; offset < until; offset++) {
      const record = this.#unfinished.get(offset);
      if (!record) continue;
      const { notBeforeMs, pause } = record;
      const pausedUntilMs = pause?.pausedUntilMs ?? 0;
      const pauseMs = pause?.pauseMs ?? 0;
      // The stored count includes only deliveries that have ended. So a leader change uses up no delivery attempt, and the next leader can
      // tell that a member which reclaims a lock with a higher count is still processing the record.
      const deliveries = encodeDeliveries(record.deliveries - (record.member === null ? 0 : 1), this.#dead.get(record) ?? null);
      const last = runs.at(-1);
      const isAlike =
        last?.deliveries === deliveries &&
        last.notBeforeMs === notBeforeMs &&
        last.pausedUntilMs === pausedUntilMs &&
        last.pauseMs === pauseMs;
      if (isAlike && last.offset + last.length === offset) last.length++;
      else runs.push({ offset, length: 1, deliveries, notBeforeMs, pausedUntilMs, pauseMs });
    }
    return [...runs, ...backlogRuns].sort((one, other) => one.offset - other.offset);
  }

  #restore({ runs, now, keyOf }: Restoring): void {
    for (const run of [...runs].sort((one, other) => one.offset - other.offset)) {
      if (isBacklogRun(run)) {
        this.#backlog.add(run.offset, run.offset + run.length);
        continue;
      }
      const { deliveries, reason } = decodeDeliveries(run.deliveries);
      const notBeforeMs = run.notBeforeMs > now.wallMs ? run.notBeforeMs : 0;
      // If the clocks of the previous leader and this one disagree, a pause of seconds must not become one of hours.
      const pauseLeftMs = Math.min(run.pausedUntilMs - now.wallMs, run.pauseMs);
      const pause = pauseLeftMs > 0 ? { pausedUntilMs: Math.ceil(now.wallMs + pauseLeftMs), pauseMs: run.pauseMs } : null;
      for (let offset = run.offset; offset < run.offset + run.length; offset++) {
        const record = {
          offset,
          key: keyOf(offset),
          notBeforeMs,
          deliveries,
          pause,
          member: null,
          lockId: 0,
          fetchId: 0,
          crashes: 0,
          lockedUntilMs: 0,
        };
        if (reason !== null) this.#dead.set(record, reason);
        if (pause !== null) this.#paused.add(record, now.monotonicMs + pauseLeftMs);
        this.#add(record);
      }
    }
  }

  #addNew(offset: number, key: number | null, notBeforeMs: number): void {
    this.#add({ offset, key, notBeforeMs, deliveries: 0, pause: null, member: null, lockId: 0, fetchId: 0, crashes: 0, lockedUntilMs: 0 });
  }

  #add(record: Unfinished): void {
    this.#unfinished.set(record.offset, record);
    // A record that is dead or paused cannot be delivered, but it blocks its key.
    if (this.#dead.has(record) || record.pause !== null) {
      if (record.key !== null) this.#order.add(record.key, record);
      return;
    }
    // A record that waits for its delivery time does not block other records with the same key.
    if (record.notBeforeMs > 0) this.#scheduled.add(record, record.notBeforeMs);
    else if (record.key === null || this.#order.add(record.key, record)) this.#available.add(record);
  }

  #countDropped({ offset }: Unfinished): void {
    (this.dropped ??= { firstOffset: offset, count: 0 }).count++;
  }

  #giveUp(record: Unfinished, { hasDeadLetterTopic }: DeliveryLimits, reason: NonNullable<DeadReason>, isDeadLettered = false): void {
    this.givenUpCount++;
    if (!hasDeadLetterTopic) {
      if (!isDeadLettered) this.#countDropped(record);
      return this.#finish(record);
    }
    this.#locked.delete(record);
    record.member = null;
    this.#dead.set(record, reason);
    this.#unreported.add(record.offset);
  }

  #releaseRecord(record: Unfinished, limits: DeliveryLimits, pause: Pause | null): void {
    const isDead = record.deliveries >= limits.deliveries && !appliesLimitItself(record.member);
    this.#locked.delete(record);
    record.member = null;
    if (isDead) return this.#giveUp(record, limits, "failed too often");
    this.#unreported.add(record.offset);
    if (pause === null) return void this.#available.add(record);
    const { from, pauseMs } = pause;
    const pausedUntilMs = Math.ceil((from.wallMs + pauseMs) / STORED_PAUSE_RESOLUTION_MS) * STORED_PAUSE_RESOLUTION_MS;
    record.pause = { pausedUntilMs, pauseMs };
    this.#paused.add(record, from.monotonicMs + pauseMs);
  }

  #releaseUntouched(record: Unfinished): void {
    record.deliveries--;
    record.member = null;
    this.#locked.delete(record);
    this.#available.add(record);
  }

  #finish(record: Unfinished): void {
    this.#unfinished.delete(record.offset);
    this.#locked.delete(record);
    this.#available.delete(record);
    this.#setAside.delete(record);
    this.#dead.delete(record);
    record.member = null;
    this.#unreported.add(record.offset);
    if (record.key !== null) this.#finished.unreported.push(record);
  }
}

/**
 * Whether the member is a worker of `@ottla/client`, which dead-letters a record after its own number of attempts. The broker must not give
 * up such a member's record, because the group's limit may be lower than that number, and the record would get no dead letter.
 */
function appliesLimitItself(member: string | null): boolean {
  return member !== null && member.startsWith(RECLAIMING_MEMBER_PREFIX);
}
