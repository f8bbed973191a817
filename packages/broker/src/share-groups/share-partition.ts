import { OFFSETS_PER_SHARE_BLOCK, pb, ProtocolError, uuidToBytes } from "@ottla/protocol";
import { type GroupConfig, groupConfig } from "@ottla/settings";
import type { WaitingFetch } from "../partition/environment.ts";
import type { Partition } from "../partition/partition.ts";
import { DownloadPendingError } from "../partition/reading/download-errors.ts";
import { encodeRuns } from "./progress/blocks.ts";
import type { DeadRecord, Deliveries, DeliveryLimits, DroppedRecords, AcquiredRecord } from "./jobs/deliveries.ts";
import { isSuspect } from "./jobs/fetch-limit.ts";
import { LockHandover } from "./members/lock-handover.ts";
import type { LockObserver } from "./members/lock-observer.ts";
import { isRemoteError } from "./reading/record-reading.ts";
import { RecordSearch } from "./reading/record-search.ts";
import type { ShareSource, ShareComponents } from "./share-components.ts";
import { initialDeliveries, restoreDeliveries } from "./progress/starting-point.ts";
import { TieredBatches } from "./reading/tiered-batches.ts";

const RESET_CHECK_TIMEOUT_MS = 5_000;
/** At most this often, `tick` looks for expired locks and removed records, and retries the tiered records that could not be read. */
const CHECK_EVERY_MS = 1_000;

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

/** The numbers by which the controllers recognize a write that is late or comes from a previous leader. */
interface WriteFence {
  readonly leaderEpoch: number;
  /** How many times an administrator has reset the group's offsets. */
  readonly reset: number;
  /**
   * The sequence number of this leader's last write. The first write after a group was created or reset has the number 1. If the
   * controllers have no write of the group yet and get a higher number, that write belongs to a deleted group of the same name, and they
   * reject it.
   */
  write: number;
}

/**
 * The state of one share group in one partition that this broker leads: which member holds which records, and which records are finished
 * (never delivered again). Locks are in memory only, and members reclaim them from the next leader. The controllers store what is
 * finished, and reject writes from a previous leader.
 */
export class SharePartition implements WaitingFetch {
  readonly group: string;
  readonly partition: Partition;
  /** Set by simulations, which check the locks. */
  observer: LockObserver | null = null;
  /** The waiting ShareReclaim calls. Each is woken when the leadership, the log or the topic has changed. */
  readonly watchers = new Set<() => void>();
  readonly #components: ShareComponents;
  readonly #fence: WriteFence;
  /** The unfinished records with their locks and delivery counts. */
  readonly #deliveries: Deliveries;
  /** Finds further records in the log and adds them to `#deliveries`. */
  readonly #search: RecordSearch;
  readonly #batches: TieredBatches;
  /**
   * Whether the records of each key are delivered in order. An unfinished record then blocks its key: later records with that key are not
   * delivered.
   */
  readonly #keepsOrder: boolean;
  /** Fetches that wait for records, the longest waiting first. */
  readonly #waitingFetches = new Set<() => void>();
  /** The end of the progress that an earlier leader stored; null if this state does not continue an earlier leader's, as after a reset. */
  #inheritedEnd: number | null = null;
  /** Null unless this leader is waiting for members to reclaim their locks. */
  #handover: LockHandover | null = null;
  /** When locks and the start of the log were last checked. */
  #checkedMs = 0;
  /** When a member last fetched. */
  #fetchedMs: number;
  /** When {@link closeIfDeleted} last asked the controllers. */
  #askedMs = Number.NEGATIVE_INFINITY;
  #closed: ProtocolError | null = null;
  /**
   * Null unless the last scan stopped to wait for a download from tiered storage. The next scan is then due when the partition's counter
   * `downloadsEnded` reaches this value.
   */
  #awaitedDownload: number | null = null;
  /** Whether a write to the controllers is in flight. */
  #isWriting = false;
  /** The last check whether the group was reset or deleted; null if the next fetch has to check again. */
  #resetCheck: Promise<void> | null = Promise.resolve();
  /** The settings of the group, and the index of the metadata that they were read from. */
  #cachedSettings: { readonly index: number; readonly values: GroupConfig } | null = null;

  private constructor(components: ShareComponents, group: string, source: ShareSource, fence: WriteFence, deliveries: Deliveries) {
    this.#components = components;
    this.group = group;
    this.partition = source.partition;
    this.#keepsOrder = source.keepsOrder;
    this.#fence = fence;
    this.#deliveries = deliveries;
    deliveries.lastLockId = components.random.below(2 ** 32);
    this.#search = new RecordSearch(components, group, source, deliveries);
    this.#batches = new TieredBatches(components.records, this.partition, () => this.#resumeTiered());
    this.#fetchedMs = components.clock.monotonicMs();
    this.partition.addReader(this);
  }

  /** Loads the group's progress from the controllers. A group without progress starts where share.auto.offset.reset says.
   * @throws ProtocolError of the controllers, or because this broker does not lead the partition */
  static async open(components: ShareComponents, group: string, partition: Partition, timeoutMs: number): Promise<SharePartition> {
    const { epoch: leaderEpoch, startOffset: epochStartOffset } = partition.requireLeader();
    const groupPartition = { group, topicId: uuidToBytes(partition.topicId), partition: partition.index, leaderEpoch };
    // Records below `progress.end` are finished, except those in `blocks`, which each cover a range of offsets.
    const { progress, blocks, configs, reclaimingMembers } = await components.controllerLink.command(
      "readShareProgress",
      groupPartition,
      timeoutMs,
    );
    const groupOverrides = new Map(configs.flatMap(({ name, value }) => (value === undefined ? [] : [[name, value] as const])));
    const { shareIsolationLevel: isolation, shareOrder, shareAutoOffsetReset } = groupConfig(components.config, groupOverrides);
    const source = { partition, isolation, keepsOrder: shareOrder === "key" };
    const { reset = 0, write = 0 } = progress ?? {};
    // `fence.write` is the number of the last write. If the stored progress is from this leader epoch, the numbering continues. In a new
    // epoch, the next write gets the number 1 if the group has no write yet, and otherwise 2 (see `WriteFence.write`).
    const fence = { leaderEpoch, reset, write: progress?.leaderEpoch === leaderEpoch ? write : Math.min(write, 1) };
    // An end of -1 means that the group's offsets were deleted, so it starts like a new group.
    const hasBegun = progress !== undefined && progress.end >= 0;
    const deliveries = await (hasBegun
      ? restoreDeliveries(components, source, progress, blocks)
      : initialDeliveries(components, source, shareAutoOffsetReset));
    // No leader has written the group's progress in this partition to the controllers yet, so the first write must include its start
    // offset.
    if (write === 0) deliveries.markStartUnreported();
    const opened = new SharePartition(components, group, source, fence, deliveries);
    // Members can hold earlier locks only if an earlier leader wrote the progress.
    if (!hasBegun || write === 0 || progress.leaderEpoch === leaderEpoch) return opened;
    opened.#inheritedEnd = progress.end;
    if (reclaimingMembers.length > 0)
      opened.#handover = new LockHandover(epochStartOffset, reclaimingMembers, components.clock.monotonicMs(), opened.lockMs);
    return opened;
  }

  get leaderEpoch(): number {
    return this.#fence.leaderEpoch;
  }

  get continuesEarlierLeader(): boolean {
    return this.#inheritedEnd !== null;
  }

  /**
   * Whether this broker still leads the partition in the same epoch, and {@link close} was not called. A rejected write also calls `close`.
   */
  get isOpen(): boolean {
    return this.#closed === null && this.partition.leaderEpoch === this.#fence.leaderEpoch;
  }

  /** @throws ProtocolError NOT_LEADER_OR_FOLLOWER, or why the controllers have rejected a write */
  requireOpen(): void {
    if (this.#closed !== null) throw this.#closed;
    const { leaderEpoch } = this.#fence;
    if (this.partition.requireLeader().epoch !== leaderEpoch)
      throw new ProtocolError("NOT_LEADER_OR_FOLLOWER", `The leadership in epoch ${leaderEpoch} has ended: try again`);
  }

  /** The reason given to {@link close}; null until then. */
  get closeReason(): ProtocolError | null {
    return this.#closed;
  }

  /** Whether there are changes that the controllers have not confirmed. */
  get hasUnreportedChanges(): boolean {
    return this.#isWriting || this.#deliveries.hasChanges;
  }

  /** Whether a write is urgent: finished records block their keys until it is committed, and there are changes to write. */
  get mustWrite(): boolean {
    return this.#deliveries.hasBlockedKeys && this.#deliveries.hasChanges;
  }

  /**
   * Whether a request is waiting, a handover of locks is under way, or any record is locked, blocks its key, or waits for its delivery
   * time, a retry, the object store or the dead-letter topic.
   */
  get isBusy(): boolean {
    const { lockedCount, delayedCount, hasSetAside, hasDead, hasBlockedKeys } = this.#deliveries;
    const isWaiting = this.#waitingFetches.size > 0 || this.watchers.size > 0 || this.#handover !== null;
    return lockedCount > 0 || delayedCount > 0 || hasSetAside || hasDead || hasBlockedKeys || isWaiting;
  }

  /** How long ago a member last fetched; 0 while the partition is busy. */
  idleMs(nowMs: number): number {
    return this.isBusy ? 0 : nowMs - this.#fetchedMs;
  }

  /** How many records are in memory: those that the group has seen and not finished. */
  get size(): number {
    return this.#deliveries.size;
  }

  get hasLocks(): boolean {
    return this.#deliveries.lockedCount > 0;
  }

  get waitingCount(): number {
    return this.#deliveries.waitingCount;
  }

  /**
   * Counts for metrics and descriptions of the group: locked records (`taken`), records that wait for their delivery time or a retry,
   * redeliveries (`repeated`), and dead records (`givenUp`). The controllers do not store them.
   */
  get activity(): pb.ShareActivity {
    const { lockedCount, delayedCount, redeliveryCount, givenUpCount } = this.#deliveries;
    const blockedReason = this.#isSwitchingToKeyOrder
      ? `Share group "${this.group}" was switched to share.order=key. It gets no further records of partition ${this.partition.index} of topic "${this.partition.topicName}" until the ${lockedCount} that are in progress have ended`
      : this.#search.blockedReason;
    return { taken: lockedCount, waiting: delayedCount, repeated: redeliveryCount, givenUp: givenUpCount, blockedReason };
  }

  close(reason: ProtocolError): void {
    if (this.#closed !== null) return;
    this.#closed = reason;
    this.partition.removeReader(this);
    this.onPartitionChanged();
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
    this.#resetCheck ??= this.#closeIfReset();
    await this.#resetCheck;
    if (!this.#isScanHeldUp) await this.#scan(room.maxRecords);
    this.requireOpen();
    try {
      return await this.#acquireAvailable(member, room, isAbandoned);
    } catch (error) {
      if (!isRemoteError(error)) throw error;
      // Withhold the tiered records for now. Otherwise every fetch would fail at the same tiered record, and the group would not get the
      // records on the local disk either.
      this.#deliveries.setAsideBelow(this.partition.log.startOffset);
      if (error instanceof DownloadPendingError) return null;
      throw error;
    }
  }

  /**
   * Whether the group was switched to share.order=key after this share partition was loaded. The keys of the records that were scanned
   * before are unknown, so the share partition delivers nothing more until it has been loaded again.
   */
  get #isSwitchingToKeyOrder(): boolean {
    return !this.#keepsOrder && this.#settings.shareOrder === "key";
  }

  /**
   * Closes the share partition, so that the next fetch loads it again, but only once no lock and no unreported change would be lost. Locks
   * do not survive a reload, because members reclaim them only after a leader change.
   */
  #reloadIfDrained(): void {
    if (this.#deliveries.lockedCount > 0 || this.#handover !== null || this.hasUnreportedChanges) return;
    const message = `Share group "${this.group}" was switched to ordering by key, so its state must be reloaded: try again`;
    this.close(new ProtocolError("NOT_LEADER_OR_FOLLOWER", message));
  }

  async #scan(wanted: number): Promise<void> {
    const { downloadsEnded } = this.partition;
    try {
      await this.#search.findUntil(wanted, () => this.requireOpen());
      // Clear this only after the scan has succeeded. If it were cleared before, concurrent fetches would each see that there may be
      // records, retry without waiting, and block the event loop.
      this.#awaitedDownload = null;
    } catch (error) {
      if (!(error instanceof DownloadPendingError)) throw error;
      this.#awaitedDownload = downloadsEnded + 1;
    }
  }

  /**
   * Whether the scan must wait for the end of the lock handover. The scan reads past the withheld records to reach newer records, but stops
   * once as many are withheld as the group may lock, so that it does not read the group's whole lag into memory.
   */
  get #isScanHeldUp(): boolean {
    return this.#handover !== null && this.#deliveries.setAsideCount >= this.#limits().taken;
  }

  /** Gives a member back the locks that it got from earlier leaders. The handover then no longer waits for that member.
   * @returns the offsets whose lock the member does not get, because the group has `finished` them or for another reason (`lost`)
   * @throws ProtocolError when this broker does not lead any more, or cannot read the records yet */
  async reclaim(member: string, locks: readonly pb.ReclaimedLock[]): Promise<Pick<pb.ReclaimedPartition, "lost" | "finished">> {
    const { record, startOffset: epochStartOffset } = this.partition.requireLeader();
    // After an unclean election, an offset may belong to another record than the one that the member has. So a lock can be reclaimed only
    // if it was given in `completeSinceEpoch` or later, which is the leader epoch since which all elections of the partition were clean.
    const { completeSinceEpoch = this.leaderEpoch } = record;
    const inheritedEnd = this.#inheritedEnd ?? -1;
    const claims = locks.filter(
      ({ offset, leaderEpoch }) => inheritedEnd >= 0 && leaderEpoch >= completeSinceEpoch && offset < epochStartOffset,
    );
    if (claims.length > 0) {
      this.#handover?.prolong(this.#components.clock.monotonicMs());
      const lastOffset = claims.reduce((last, { offset }) => Math.max(last, offset), 0);
      const wasEndKnown = this.partition.highWatermark >= epochStartOffset;
      await this.#search.findThrough(lastOffset, { ignoresLimit: this.#handover !== null }, () => this.requireOpen());
      if (!wasEndKnown && this.#deliveries.firstUnseenOffset <= lastOffset)
        throw new ProtocolError(
          "OFFSET_NOT_AVAILABLE",
          `The new leader does not yet know that offset ${lastOffset} is committed: try again`,
        );
    }
    this.requireOpen();
    const lockEndMs = this.#lockEndMs();
    const granted = this.#deliveries.reclaim(member, claims, lockEndMs, this.#limits(), this.#handover !== null);
    this.observer?.onReclaimed(member, granted, lockEndMs);
    this.#handover?.onReported(member);
    this.#endHandoverIfOver();
    const finished = claims.filter(({ offset }) => offset < inheritedEnd && this.#deliveries.isFinished(offset));
    const settled = new Set([...granted, ...finished]);
    return { lost: locks.flatMap((lock) => (settled.has(lock) ? [] : lock.offset)), finished: finished.map(({ offset }) => offset) };
  }

  #endHandoverIfOver(): void {
    const { clock, isConnected } = this.#components;
    if (!this.#handover?.isOver(clock.monotonicMs(), (member) => isConnected(this.group, member))) return;
    this.#handover = null;
    // Force a write, which stores this leader's epoch. If this leader loads the state again later, it then does not start a second
    // handover.
    this.#deliveries.markStartUnreported();
    this.#deliveries.resumeSetAside();
    this.wakeNext();
  }

  /** Makes the tiered records that could not be read available again, unless a download or the lock handover is still running. */
  #resumeTiered(): void {
    if (!this.#deliveries.hasSetAside || this.#handover !== null || this.#batches.isDownloading) return;
    this.#deliveries.resumeSetAside();
    this.wakeNext();
  }

  async #acquireAvailable(
    member: string,
    { maxRecords, maxBytes, maxSentBytes, fetchedBefore, fetchId, deliveryLimit = this.deliveryLimit }: FetchRoom,
    isAbandoned: () => boolean,
  ): Promise<TakenRecords | null> {
    if (this.#handover !== null) this.#deliveries.setAsideBelow(this.#handover.endOffset);
    const lockEndMs = this.#lockEndMs();
    const taken = this.#deliveries.acquire(member, maxRecords, lockEndMs, this.#limits(deliveryLimit), fetchedBefore, fetchId);
    if (taken.length === 0) return null;
    const lock = { lockId: this.#deliveries.lastLockId };
    // The number of acquired records that go into the response. The `finally` block releases the others without counting their delivery.
    let kept = 0;
    // While the records are read from the log, the member may leave or its locks may expire, and other members may get them.
    const held = (some: readonly AcquiredRecord[]): AcquiredRecord[] =>
      some.filter(({ offset }) => this.#deliveries.firstNotHeld(member, offset, offset, lock) === null);
    try {
      const {
        parts: batches,
        bytes,
        expandedBytes,
        count,
        gone,
        corrupt,
      } = await this.#components.records.readAcquired(this.partition, taken, { maxBytes, maxSentBytes }, this.#batches.readAt);
      if (isAbandoned()) return null;
      kept = count;
      const read = held(taken.slice(0, count));
      for (const { offset } of read)
        if (corrupt.has(offset)) this.#deliveries.reject(offset, offset, this.#limits());
        else if (gone.has(offset)) this.#finishGone(offset);
      const given = read.filter(({ offset }) => !gone.has(offset));
      if (given.length === 0) return null;
      const runs = runsOfTaken(given);
      this.observer?.onAcquired(member, runs, lockEndMs);
      const endsFetch = runs.some(({ deliveries }) => isSuspect(deliveries, deliveryLimit));
      return { records: Buffer.concat(batches, bytes), expandedBytes, taken: runs, count: given.length, lockId: lock.lockId, endsFetch };
    } finally {
      for (const { offset } of held(taken.slice(kept))) this.#deliveries.releaseUntouched(offset, offset);
    }
  }

  #finishGone(offset: number): void {
    this.#deliveries.finish(offset, offset);
    // The record counts as lost only if it is below the log start. Any other record was removed by compaction, and the group gets the later
    // record with the same key.
    if (offset < this.partition.startOffset) this.#deliveries.removedCount++;
  }

  /** Finishes the records that were removed from the log since the last check. */
  finishRemoved(): void {
    if (this.#search.forgetRemoved()) this.wakeNext();
  }

  /** How many unfinished records were found to be removed from the log since the last call. */
  takeRemovedCount(): number {
    const count = this.#deliveries.removedCount;
    this.#deliveries.removedCount = 0;
    return count;
  }

  /** The dead records that were finished without a dead letter since the last call; null if there are none. */
  takeDropped(): DroppedRecords | null {
    const { dropped } = this.#deliveries;
    this.#deliveries.dropped = null;
    return dropped;
  }

  holdsAll(member: string, outcomes: readonly pb.ShareOutcome[]): boolean {
    return outcomes.every((outcome) => this.#deliveries.firstNotHeld(member, outcome.firstOffset, outcome.lastOffset, outcome) === null);
  }

  /**
   * Returns the acknowledgements without the offsets below the group's start offset. All records below that offset are finished already.
   */
  withoutFinishedStart(member: string, outcomes: readonly pb.ShareOutcome[]): readonly pb.ShareOutcome[] {
    // Finding the start offset visits all unfinished records, which the usual acknowledgement should not pay for.
    if (this.holdsAll(member, outcomes)) return outcomes;
    const { start } = this.#deliveries;
    return outcomes.flatMap((outcome) =>
      outcome.lastOffset < start ? [] : { ...outcome, firstOffset: Math.max(outcome.firstOffset, start) },
    );
  }

  /**
   * Makes the next fetch ask the controllers whether the group was reset or deleted. Call this when the group may have been empty since the
   * last fetch, because an administrator can reset or delete an empty group.
   */
  requestResetCheck(): void {
    this.#resetCheck = null;
  }

  /**
   * Closes the share partition if its group was deleted or reset. A broker is not told of either, and delayed records could keep the share
   * partition in memory for months. So while records wait and nobody fetches, this method asks the controllers once in each `intervalMs`.
   */
  closeIfDeleted(nowMs: number, intervalMs: number): void {
    if (this.waitingCount === 0 || nowMs - Math.max(this.#fetchedMs, this.#askedMs) < intervalMs) return;
    this.#askedMs = nowMs;
    this.#closeIfReset().catch((error: unknown) => {
      // After any other error, the next interval brings another attempt.
      if (error instanceof ProtocolError && error.error === "GROUP_ID_NOT_FOUND") this.#closeAsOutdated();
    });
  }

  #closeAsOutdated(): void {
    const message = `Share group "${this.group}" was reset or deleted, so its state must be reloaded: try again`;
    this.close(new ProtocolError("NOT_LEADER_OR_FOLLOWER", message));
  }

  /** @throws ProtocolError of the controllers */
  async #closeIfReset(): Promise<void> {
    try {
      const { leaderEpoch, reset } = this.#fence;
      const groupPartition = {
        group: this.group,
        topicId: uuidToBytes(this.partition.topicId),
        partition: this.partition.index,
        leaderEpoch,
      };
      const { progress } = await this.#components.controllerLink.command("readShareProgress", groupPartition, RESET_CHECK_TIMEOUT_MS);
      // A different `reset` means that the offsets were reset. No stored write means that the group was deleted, because at least one write
      // was stored by the time this share partition was opened.
      if (progress?.reset === reset && progress.write > 0) return;
      this.#closeAsOutdated();
    } catch (error) {
      this.#resetCheck = null;
      throw error;
    }
  }

  /** Applies a member's acknowledgements.
   * @returns whether the change must be written to the controllers
   * @throws ProtocolError INVALID_RECORD_STATE when the member does not hold the locks of all these records; then nothing has changed */
  acknowledge(member: string, outcomes: readonly pb.ShareOutcome[]): boolean {
    this.requireOpen();
    if (!this.#settings.shareRenewAcknowledgeEnable && outcomes.some(({ kind }) => kind === pb.ShareOutcome_Kind.RENEW))
      throw new ProtocolError(
        "INVALID_REQUEST",
        `Share group "${this.group}" does not allow locks to be renewed (share.renew.acknowledge.enable)`,
      );
    for (const outcome of outcomes) {
      const notHeld = this.#deliveries.firstNotHeld(member, outcome.firstOffset, outcome.lastOffset, outcome);
      if (notHeld !== null)
        throw new ProtocolError(
          "INVALID_RECORD_STATE",
          `Member "${member}" of share group "${this.group}" does not hold the lock on the record at offset ${notHeld} of partition ${this.partition.index} of topic ${this.partition.topicName}: the lock has expired, or the record was already acknowledged`,
        );
    }
    // A member that has acquired a record again, as after a restart of this broker, may acknowledge both deliveries in one request. The
    // first acknowledgement would end the lock, and the second would be confirmed without any effect.
    const repeated = firstRepeatedOffset(outcomes);
    if (repeated !== null)
      throw new ProtocolError(
        "INVALID_RECORD_STATE",
        `Member "${member}" of share group "${this.group}" acknowledges the record at offset ${repeated} of partition ${this.partition.index} of topic ${this.partition.topicName} twice in one request`,
      );
    this.observer?.onAcknowledged(member, outcomes, this.#lockEndMs());
    const limits = this.#limits();
    const { clock } = this.#components;
    const now = { monotonicMs: clock.monotonicMs(), wallMs: clock.wallMs() };
    // For a release, `pauseMs` delays the next delivery.
    // `untouched` says that the member has not begun to process the released records, so the delivery does not count.
    for (const { firstOffset: first, lastOffset: last, kind, pauseMs, untouched, deadLettered } of outcomes) {
      if (kind === pb.ShareOutcome_Kind.ACCEPT) this.#deliveries.finish(first, last);
      else if (kind === pb.ShareOutcome_Kind.REJECT) this.#deliveries.reject(first, last, limits, deadLettered);
      else if (kind === pb.ShareOutcome_Kind.RENEW) this.#deliveries.renew(first, last, this.#lockEndMs());
      else this.#deliveries.release(first, last, limits, pauseMs > 0 ? { from: now, pauseMs } : null, untouched);
    }
    this.wakeNext();
    // Renewals and untouched releases without a pause change only locks, which are not stored.
    return outcomes.some(({ kind, untouched, pauseMs }) => kind !== pb.ShareOutcome_Kind.RENEW && (!untouched || pauseMs > 0));
  }

  /** Extends the locks of all records that a member holds, if the group allows renewals. */
  renewLocks(member: string): void {
    if (this.#settings.shareRenewAcknowledgeEnable) this.#deliveries.renewAll(member, this.#lockEndMs());
  }

  /** Releases all records of a member that may have begun to process them. These deliveries are counted. */
  releaseMember(member: string): void {
    this.observer?.onMemberLeft(member);
    if (this.#deliveries.unlock((record) => record.member === member, this.#limits()) > 0) this.wakeNext();
  }

  /** Releases all records of a member that has not begun to process them. These deliveries are not counted. */
  releaseMemberUntouched(member: string): void {
    this.observer?.onMemberLeft(member);
    this.#deliveries.releaseAllUntouched(member);
    this.#handover?.onReported(member);
    this.wakeNext();
  }

  /** Releases the records of fetches whose response has not reached the member. These deliveries are not counted. */
  releaseLost(member: string, fetchIds: readonly number[]): void {
    const outcomes = this.#deliveries
      .lockedByFetches(member, fetchIds)
      .map((offset) =>
        pb.ShareOutcome.create({ firstOffset: offset, lastOffset: offset, kind: pb.ShareOutcome_Kind.RELEASE, untouched: true }),
      );
    if (outcomes.length > 0 && this.isOpen) this.acknowledge(member, outcomes);
  }

  /** Releases the records of a member except those at the offsets in `started`. These deliveries are not counted. */
  releaseUnstarted(member: string, started: ReadonlySet<number>): void {
    this.observer?.onMemberLeft(member);
    this.#deliveries.releaseAllUntouched(member, started);
    this.wakeNext();
  }

  /**
   * Releases records whose lock has expired, makes those available whose delivery time or retry is due, and finishes those that were
   * removed from the log. Call this regularly while the partition is busy.
   * @returns whether to write to the controllers now
   */
  tick(nowMs: number, wallMs: number): boolean {
    this.#endHandoverIfOver();
    if (this.#isSwitchingToKeyOrder) this.#reloadIfDrained();
    if (this.#deliveries.endDueWaits(wallMs, nowMs)) this.wakeNext();
    if (nowMs - this.#checkedMs < CHECK_EVERY_MS) return this.mustWrite;
    this.#checkedMs = nowMs;
    this.#resumeTiered();
    const haveLocksExpired = this.#deliveries.unlock(({ lockedUntilMs }) => lockedUntilMs <= nowMs, this.#limits()) > 0;
    if (this.#search.forgetRemoved() || haveLocksExpired) this.wakeNext();
    return this.#deliveries.hasChanges;
  }

  /** Up to `max` dead records that have yet to be written to the group's dead-letter topic. */
  deadRecords(max: number): DeadRecord[] {
    return this.#deliveries.deadRecords(max);
  }

  get hasDead(): boolean {
    return this.#deliveries.hasDead;
  }

  /** Finishes dead records. Call this once they are in the dead-letter topic, or cannot be written there. */
  finishDead(dead: readonly DeadRecord[], outcome: { readonly areDropped: boolean }): void {
    this.#deliveries.finishDead(
      dead.map(({ offset }) => offset),
      outcome,
    );
    this.wakeNext();
  }

  /** Calls `wake` once there may be records. */
  wait(wake: () => void): void {
    this.#waitingFetches.add(wake);
  }

  stopWaiting(wake: () => void): void {
    this.#waitingFetches.delete(wake);
  }

  /**
   * Wakes the fetch that has waited longest, if there may be records or this share partition is closed. After taking its records, that
   * fetch wakes the next one.
   */
  wakeNext(): void {
    if (this.#closed === null && !this.mayHaveRecords) return;
    for (const wake of this.#waitingFetches) {
      this.#waitingFetches.delete(wake);
      return wake();
    }
  }

  /** Called when the partition's high watermark rises. */
  onCommitted(): void {
    this.wakeNext();
  }

  /** Wakes all waiting requests, because the leadership, the log or the topic has changed. */
  onPartitionChanged(): void {
    for (const wake of [...this.#waitingFetches, ...this.watchers]) wake();
  }

  /** Returns the changes since the last call, to be written to the controllers; null if there are none. */
  takeChange(): pb.ShareProgressChange | null {
    const changes = this.#deliveries.takeChanges(OFFSETS_PER_SHARE_BLOCK);
    if (changes === null) return null;
    this.#isWriting = true;
    const { leaderEpoch, reset } = this.#fence;
    const groupPartition = { group: this.group, topicId: uuidToBytes(this.partition.topicId), partition: this.partition.index };
    return {
      progress: { ...groupPartition, end: changes.end, reset, leaderEpoch, write: ++this.#fence.write, origin: undefined },
      blocks: Array.from(changes.blocks, ([block, runs]) =>
        encodeRuns(groupPartition, block, runs)
      ),
    };
  }

  /** Call this when the controllers have committed the last result of {@link takeChange}. */
  onChangeCommitted(): void {
    this.#isWriting = false;
    if (this.#deliveries.onChangesCommitted()) this.wakeNext();
  }

  /** Call this when a write has failed and may not have reached the controllers. The next change includes its blocks again. */
  onChangeFailed({ blocks }: pb.ShareProgressChange): void {
    this.#isWriting = false;
    for (const { block } of blocks) this.#deliveries.markBlockUnreported(block * OFFSETS_PER_SHARE_BLOCK);
  }

  /** Whether a fetch could acquire records now. */
  get mayHaveRecords(): boolean {
    const maxLocks = this.#limits().taken;
    if (this.#deliveries.lockedCount >= maxLocks || this.#isSwitchingToKeyOrder) return false;
    const isScanWaiting = this.#awaitedDownload !== null && this.partition.downloadsEnded < this.#awaitedDownload;
    return this.#deliveries.availableCount > 0 || (!isScanWaiting && !this.#isScanHeldUp && this.#search.mayFindMore);
  }

  get #settings(): GroupConfig {
    const { config, image } = this.#components;
    if (this.#cachedSettings?.index !== image.index)
      this.#cachedSettings = { index: image.index, values: groupConfig(config, image.groupConfigs(this.group)) };
    return this.#cachedSettings.values;
  }

  #limits(deliveries = this.deliveryLimit): DeliveryLimits {
    const { sharePartitionMaxRecordLocks: taken, errorsDeadletterqueueTopicName } = this.#settings;
    return { taken, deliveries, hasDeadLetterTopic: errorsDeadletterqueueTopicName !== "" };
  }

  /** Limit on the delivery count of a record. */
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

/** The first offset whose lock more than one of the acknowledgements would end; null if there is none. */
function firstRepeatedOffset(outcomes: readonly pb.ShareOutcome[]): number | null {
  const ending = outcomes
    .filter(({ kind }) => kind !== pb.ShareOutcome_Kind.RENEW)
    .sort((one, other) => one.firstOffset - other.firstOffset);
  return ending.find(({ firstOffset }, at) => firstOffset <= (ending[at - 1]?.lastOffset ?? -1))?.firstOffset ?? null;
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
