import { pb, ProtocolError } from "@ottla/protocol";
import { type GroupConfig, groupConfig } from "@ottla/settings";
import type { WaitingFetch } from "../partition/environment.ts";
import type { Partition } from "../partition/partition.ts";
import { DownloadPendingError } from "../partition/reading/download-errors.ts";
import type { AcquiredRecord, Deliveries, DeliveryLimits } from "./jobs/deliveries.ts";
import { isSuspect } from "./jobs/fetch-limit.ts";
import type { JobEvent } from "./jobs/job.ts";
import type { Jobs } from "./jobs/jobs.ts";
import { eventOf, firstRepeatedOffset } from "./members/acknowledgements.ts";
import { LockHandover } from "./members/lock-handover.ts";
import type { LockObserver } from "./members/lock-observer.ts";
import type { LoadedState, StoredProgress } from "./progress/stored-progress.ts";
import { isRemoteError } from "./reading/record-reading.ts";
import { RecordSearch } from "./reading/record-search.ts";
import { TieredBatches } from "./reading/tiered-batches.ts";
import type { ShareComponents } from "./share-components.ts";

/** At most this often, `tick` looks for expired locks and removed records, and retries the tiered records that could not be read. */
const CHECK_EVERY_MS = 1_000;
const UNTOUCHED: JobEvent = { kind: "released untouched", pause: null };

/** The records that a member has acquired from a partition with one fetch. */
export interface TakenRecords {
  /** Whole batches, one after the other. */
  readonly records: Uint8Array;
  /** Their size once the member has decompressed them. */
  readonly expandedBytes: number;
  /** The acquired offsets, as ranges with the same delivery count. */
  readonly taken: pb.TakenRecords[];
  readonly count: number;
  readonly lockId: number;
  /** Whether the fetch must not acquire further records, because these have been delivered suspiciously often. */
  readonly endsFetch: boolean;
}

/** How much more a fetch may acquire. */
export interface FetchRoom {
  readonly maxRecords: number;
  readonly maxBytes: number;
  /** The limit for the batches as they are sent, which may be compressed. */
  readonly maxSentBytes: number;
  /** How many records the fetch has acquired from other partitions. */
  readonly fetchedBefore: number;
  /** The member's own delivery limit, if it has one. The fetch shrinks as a record approaches it. */
  readonly deliveryLimit?: number | undefined;
  /** The id with which the member reports this fetch if its response is lost. */
  readonly fetchId?: number;
}

/**
 * One share group in one partition that this broker leads. It turns the requests of members and the passing of time into events for the
 * group's jobs, whose effects are in `jobs/job.ts`. Locks are in memory only, and members reclaim them from the next leader.
 */
export class SharePartition implements WaitingFetch {
  readonly group: string;
  readonly partition: Partition;
  readonly deliveries: Deliveries;
  readonly jobs: Jobs;
  readonly stored: StoredProgress;
  readonly search: RecordSearch;
  /** Set by simulations, which check the locks. */
  observer: LockObserver | null = null;
  /** The fetches that wait for records, the longest waiting first. */
  readonly waitingFetches = new Set<() => void>();
  /** The waiting ShareReclaim calls. Each is woken when the leadership, the log or the topic has changed. */
  readonly watchers = new Set<() => void>();
  readonly #components: ShareComponents;
  readonly #batches: TieredBatches;
  readonly #keepsOrder: boolean;
  /** The end of the progress that an earlier leader stored; -1 if this state does not continue an earlier leader's. */
  readonly #inheritedEnd: number;
  /** Null unless this leader is waiting for members to reclaim their locks. */
  #handover: LockHandover | null = null;
  /** When locks and the start of the log were last checked. */
  #checkedMs = 0;
  /** When a member last fetched. */
  #fetchedMs: number;
  /** When {@link closeIfDeleted} last asked the controllers. */
  #askedMs = Number.NEGATIVE_INFINITY;
  /** How many jobs were dead at the last {@link tick}, and when that number last rose. */
  #dead = { count: 0, atMs: 0 };
  #closed: ProtocolError | null = null;
  /** The last check whether the group was reset or deleted; null if the next fetch has to check again. */
  #resetCheck: Promise<void> | null = Promise.resolve();
  /** The settings of the group, and the index of the metadata that they were read from. */
  #cachedSettings: { readonly index: number; readonly values: GroupConfig } | null = null;

  /** @param epochStartOffset the log end at the start of the leader epoch in which the state was loaded */
  constructor(
    components: ShareComponents,
    group: string,
    { source, deliveries, stored, inherited }: LoadedState,
    epochStartOffset: number,
  ) {
    this.#components = components;
    this.group = group;
    this.partition = source.partition;
    this.#keepsOrder = source.keepsOrder;
    this.deliveries = deliveries;
    this.jobs = deliveries.jobs;
    this.stored = stored;
    this.#inheritedEnd = inherited?.end ?? -1;
    deliveries.lastLockId = components.random.below(2 ** 32);
    this.search = new RecordSearch(components, group, source, deliveries, () => this.requireOpen());
    this.#batches = new TieredBatches(components.records, this.partition, () => this.#resumeTiered());
    this.#fetchedMs = components.clock.monotonicMs();
    if (inherited?.members) this.#handover = new LockHandover(epochStartOffset, inherited.members, this.#fetchedMs, this.lockMs);
    this.partition.addReader(this);
  }

  get leaderEpoch(): number {
    return this.stored.fence.leaderEpoch;
  }

  /** Whether this broker still leads the partition in the same epoch, and {@link close} was not called, as it is after a rejected write. */
  get isOpen(): boolean {
    return this.#closed === null && this.partition.leaderEpoch === this.leaderEpoch;
  }

  /** @throws ProtocolError NOT_LEADER_OR_FOLLOWER, or why the controllers have rejected a write */
  requireOpen(): void {
    if (this.#closed !== null) throw this.#closed;
    if (this.partition.requireLeader().epoch !== this.leaderEpoch)
      throw new ProtocolError("NOT_LEADER_OR_FOLLOWER", `The leadership in epoch ${this.leaderEpoch} has ended: try again`);
  }

  /** The reason given to {@link close}; null until then. */
  get closeReason(): ProtocolError | null {
    return this.#closed;
  }

  close(reason: ProtocolError): void {
    if (this.#closed !== null) return;
    this.#closed = reason;
    this.partition.removeReader(this);
    this.onPartitionChanged();
  }

  /** Whether a request or a job waits for something that needs {@link tick}, or would be lost if this state were evicted. */
  get isBusy(): boolean {
    const { locked, delayedCount, setAside, dead } = this.jobs;
    const isWaiting = this.waitingFetches.size > 0 || this.watchers.size > 0 || this.#handover !== null;
    return locked.size + delayedCount + setAside.size + dead.size > 0 || this.deliveries.hasBlockedKeys || isWaiting;
  }

  /** How long ago a member last fetched; 0 while the partition is busy. */
  idleMs(nowMs: number): number {
    return this.isBusy ? 0 : nowMs - this.#fetchedMs;
  }

  /** The counts for metrics and descriptions of the group. The controllers do not store them. */
  get activity(): pb.ShareActivity {
    const { locked, delayedCount, failingCount } = this.jobs;
    const { redeliveryCount, givenUpCount } = this.deliveries;
    const blockedReason = this.#isSwitchingToKeyOrder
      ? `Share group "${this.group}" was switched to share.order=key. It gets no further records of partition ${this.partition.index} of topic "${this.partition.topicName}" until the ${locked.size} that are in progress have ended`
      : this.search.blockedReason;
    const sinceDeadMs = givenUpCount > this.#dead.count ? 0 : Math.round(this.#components.clock.monotonicMs() - this.#dead.atMs);
    const counts = { taken: locked.size, waiting: delayedCount, failing: failingCount, repeated: redeliveryCount, givenUp: givenUpCount };
    return { ...counts, sinceDeadMs: givenUpCount === 0 ? undefined : sinceDeadMs, blockedReason };
  }

  /** Whether a fetch could acquire records now. */
  get mayHaveRecords(): boolean {
    if (this.jobs.locked.size >= this.#settings.sharePartitionMaxRecordLocks || this.#isSwitchingToKeyOrder) return false;
    return this.jobs.available.size > 0 || (!this.#isScanHeldUp && this.search.mayFindMore);
  }

  /** Acquires records for a member and reads them from the log.
   * @param isAbandoned whether the fetch was abandoned meanwhile; its records are then released again
   * @returns null if no record is available now
   * @throws ProtocolError when this broker does not lead any more, or the log cannot be read */
  async acquire(member: string, room: FetchRoom, isAbandoned: () => boolean): Promise<TakenRecords | null> {
    this.#fetchedMs = this.#components.clock.monotonicMs();
    if (this.#isSwitchingToKeyOrder) {
      this.#reloadIfDrained();
      this.requireOpen();
      return null;
    }
    await (this.#resetCheck ??= this.#closeIfReset());
    if (!this.#isScanHeldUp) await this.search.findUntil(room.maxRecords);
    this.requireOpen();
    try {
      return await this.#acquireAvailable(member, room, isAbandoned);
    } catch (error) {
      if (!isRemoteError(error)) throw error;
      // Withhold the tiered records for now. Otherwise every fetch would fail at the same tiered record, and the group would not get the
      // records on the local disk either.
      this.jobs.setAsideBelow(this.partition.log.startOffset);
      if (error instanceof DownloadPendingError) return null;
      throw error;
    }
  }

  async #acquireAvailable(member: string, room: FetchRoom, isAbandoned: () => boolean): Promise<TakenRecords | null> {
    const { partition, deliveries, jobs } = this;
    const { maxRecords, fetchedBefore, fetchId, deliveryLimit = this.deliveryLimit } = room;
    if (this.#handover !== null) jobs.setAsideBelow(this.#handover.endOffset);
    const lockEndMs = this.#lockEndMs();
    const taken = deliveries.acquire(member, maxRecords, lockEndMs, { ...this.#limits, deliveryLimit }, fetchedBefore, fetchId);
    if (taken.length === 0) return null;
    const lock = { lockId: deliveries.lastLockId };
    // While the records are read from the log, the member may leave or its locks may expire, and other members may get them.
    const isHeld = ({ offset }: AcquiredRecord): boolean => deliveries.firstNotHeld(member, offset, offset, lock) === null;
    // The number of acquired records that go into the response. The `finally` block releases the others.
    let kept = 0;
    try {
      const read = await this.#components.records.readAcquired(partition, taken, room, this.#batches.readAt);
      if (isAbandoned()) return null;
      kept = read.count;
      const given: AcquiredRecord[] = [];
      for (const record of taken.slice(0, kept).filter(isHeld)) {
        const { offset } = record;
        if (!read.gone.has(offset)) given.push(record);
        else if (read.corrupt.has(offset)) jobs.applyAt(offset, offset, { kind: "corrupt", rules: this.#limits });
        else jobs.applyAt(offset, offset, { kind: "not found", how: offset < partition.startOffset ? "removed" : "compacted" });
      }
      if (given.length === 0) return null;
      const runs = runsOfTaken(given);
      this.observer?.onAcquired(member, runs, lockEndMs);
      const endsFetch = runs.some((run) => isSuspect(run.deliveries, deliveryLimit));
      const records = Buffer.concat(read.parts, read.bytes);
      return { records, expandedBytes: read.expandedBytes, taken: runs, count: given.length, lockId: lock.lockId, endsFetch };
    } finally {
      for (const { offset } of taken.slice(kept).filter(isHeld)) jobs.applyAt(offset, offset, UNTOUCHED);
    }
  }

  /** Makes the tiered records that could not be read available again, unless a download or the lock handover is still running. */
  #resumeTiered(): void {
    if (this.jobs.setAside.size === 0 || this.#handover !== null || this.#batches.isDownloading) return;
    this.jobs.resumeSetAside();
    this.wakeNext();
  }

  holdsAll(member: string, outcomes: readonly pb.ShareOutcome[]): boolean {
    return outcomes.every((outcome) => this.deliveries.firstNotHeld(member, outcome.firstOffset, outcome.lastOffset, outcome) === null);
  }

  /** Returns the acknowledgements without the offsets below the group's start offset, which are all finished. */
  withoutFinishedStart(member: string, outcomes: readonly pb.ShareOutcome[]): readonly pb.ShareOutcome[] {
    // Finding the start offset visits all unfinished records, which the usual acknowledgement should not pay for.
    if (this.holdsAll(member, outcomes)) return outcomes;
    const { start } = this.deliveries;
    return outcomes.flatMap((outcome) =>
      outcome.lastOffset < start ? [] : { ...outcome, firstOffset: Math.max(outcome.firstOffset, start) },
    );
  }

  /** Applies a member's acknowledgements.
   * @returns whether the change must be written to the controllers
   * @throws ProtocolError INVALID_RECORD_STATE when the member does not hold the locks of all these records; then nothing has changed */
  acknowledge(member: string, outcomes: readonly pb.ShareOutcome[]): boolean {
    this.requireOpen();
    const { group, partition } = this;
    const { RENEW } = pb.ShareOutcome_Kind;
    if (!this.#settings.shareRenewAcknowledgeEnable && outcomes.some(({ kind }) => kind === RENEW))
      throw new ProtocolError(
        "INVALID_REQUEST",
        `Share group "${group}" does not allow locks to be renewed (share.renew.acknowledge.enable)`,
      );
    for (const outcome of outcomes) {
      const notHeld = this.deliveries.firstNotHeld(member, outcome.firstOffset, outcome.lastOffset, outcome);
      if (notHeld !== null)
        throw new ProtocolError(
          "INVALID_RECORD_STATE",
          `Member "${member}" of share group "${group}" does not hold the lock on the record at offset ${notHeld} of partition ${partition.index} of topic ${partition.topicName}: the lock has expired, or the record was already acknowledged`,
        );
    }
    // A member that has acquired a record again, as after a restart of this broker, may acknowledge both deliveries in one request. The
    // first acknowledgement would end the lock, and the second would be confirmed without any effect.
    const repeated = firstRepeatedOffset(outcomes);
    if (repeated !== null)
      throw new ProtocolError(
        "INVALID_RECORD_STATE",
        `Member "${member}" of share group "${group}" acknowledges the record at offset ${repeated} of partition ${partition.index} of topic ${partition.topicName} twice in one request`,
      );
    const { clock } = this.#components;
    const [now, limits, lockEndMs] = [{ monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() }, this.#limits, this.#lockEndMs()];
    this.observer?.onAcknowledged(member, outcomes, lockEndMs);
    for (const outcome of outcomes) this.jobs.applyAt(outcome.firstOffset, outcome.lastOffset, eventOf(outcome, limits, now, lockEndMs));
    this.wakeNext();
    // Renewals and untouched releases without a pause change only locks, which are not stored.
    return outcomes.some(({ kind, untouched, pauseMs }) => kind !== RENEW && (!untouched || pauseMs > 0));
  }

  /** Extends the locks of all records that a member holds, if the group allows renewals. */
  renewLocks(member: string): void {
    if (this.#settings.shareRenewAcknowledgeEnable)
      this.jobs.applyToLocked((lock) => lock.member === member, { kind: "renewed", untilMs: this.#lockEndMs() });
  }

  /** Releases all records of a member that may have begun to process them. These deliveries are counted. */
  releaseMember(member: string): void {
    this.observer?.onMemberLeft(member);
    if (this.jobs.applyToLocked((lock) => lock.member === member, { kind: "lock lost", rules: this.#limits })) this.wakeNext();
  }

  /** Releases the records of a member that it has not begun to process. These deliveries are not counted.
   * @param started the offsets of the records that the member keeps; null if the member has left */
  releaseUnstarted(member: string, started: ReadonlySet<number> | null): void {
    this.observer?.onMemberLeft(member);
    this.jobs.applyToLocked((lock, offset) => lock.member === member && !started?.has(offset), UNTOUCHED);
    if (started === null) this.#handover?.onReported(member);
    this.wakeNext();
  }

  /** Releases the records of fetches whose response has not reached the member. These deliveries are not counted. */
  releaseLost(member: string, fetchIds: readonly number[]): void {
    const outcomes = [...this.jobs.locked].flatMap(({ offset, state }) =>
      state.kind === "locked" && state.lock.member === member && fetchIds.includes(state.lock.fetchId)
        ? pb.ShareOutcome.create({ firstOffset: offset, lastOffset: offset, kind: pb.ShareOutcome_Kind.RELEASE, untouched: true })
        : [],
    );
    if (outcomes.length > 0 && this.isOpen) this.acknowledge(member, outcomes);
  }

  /** Gives a member back the locks that it got from earlier leaders. The handover then no longer waits for that member.
   * @returns the offsets whose lock the member does not get, because the group has `finished` them or for another reason (`lost`)
   * @throws ProtocolError when this broker does not lead any more, or cannot read the records yet */
  async reclaim(member: string, locks: readonly pb.ReclaimedLock[]): Promise<Pick<pb.ReclaimedPartition, "lost" | "finished">> {
    const { record, startOffset: epochStartOffset } = this.partition.requireLeader();
    // After an unclean election, an offset may belong to another record than the one that the member has. So a lock can be reclaimed only
    // if it was given in `completeSinceEpoch` or later, which is the leader epoch since which all elections of the partition were clean.
    const { completeSinceEpoch = this.leaderEpoch } = record;
    const inheritedEnd = this.#inheritedEnd;
    const claims = locks.filter(
      ({ offset, leaderEpoch }) => inheritedEnd >= 0 && leaderEpoch >= completeSinceEpoch && offset < epochStartOffset,
    );
    if (claims.length > 0) {
      this.#handover?.prolong(this.#components.clock.monotonicMs());
      const lastOffset = claims.reduce((last, { offset }) => Math.max(last, offset), 0);
      const wasEndKnown = this.partition.highWatermark >= epochStartOffset;
      await this.search.findThrough(lastOffset, { ignoresLimit: this.#handover !== null });
      if (!wasEndKnown && this.deliveries.firstUnseenOffset <= lastOffset)
        throw new ProtocolError(
          "OFFSET_NOT_AVAILABLE",
          `The new leader does not yet know that offset ${lastOffset} is committed: try again`,
        );
    }
    this.requireOpen();
    const lockEndMs = this.#lockEndMs();
    const granted = this.deliveries.reclaim(member, claims, lockEndMs, this.#limits, this.#handover !== null);
    this.observer?.onReclaimed(member, granted, lockEndMs);
    this.#handover?.onReported(member);
    this.#endHandoverIfOver();
    const finished = claims.filter(({ offset }) => offset < inheritedEnd && this.deliveries.isFinished(offset));
    const settled = new Set([...granted, ...finished]);
    return { lost: locks.flatMap((lock) => (settled.has(lock) ? [] : lock.offset)), finished: finished.map(({ offset }) => offset) };
  }

  #endHandoverIfOver(): void {
    const { clock, isConnected } = this.#components;
    if (!this.#handover?.isOver(clock.monotonicMs(), (member) => isConnected(this.group, member))) return;
    this.#handover = null;
    // Force a write, which stores this leader's epoch. If this leader loads the state again, it then does not start a second handover.
    this.deliveries.unreported.addStartOffset();
    this.jobs.resumeSetAside();
    this.wakeNext();
  }

  /**
   * Whether the scan must wait for the end of the lock handover. The scan reads past the withheld records to reach newer records, but stops
   * once as many are withheld as the group may lock, so that it does not read the group's whole lag into memory.
   */
  get #isScanHeldUp(): boolean {
    return this.#handover !== null && this.jobs.setAside.size >= this.#settings.sharePartitionMaxRecordLocks;
  }

  /** Ends the locks and waits whose time has come, and notices removed records. Call this regularly while the partition is busy.
   * @returns whether to write to the controllers now */
  tick(nowMs: number, wallMs: number): boolean {
    if (this.deliveries.givenUpCount > this.#dead.count) this.#dead = { count: this.deliveries.givenUpCount, atMs: nowMs };
    this.#endHandoverIfOver();
    if (this.#isSwitchingToKeyOrder) this.#reloadIfDrained();
    if (this.jobs.endDueWaits(wallMs, nowMs)) this.wakeNext();
    if (nowMs - this.#checkedMs < CHECK_EVERY_MS) return this.stored.isWriteUrgent;
    this.#checkedMs = nowMs;
    this.#resumeTiered();
    const haveLocksExpired = this.jobs.applyToLocked(({ untilMs }) => untilMs <= nowMs, { kind: "lock lost", rules: this.#limits });
    if (this.search.forgetRemoved() || haveLocksExpired) this.wakeNext();
    return this.deliveries.unreported.hasAny;
  }

  /** Wakes the fetch that has waited longest, if there may be records or this share partition is closed. That fetch wakes the next one. */
  wakeNext(): void {
    const [wake] = this.waitingFetches;
    if (wake === undefined || (this.#closed === null && !this.mayHaveRecords)) return;
    this.waitingFetches.delete(wake);
    wake();
  }

  /** Called when the partition's high watermark rises. */
  onCommitted(): void {
    this.wakeNext();
  }

  /** Wakes all waiting requests, because the leadership, the log or the topic has changed. */
  onPartitionChanged(): void {
    for (const wake of [...this.waitingFetches, ...this.watchers]) wake();
  }

  /**
   * Whether the group was switched to share.order=key after this share partition was loaded. The keys of the records that were scanned
   * before are unknown, so the share partition delivers nothing more until it has been loaded again.
   */
  get #isSwitchingToKeyOrder(): boolean {
    return !this.#keepsOrder && this.#settings.shareOrder === "key";
  }

  /** Waits until no lock and no change would be lost. Locks do not survive a reload, because members reclaim them only from a new leader. */
  #reloadIfDrained(): void {
    if (this.jobs.locked.size === 0 && this.#handover === null && !this.stored.isBehind) this.#reload("was switched to ordering by key");
  }

  /** Makes the next fetch ask the controllers whether the group was reset or deleted, which is possible while the group is empty. */
  requestResetCheck(): void {
    this.#resetCheck = null;
  }

  /**
   * Closes the share partition if its group was deleted or reset. A broker is not told of either, and delayed records could keep the share
   * partition in memory for months. So while records wait and nobody fetches, this method asks the controllers once in each `intervalMs`.
   */
  closeIfDeleted(nowMs: number, intervalMs: number): void {
    if (this.jobs.waitingCount === 0 || nowMs - Math.max(this.#fetchedMs, this.#askedMs) < intervalMs) return;
    this.#askedMs = nowMs;
    this.#closeIfReset().catch((error: unknown) => {
      // After any other error, the next interval brings another attempt.
      if (error instanceof ProtocolError && error.error === "GROUP_ID_NOT_FOUND") this.#reload("was reset or deleted");
    });
  }

  /** @throws ProtocolError of the controllers */
  async #closeIfReset(): Promise<void> {
    try {
      if (await this.stored.wasResetOrDeleted()) this.#reload("was reset or deleted");
    } catch (error) {
      this.#resetCheck = null;
      throw error;
    }
  }

  /** Closes the share partition, so that the next fetch loads it again. */
  #reload(why: string): void {
    this.close(new ProtocolError("NOT_LEADER_OR_FOLLOWER", `Share group "${this.group}" ${why}, so its state must be reloaded: try again`));
  }

  get #settings(): GroupConfig {
    const { config, image } = this.#components;
    if (this.#cachedSettings?.index !== image.index)
      this.#cachedSettings = { index: image.index, values: groupConfig(config, image.groupConfigs(this.group)) };
    return this.#cachedSettings.values;
  }

  get #limits(): DeliveryLimits {
    const { sharePartitionMaxRecordLocks: maxLocks, errorsDeadletterqueueTopicName } = this.#settings;
    return { maxLocks, deliveryLimit: this.deliveryLimit, hasDeadLetterTopic: errorsDeadletterqueueTopicName !== "" };
  }

  get deliveryLimit(): number {
    return this.#settings.shareDeliveryCountLimit;
  }

  /** How long the lock on a record lasts. */
  get lockMs(): number {
    return this.#settings.shareRecordLockDurationMs;
  }

  #lockEndMs(): number {
    return this.#components.clock.monotonicMs() + this.lockMs;
  }
}

function runsOfTaken(taken: readonly AcquiredRecord[]): pb.TakenRecords[] {
  const runs: pb.TakenRecords[] = [];
  for (const { offset, deliveries, crashes } of taken) {
    const last = runs.at(-1);
    if (last && last.lastOffset + 1 === offset && last.deliveries === deliveries && last.crashes === crashes) last.lastOffset = offset;
    else runs.push({ firstOffset: offset, lastOffset: offset, deliveries, crashes });
  }
  return runs;
}
