import { BoundedMap, coalescedTimer, delay, NetworkError, type Timer } from "@ottla/host";
import type { BoundUsage } from "@ottla/metadata";
import { ProtocolError, pb, RECLAIMING_MEMBER_PREFIX, type Uuid, uuidFromBytes } from "@ottla/protocol";
import { groupLimits } from "@ottla/settings";
import { isMirror } from "../partition/mirror.ts";
import type { Partition } from "../partition/partition.ts";
import { DeadLetters, type DeadLetterComponents } from "./dead-letters/dead-letters.ts";
import { DisconnectedMembers } from "./members/disconnected-members.ts";
import type { LockObserver } from "./members/lock-observer.ts";
import { ProgressWriter } from "./progress/progress-writer.ts";
import { loadState } from "./progress/stored-progress.ts";
import { LostRecords } from "./dead-letters/lost-records.ts";
import { SharePartition } from "./share-partition.ts";
import type { ShareComponents } from "./share-components.ts";
import { UnfinishedLimit } from "./reading/unfinished-limit.ts";

/** The interval of the timer that calls {@link SharePartition.tick}, starts to write dead letters, and evicts idle share partitions. */
const TICK_MS = 100;
/** A share partition from which no member has fetched for this long is evicted from memory, unless it is busy. */
const EVICT_AFTER_MS = 60_000;
const OPEN_TIMEOUT_MS = 10_000;
/** If no member of a group has fetched for longer than this, the broker assumes that the group may have been empty meanwhile. */
const FETCH_GAP_MAX_MS = 15_000;
/** The pause before a failed write is retried. */
const RETRY_MS = 100;
/**
 * Limit on the entries of {@link ShareComponents.keyScans}. A limit is needed because nothing removes the scan of a group that stops
 * fetching.
 */
const MAX_KEY_SCANS = 1000;

interface FetchingMember {
  readonly group: string;
  /** Aborts when the member's connection closes. */
  readonly connection: AbortSignal;
  /** Aborted when the member leaves the group, or its program is blocked. */
  left: AbortController;
  /** Stops listening to `connection`, which can outlast many members and would otherwise keep them all in memory. */
  stopWatching(): void;
}

/**
 * Keeps a {@link SharePartition} for each share group and partition that this broker leads: loads it at the first fetch, expires its locks,
 * writes its changes to the controllers, and evicts it when it is idle.
 */
export class ShareGroups {
  /** Called each time a share partition is loaded. Only simulations set this. */
  observeLocks: ((partition: Partition) => LockObserver) | null = null;
  readonly lostRecords: LostRecords;
  readonly #components: ShareComponents;
  readonly #writer: ProgressWriter;
  readonly #deadLetters: DeadLetters;
  readonly #open = new Map<string, SharePartition>();
  readonly #members = new Map<string, FetchingMember>();
  readonly #disconnected = new DisconnectedMembers();
  /** For each group, the member that fetched last. The entry is removed when that member leaves. */
  readonly #lastFetch = new Map<string, { readonly member: string; readonly atMs: number }>();
  readonly #opening = new Map<string, Promise<SharePartition>>();
  #timer: Timer | null = null;
  #closed = false;

  constructor(components: Omit<ShareComponents, "isConnected" | "keyScans" | "unfinishedLimit"> & DeadLetterComponents) {
    const unfinishedLimit = new UnfinishedLimit(groupLimits(components.config).unfinishedRecords);
    const isConnected = (group: string, member: string): boolean => this.#members.has(memberKey(group, member));
    this.#components = { ...components, isConnected, keyScans: new BoundedMap(MAX_KEY_SCANS), unfinishedLimit };
    this.lostRecords = new LostRecords(components);
    this.#writer = new ProgressWriter(components.controllerLink);
    this.#deadLetters = new DeadLetters(components);
  }

  /** Returns the state of a group in a partition, and loads it from the controllers if it is not in memory.
   * @throws ProtocolError NOT_LEADER_OR_FOLLOWER, GROUP_ID_NOT_FOUND, and as {@link loadState} */
  open(group: string, partition: Partition): SharePartition | Promise<SharePartition> {
    partition.requireLeader();
    const key = keyOf(group, partition.topicId, partition.index);
    const open = this.#open.get(key);
    if (open?.isOpen) return open;
    const opening = this.#opening.get(key) ?? this.#openOne(key, group, partition).finally(() => this.#opening.delete(key));
    this.#opening.set(key, opening);
    return opening;
  }

  /**
   * Resolves once the controllers have committed all changes that were made in the share partition up to now. Retries while they are
   * unreachable.
   * @throws ProtocolError that closed the share partition, or the last retriable error, such as REQUEST_TIMED_OUT, if it is unknown at the
   *   deadline whether the changes are committed
   */
  async write(share: SharePartition, deadlineMs: number): Promise<void> {
    for (;;) {
      try {
        return await this.#writer.write(share);
      } catch (error) {
        if (!share.isOpen || this.#components.clock.monotonicMs() + RETRY_MS > deadlineMs) throw error;
        await delay(this.#components.clock, RETRY_MS);
      }
    }
  }

  /** Starts to write the changes of a share partition to the controllers, without waiting. If that fails, a later write includes them. */
  writeSoon(share: SharePartition): void {
    this.#writer.write(share).catch(() => {});
  }

  /**
   * Call this with each fetch of a member. It watches the connection, so that the records of a member whose process has died are
   * released before their locks expire.
   * @returns a signal that aborts when the member leaves
   */
  noteFetch(connection: AbortSignal, group: string, member: string): AbortSignal {
    const key = memberKey(group, member);
    const known = this.#members.get(key);
    const before = this.#lastFetch.get(group);
    const nowMs = this.#components.clock.monotonicMs();
    this.#lastFetch.set(group, { member, atMs: nowMs });
    if (known?.connection === connection) return known.left.signal;
    // If this member is new and no other has fetched recently, the group may have been empty. An empty group can be reset or deleted
    // without this broker being told, so its share partitions must check with the controllers.
    if (known === undefined && (before === undefined || nowMs - before.atMs > FETCH_GAP_MAX_MS))
      for (const share of this.#ofGroup(group)) share.requestResetCheck();
    known?.stopWatching();
    this.#disconnected.delete(key);
    const onEnd = (): void => {
      this.#forget(group, member);
      // Only a reset can mean that the process has died. A timeout may be caused by a paused process or by the network.
      const reason = connection.reason instanceof NetworkError ? connection.reason.reason : null;
      if (reason?.kind !== "reset" || reason.code === "ETIMEDOUT") return;
      // A share consumer of Kafka loses its records with its connection, as on Kafka. Our workers reconnect even while they are busy.
      if (!member.startsWith(RECLAIMING_MEMBER_PREFIX)) this.#releaseMember(group, member);
      else if (this.#timer !== null) this.#disconnected.add(key, { group, member });
    };
    connection.addEventListener("abort", onEnd, { once: true });
    const stopWatching = (): void => connection.removeEventListener("abort", onEnd);
    const fetching = { group, connection, left: new AbortController(), stopWatching };
    this.#members.set(key, fetching);
    return fetching.left.signal;
  }

  /** Extends the locks of all records that a member holds. */
  renewLocks(group: string, member: string): void {
    this.#disconnected.prolong(memberKey(group, member));
    for (const share of this.#ofGroup(group)) share.renewLocks(member);
  }

  /** Releases the records of fetches whose response has not reached the member. */
  releaseLost(group: string, member: string, fetchIds: readonly number[]): void {
    for (const share of this.#ofGroup(group)) share.releaseLost(member, fetchIds);
  }

  /** Ends the waiting fetches of a member whose program is blocked, and releases the records that it has not started. */
  releaseUnstarted(group: string, member: string, started: readonly pb.StartedRecord[]): void {
    const fetching = this.#members.get(memberKey(group, member));
    if (fetching !== undefined) {
      fetching.left.abort();
      fetching.left = new AbortController();
    }
    const offsets = new Map<string, Set<number>>();
    for (const { topicId, partition, offset } of started) {
      const key = keyOf(group, uuidFromBytes(topicId), partition);
      offsets.set(key, (offsets.get(key) ?? new Set<number>()).add(offset));
    }
    for (const [key, share] of this.#open) if (share.group === group) share.releaseUnstarted(member, offsets.get(key) ?? new Set());
  }

  /** Releases the records of a member that has left, and ends its waiting fetch.
   * @param options.countsAsDelivery whether the member may have begun to process the records, so that their delivery counts rise */
  leave(group: string, member: string, { countsAsDelivery = false } = {}): void {
    this.#members.get(memberKey(group, member))?.left.abort();
    this.#forget(group, member);
    if (countsAsDelivery) this.#releaseMember(group, member);
    else for (const share of this.#ofGroup(group)) share.releaseUnstarted(member, null);
  }

  /**
   * Call this when retention has deleted records of these partitions. It finds the groups that had not finished them, also groups without
   * members, so that the loss is reported now and not when a member next fetches. If this check fails, the loss is still reported at that
   * next fetch.
   */
  async onRecordsExpired(partitions: readonly Partition[]): Promise<void> {
    const { controllerLink, logger } = this.#components;
    const byKey = new Map(partitions.map((partition) => [keyOf("", partition.topicId, partition.index), partition]));
    const logFailure = (err: unknown): void =>
      logger.debug({ err }, "Cannot check whether retention has deleted unfinished records of share groups");
    const check = async (group: string): Promise<void> => {
      const progress = await controllerLink.command("describeShareOffsets", { group, partitions: [], withBlocks: false }, OPEN_TIMEOUT_MS);
      for (const { topicId, partition: index, startOffset } of progress.partitions) {
        const partition = byKey.get(keyOf("", uuidFromBytes(topicId), index));
        if (!partition?.leader || startOffset < 0 || startOffset >= partition.startOffset || this.#closed) continue;
        // Skip mirror topics. Opening the share partition would write the group's progress, and the mirror would then stop updating that
        // progress from the source cluster.
        if (isMirror(partition.settings)) continue;
        const share = await this.open(group, partition);
        if (share.search.forgetRemoved()) share.wakeNext();
        this.writeSoon(share);
      }
    };
    const listed = await controllerLink.command("listGroups", { withEmptyId: false, onlyInUse: {} }, OPEN_TIMEOUT_MS).catch(logFailure);
    for (const { group, type } of listed?.groups ?? [])
      if (type === pb.GroupType.SHARE && !this.#closed) await check(group).catch(logFailure);
  }

  /**
   * How much of the broker's limit of unfinished records is used. Locked and available records count toward that limit too, but a healthy
   * broker may have many of them, so they are included only while the limit blocks a group.
   */
  get usage(): BoundUsage {
    const { count, max } = this.#components.unfinishedLimit;
    const shares = [...this.#open.values()];
    const isBlocking = count >= max && shares.some(({ activity }) => activity.blockedReason !== undefined);
    const used = isBlocking ? count : shares.reduce((sum, { jobs }) => sum + jobs.waitingCount, 0);
    return { name: "waiting_jobs", used, limit: max };
  }

  /** The share partitions that are in memory. */
  all(): Iterable<SharePartition> {
    return this.#open.values();
  }

  /** The state of a group in a partition; undefined if it is not in memory. */
  find(group: string, topicId: Uuid, partition: number): SharePartition | undefined {
    const found = this.#open.get(keyOf(group, topicId, partition));
    return found?.isOpen ? found : undefined;
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#deadLetters.close();
    for (const share of this.#open.values()) share.close(shuttingDown());
    this.#open.clear();
  }

  async #openOne(key: string, group: string, partition: Partition): Promise<SharePartition> {
    const { startOffset: epochStartOffset } = partition.requireLeader();
    const state = await loadState(this.#components, group, partition, OPEN_TIMEOUT_MS);
    const opened = new SharePartition(this.#components, group, state, epochStartOffset);
    opened.observer = this.observeLocks?.(partition) ?? null;
    if (this.#closed) opened.close(shuttingDown());
    try {
      // The controllers must have stored the group's start offset before the first record is delivered, so we wait for the write. If an
      // earlier leader has stored progress, the start offset is stored already, and we must not wait. A write that times out would then
      // close the share partition. If the controllers had stored that write after all, the next load would find this leader's epoch in the
      // progress, and would not wait for members to reclaim their locks (see `LockHandover`).
      if (state.inherited !== null) this.writeSoon(opened);
      else await this.#writer.write(opened);
    } catch (error) {
      opened.close(idleOrNotLeader());
      throw error;
    }
    const replaced = this.#open.get(key);
    replaced?.close(idleOrNotLeader());
    if (replaced) this.lostRecords.collect(replaced);
    this.#open.set(key, opened);
    this.#recount();
    this.lostRecords.watch(opened);
    this.#timer ??= this.#tickLater();
    return opened;
  }

  #forget(group: string, member: string): void {
    const key = memberKey(group, member);
    this.#members.get(key)?.stopWatching();
    this.#members.delete(key);
    if (this.#lastFetch.get(group)?.member === member) this.#lastFetch.delete(group);
  }

  #ofGroup(group: string): Iterable<SharePartition> {
    return this.#open.values().filter((share) => share.group === group);
  }

  #releaseMember(group: string, member: string): void {
    for (const share of this.#ofGroup(group)) share.releaseMember(member);
  }

  #releaseDisconnected(): void {
    if (this.#disconnected.isEmpty) return;
    const connected = new Set(Array.from(this.#members.values(), ({ group }) => group));
    const locking = new Set([...this.#open.values()].flatMap(({ group, jobs }) => (jobs.locked.size > 0 ? group : [])));
    for (const { group, member } of this.#disconnected.takeOverdue(TICK_MS, connected, locking)) this.#releaseMember(group, member);
  }

  #recount(): void {
    if (this.#components.unfinishedLimit.recount(this.#open.values().map(({ jobs }) => jobs)))
      for (const share of this.#open.values()) share.wakeNext();
  }

  #tickLater(): Timer {
    return coalescedTimer(this.#components.clock, TICK_MS, () => {
      const nowMs = this.#components.clock.monotonicMs();
      const wallMs = this.#components.clock.wallMs();
      for (const [key, share] of this.#open) {
        // `tick` also asks for a write when locks have expired, so that the raised delivery counts survive a change of the leader.
        if (share.isOpen && share.isBusy && share.tick(nowMs, wallMs)) this.writeSoon(share);
        this.lostRecords.collect(share);
        if (share.jobs.dead.size > 0) this.#deadLetters.startWriting(share, () => this.writeSoon(share));
        if (share.isOpen) share.closeIfDeleted(nowMs, EVICT_AFTER_MS);
        if (share.isOpen && share.idleMs(nowMs) < EVICT_AFTER_MS) continue;
        if (share.isOpen && share.stored.isBehind) {
          // The controllers have not confirmed all changes. Write before evicting the share partition, or the next fetch would load a state
          // without them.
          this.writeSoon(share);
          continue;
        }
        share.close(idleOrNotLeader());
        this.#open.delete(key);
      }
      this.#releaseDisconnected();
      this.#recount();
      this.#timer = this.#open.size === 0 || this.#closed ? null : this.#tickLater();
    });
  }
}

function idleOrNotLeader(): ProtocolError {
  return new ProtocolError(
    "NOT_LEADER_OR_FOLLOWER",
    "This broker has unloaded the share group's state, because the group was idle or another broker leads the partition: try again",
  );
}

function shuttingDown(): ProtocolError {
  return new ProtocolError("NOT_LEADER_OR_FOLLOWER", "This broker is shutting down: try again at the next leader");
}

/** The length keeps the key unique even if a group id contains spaces. */
export function memberKey(group: string, member: string): string {
  return `${group.length} ${group} ${member}`;
}

function keyOf(group: string, topicId: Uuid, partition: number): string {
  return `${topicId}-${partition} ${group}`;
}
