import { abortable, deadline, messageOf, onAbort } from "@ottla/runtime";
import { ProtocolError, type pb } from "@ottla/protocol";
import { GroupError } from "../../errors.ts";
import type { TopicPartition } from "../../records.ts";
import type { ClassicAssignor } from "./classic/assignor.ts";
import { chooseGroupProtocol, offeredAssignors } from "./classic/choose-protocol.ts";
import { ClassicMember } from "./classic/classic-member.ts";
import type { Cursor, Partition } from "../partition.ts";
import type { PartitionSource } from "../partition-source.ts";
import { Partitions } from "../partitions.ts";
import { GroupEndDetector } from "./group-end.ts";
import { Handover, type HandoverOptions } from "./handover.ts";
import { HeartbeatMember } from "./heartbeat-member.ts";
import { notMemberError, refusalError } from "./member-errors.ts";
import type { MemberOptions } from "./member.ts";
import { MissingTopicsWatch } from "./missing-watch.ts";
import { ProgressWatch } from "./progress-watch.ts";
import { NoPartitionsWatch } from "./waiting-watch.ts";

/**
 * How long a consumer that leaves its group waits for the record that is being processed. After this time the other members get its
 * partitions anyway.
 */
const LAST_RECORD_TIMEOUT_MS = 30_000;
/** With `until: "end"`, a consumer that has read its own partitions checks the progress of the other members at this interval. */
const END_CHECK_INTERVAL_MS = 500;

type GroupPartitionsOptions = Omit<HandoverOptions, "partitions" | "member" | "onReady">;

/**
 * The partitions of a consumer that is a group member. Connects the heartbeats (`Member`), the starting and releasing of partitions after a
 * rebalance (`Handover`), and the watches that report a consumer that makes no progress.
 */
export class GroupPartitions implements PartitionSource {
  readonly partitions: Partitions;
  hasStarted = false;
  readonly #options: GroupPartitionsOptions;
  readonly #memberOptions: MemberOptions;
  /** Replaced before the first join if the group has the classic protocol. */
  #member: HeartbeatMember | ClassicMember;
  #isProtocolChosen = false;
  /** For `@ottla/streams`: on Kafka, makes the consumer use the classic protocol with this assignor. */
  classicAssignor: ClassicAssignor | null = null;
  #hasTasks = false;
  #takesOver = false;
  readonly #handover: Handover;
  readonly #progressWatch: ProgressWatch;
  /** null unless the consumer has the option `until: "end"`. */
  readonly #endDetector: GroupEndDetector | null;
  /** null with `until: "end"`, where a missing topic is an error. */
  readonly #missingTopicsWatch: MissingTopicsWatch | null;
  readonly #noPartitionsWatch: NoPartitionsWatch;
  /** Settles when the consumer has left the group because it had no reader: neither a `for await` loop nor a call of `consumer.run`. */
  #leavingWhileIdle: Promise<void> = Promise.resolve();
  #hasLeftIdle = false;
  #started: Promise<void> | null = null;
  /** Set while `start` waits for the first assignment; its functions end that wait. */
  #joining: { readonly joined: () => void; readonly refused: (error: Error) => void } | null = null;
  /**
   * Set when another process has taken the instance id. Joining again would fence that process in turn, so that waits until a
   * reader has got the error (`isReported`), and then for {@link allowRejoin}.
   */
  #fenced: { readonly error: GroupError; isReported: boolean } | null = null;
  /** The result of {@link leave}, which runs only once. */
  #finalLeave: Promise<void> | null = null;
  /** True while the consumer is leaving the group, for good or because it is idle. New assignments are ignored meanwhile. */
  #isLeaving = false;

  constructor(options: GroupPartitionsOptions) {
    this.#options = options;
    const { cluster, group, commits, signal } = options;
    this.partitions = new Partitions(options);
    this.#memberOptions = {
      cluster,
      settings: group,
      onAssignment: (topics) => {
        if (!this.#isLeaving) this.#handover.reconcile(topics);
      },
      onLost: (reason) => this.#onLost(reason),
      onRefused: (reason) => this.#onRefused(reason),
    };
    this.#member = new HeartbeatMember(this.#memberOptions);
    const onReady = (): void => this.#joining?.joined();
    this.#handover = new Handover({ ...options, partitions: this.partitions, member: () => this.#member, onReady });
    const { clock } = cluster.host;
    const { partitions } = this;
    this.#progressWatch = new ProgressWatch({ clock, group, onNoReader: () => this.#leaveWhileIdle() });
    this.#endDetector = options.settings.untilEnd ? new GroupEndDetector({ ...options, partitions }) : null;
    this.#missingTopicsWatch = options.settings.untilEnd ? null : new MissingTopicsWatch(cluster, group, signal);
    this.#noPartitionsWatch = new NoPartitionsWatch(cluster, group, () => partitions.all.length === 0, signal);
    commits.committer = this.#member;
    const stopListening = cluster.metadata.onChange(() => this.partitions.leadersMayHaveMoved());
    signal.addEventListener("abort", stopListening, { once: true });
  }

  /** Joins the group, unless that is done already. Resolves when the consumer has its first assignment, which may be empty.
   * @throws GroupError when the cluster refuses the consumer, or no broker answers in time */
  start(): Promise<void> {
    if (this.#fenced !== null) {
      this.#fenced.isReported ||= this.#progressWatch.isReaderActive;
      return Promise.reject(this.#fenced.error);
    }
    this.#started ??= this.#start().catch((error: unknown) => {
      this.#started = null; // the next call tries again
      throw error;
    });
    return this.#started;
  }

  /** Joins the group if necessary, and waits for the next records of one partition.
   * @returns null after an abort, or with `until: "end"` when the whole group has reached the end */
  async next(signal?: AbortSignal): Promise<Cursor | null> {
    const signals = signal === undefined ? [this.#options.signal] : [this.#options.signal, signal];
    if (signals.some(({ aborted }) => aborted)) return null;
    const ended = new AbortController();
    const stopListening = signals.map((each) => onAbort(each, () => ended.abort()));
    try {
      await abortable(this.start(), ended.signal);
      for (;;) {
        const cursor = await this.partitions.next(signal);
        if (cursor !== null || this.#endDetector === null || ended.signal.aborted) return cursor;
        // With `until: "end"`, this consumer has read its own partitions to the end. It goes on until the whole group has reached the end,
        // because another member may die and leave unread partitions to this one.
        if (await this.#endDetector.isReached(ended.signal)) return null;
        if (this.partitions.finished && !ended.signal.aborted) await this.partitions.waitForWake(END_CHECK_INTERVAL_MS);
      }
    } catch (error) {
      if (ended.signal.aborted) return null;
      if (this.#fenced !== null && error === this.#fenced.error) this.#fenced.isReported = true;
      throw error;
    } finally {
      for (const stop of stopListening) stop();
    }
  }

  /** Called when a `for await` loop or `consumer.run` begins and ends. */
  setReaderActive(isActive: boolean): void {
    if (isActive) this.allowRejoin();
    this.#progressWatch.isReaderActive = isActive;
  }

  /** Called when the program begins anew, with a reader or a seek. */
  allowRejoin(): void {
    // A seek by the reader itself only prepares to repeat a transaction.
    if (this.#fenced?.isReported === true && !this.#progressWatch.isReaderActive) this.#fenced = null;
    this.#hasLeftIdle = false;
    this.partitions.droppedRecords.onNewStart();
  }

  /** @throws GroupError if the consumer has left for lack of a reader, and so has forgotten which records it had delivered */
  requirePositions(): void {
    if (this.#hasLeftIdle && !this.isReleasing && this.partitions.droppedRecords.areRecent)
      throw this.#fenced?.error ?? notMemberError(this.#options.group, null);
  }

  /** Whether the consumer is leaving its group, and can still commit for its partitions. */
  get isReleasing(): boolean {
    return this.#isLeaving && this.partitions.all.length > 0;
  }

  /** Whether `onRevoked` is calling while the reader, which a rebalance does not stop, is busy with a record of the partition. */
  isBusyBesideOnRevoked({ processing }: Partition): boolean {
    return processing.isActive && this.#handover.isCalledByOnRevoked;
  }

  get fencedError(): GroupError | null {
    return this.#fenced?.error ?? null;
  }

  /** Resolves when `onAssigned`, `onRevoked` and `onLost` have ended. */
  get callbacksEnded(): Promise<void> {
    return this.#handover.callbacksEnded;
  }

  /** The member id. It changes when the group answers that it no longer knows this member. */
  get memberId(): string {
    return this.#member.id;
  }

  /**
   * Lets this member replace a former process with the same instance id, without waiting for that process's session to expire. Call it only
   * once that process is fenced. `transactionalId` is that of this process; empty if it has none.
   */
  takeOver(transactionalId: string): void {
    this.#takesOver = true;
    // A static member of a classic group always replaces its former process.
    if (this.#member instanceof HeartbeatMember) this.#member.takeOver(transactionalId);
  }

  /** Resolves when the cluster has recently confirmed that this consumer is still a member. */
  confirmMembership(): Promise<void> {
    return this.#member.confirmMembership();
  }

  /** For `@ottla/streams`: makes the group assign partitions by stream task. See {@link HeartbeatMember.tasks}. */
  set tasks(tasks: pb.Tasks) {
    this.#hasTasks = true;
    if (this.#member instanceof HeartbeatMember) this.#member.tasks = tasks;
  }

  markMemberIds(suffix: string): void {
    if (this.#member instanceof HeartbeatMember) this.#member.markIds(suffix);
  }

  /** For `@ottla/streams`: starts a rebalance of a classic group. */
  rejoin(): void {
    if (this.#member instanceof ClassicMember) this.#member.rejoin();
  }

  pause(chosen: readonly TopicPartition[] | undefined, paused: boolean): void {
    this.partitions.pause(chosen, paused);
  }

  /** Waits for the record in progress, commits what is processed and leaves the group. */
  leave(): Promise<void> {
    this.#finalLeave ??= this.#leave();
    return this.#finalLeave;
  }

  async #start(): Promise<void> {
    const { cluster, group, signal } = this.#options;
    const { clock } = cluster.host;
    const newLimit = (ms: number) => deadline(clock, ms, "Joining the group", signal);
    let limit = newLimit(cluster.requestTimeoutMs);
    // `limit.signal` also aborts when the consumer's own `signal` does, which is no timeout.
    const hasTimedOut = (): boolean => limit.signal.aborted && !signal.aborted;
    this.partitions.setFailure(null);
    try {
      await abortable(this.#leavingWhileIdle, limit.signal);
      await this.#endDetector?.captureEndOffsets(limit.signal);
      await this.#handover.prepare(limit.signal);
      await this.#chooseProtocol(limit.signal);
      const joined = new Promise<void>((resolve, reject) => (this.#joining = { joined: resolve, refused: reject }));
      this.#member.join();
      // A killed process may block the join until its session expires, which may take longer than `requestTimeoutMs`. So that time counts
      // from when the member last waited for others. The member or its coordinator limits that wait.
      const extendOrRethrow = (error: unknown): void => {
        const leftMs = Math.ceil(this.#member.waitedForOthersMs + cluster.requestTimeoutMs - clock.monotonicMs());
        if (!hasTimedOut() || leftMs <= 0) throw error;
        limit = newLimit(leftMs);
      };
      for (let isJoined = false; !isJoined;) await abortable(joined, limit.signal).then(() => (isJoined = true), extendOrRethrow);
      this.hasStarted = true;
      if (group.hooks?.staysWithoutReader !== true) this.#progressWatch.start();
      this.#missingTopicsWatch?.start();
      this.#noPartitionsWatch.start();
    } catch (error) {
      if (!hasTimedOut()) throw error;
      const why = cluster.connectionErrors ?? messageOf(this.#member.failure ?? error);
      this.#member.stop();
      this.#handover.dropAll();
      const within = `within ${cluster.requestTimeoutMs} ms (requestTimeoutMs)`;
      throw new GroupError("REQUEST_TIMED_OUT", group.group, `Cannot join group "${group.group}" ${within}: ${why}`, error);
    } finally {
      limit.cancel();
      this.#joining = null;
    }
  }

  async #chooseProtocol(signal: AbortSignal): Promise<void> {
    if (this.#isProtocolChosen) return;
    const { cluster, group, commits } = this.#options;
    // The signal ends the wait before this timeout does.
    const limits = { signal, timeoutMs: 2 * cluster.requestTimeoutMs };
    try {
      const { hasClassicGroups } = await cluster.detectTraits(limits);
      this.#warnOfIgnoredOptions();
      if (hasClassicGroups && (this.#needsClassic || (await chooseGroupProtocol(cluster, group, limits)) === "classic")) {
        this.#member = new ClassicMember(
          this.#memberOptions,
          this.classicAssignor === null ? offeredAssignors(group) : [this.classicAssignor],
        );
        commits.committer = this.#member;
      }
    } catch (error) {
      throw error instanceof ProtocolError && !signal.aborted ? refusalError(group, error) : error;
    }
    signal.throwIfAborted();
    this.#isProtocolChosen = true;
  }

  /** With Kafka's consumer protocol, a static member cannot replace a killed process before the session of that has expired. */
  get #needsClassic(): boolean {
    const { instanceId, groupProtocol, assignor } = this.#options.group;
    const isFreeToChoose = groupProtocol === null && assignor !== "uniform";
    return this.classicAssignor !== null || (this.#takesOver && instanceId !== undefined && isFreeToChoose);
  }

  #warnOfIgnoredOptions(): void {
    const { cluster, group } = this.#options;
    // `@ottla/streams` passes the options for both protocols.
    if (this.#hasTasks || this.classicAssignor !== null) return;
    const fields = { group: group.group };
    if (!cluster.traits.hasClassicGroups)
      for (const option of group.classicOptions)
        cluster.warnOnce(fields, `${option} has no effect over gRPC, where the cluster assigns the partitions, also to Kafka clients`);
    if (!cluster.traits.removesDisconnectedMembers && group.hasOwnDisconnectTimeout)
      cluster.warnOnce(fields, "disconnectTimeoutMs has no effect over the Kafka protocol, where only the session timeout applies");
  }

  #onLost(reason: ProtocolError): void {
    const { cluster, group } = this.#options;
    const count = this.#handover.dropAll();
    if (count === 0) return;
    const what = `group "${group.group}" took ${count} partition${count === 1 ? "" : "s"} from this consumer, which will rejoin: ${reason.message}`;
    cluster.logger.error({ group: group.group, partitions: count, error: reason.message }, what);
    if (group.hooks?.rejoinsAfterCallbacks === true && !this.#isLeaving && this.partitions.lostInProgress.length > 0)
      void this.#rejoinAfterCallbacks();
  }

  async #rejoinAfterCallbacks(): Promise<void> {
    // If the group is not told, the session expires.
    await this.#member.leave().catch(() => {});
    const { signal } = this.#options;
    const ended = Promise.all(this.partitions.lostInProgress.map(({ processing }) => processing.idle()));
    await abortable(ended, signal).catch(() => {});
    if (!signal.aborted) this.#member.join();
  }

  #onRefused(reason: GroupError): void {
    if (reason.error === "FENCED_INSTANCE_ID" && this.hasStarted) this.#fenced = { error: reason, isReported: false };
    this.#started = null;
    this.#progressWatch.stop();
    this.#missingTopicsWatch?.stop();
    this.#noPartitionsWatch.stop();
    this.#handover.dropAll();
    // The error goes to `start` if that is waiting for the join, and otherwise to the reader.
    if (this.#joining === null) this.partitions.setFailure(reason);
    else this.#joining.refused(reason);
  }

  /** Leaves the group, so that other members get the partitions, until a loop or `run` reads from this consumer again. */
  #leaveWhileIdle(): void {
    const { cluster, group } = this.#options;
    const what = `no loop or run has read from this consumer for ${group.rebalanceTimeoutMs} ms (rebalanceTimeoutMs): it leaves group "${group.group}" until reading resumes`;
    cluster.logger.error({ group: group.group }, what);
    this.#started = null;
    this.#leavingWhileIdle = this.#leave();
    this.#hasLeftIdle = true;
  }

  async #leave(): Promise<void> {
    const { cluster, group } = this.#options;
    this.#progressWatch.stop();
    this.#missingTopicsWatch?.stop();
    this.#noPartitionsWatch.stop();
    this.#isLeaving = true;
    try {
      await this.#handover.releaseAll(LAST_RECORD_TIMEOUT_MS).catch(() => {}); // rejects only if the group took the partitions, which `onLost` has reported
      await this.#member.leave();
    } catch (error) {
      const what =
        "cannot notify the cluster that the consumer leaves its group; other members get its partitions when its session expires";
      cluster.logger.warn({ group: group.group, error: messageOf(error) }, what);
    } finally {
      this.#isLeaving = false;
    }
  }
}
