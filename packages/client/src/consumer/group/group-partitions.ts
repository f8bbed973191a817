import { abortable, deadline, messageOf, onAbort } from "@ottla/runtime";
import { ProtocolError } from "@ottla/protocol";
import { GroupError } from "../../errors.ts";
import type { TopicPartition } from "../../records.ts";
import { chooseGroupProtocol, offeredAssignors } from "./classic/choose-protocol.ts";
import { ClassicMember } from "./classic/classic-member.ts";
import type { Cursor, Partition } from "../partitions/partition.ts";
import type { PartitionSource } from "../partitions/partition-source.ts";
import { Partitions } from "../partitions/partitions.ts";
import { GroupEndDetector } from "./group-end.ts";
import { Handover, type HandoverOptions } from "./handover.ts";
import { HeartbeatMember } from "./heartbeat-member.ts";
import { notMemberError, refusalError } from "./member-errors.ts";
import type { Member, MemberOptions } from "./member.ts";
import { type Membership, type MembershipEvent, OUTSIDE, standingOf, stepMembership } from "./membership.ts";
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

interface GroupPartitionsOptions extends Omit<HandoverOptions, "partitions" | "member" | "onReady"> {
  /** Called when the consumer has left its group for lack of a reader. */
  readonly onLeftIdle: () => void;
}

/** What the callers of `start` wait for. */
class JoinAttempt {
  isOver = false;
  #resolve = (): void => {};
  #reject = (_: unknown): void => {};
  readonly result: Promise<void> = new Promise((resolve, reject) => {
    this.#resolve = resolve;
    this.#reject = reject;
  });

  complete(): void {
    this.isOver = true;
    this.#resolve();
  }

  fail(error: unknown): void {
    this.isOver = true;
    this.#reject(error);
  }
}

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
  #member: Member;
  #isProtocolChosen = false;
  #takesOver = false;
  #state: Membership = OUTSIDE;
  #join = new JoinAttempt();
  /** Resolves when the latest leave is over. */
  #left: Promise<void> = Promise.resolve();
  readonly #handover: Handover;
  /** The topics of sent-back dead letters that existed when reading began; null if the consumer reads none. */
  #sentBackKnown: Promise<string[]> | null = null;
  readonly #progressWatch: ProgressWatch;
  /** null unless the consumer has the option `until: "end"`. */
  readonly #endDetector: GroupEndDetector | null;
  /** They run exactly in the state "member". */
  readonly #watches: readonly { start(): void; stop(): void }[];

  constructor(options: GroupPartitionsOptions) {
    this.#options = options;
    const { cluster, group, commits, signal } = options;
    this.partitions = new Partitions(options);
    this.#memberOptions = {
      cluster,
      settings: group,
      onAssignment: (topics) => {
        if (this.#state.kind !== "leaving") this.#handover.reconcile(topics);
      },
      onLost: (reason) => this.#onLost(reason),
      onRefused: (reason) => this.#onRefused(reason),
    };
    this.#member = new HeartbeatMember(this.#memberOptions);
    const onReady = (): void => this.#dispatch({ kind: "assigned" });
    this.#handover = new Handover({ ...options, partitions: this.partitions, member: () => this.#member, onReady });
    const { clock } = cluster.host;
    const { partitions } = this;
    this.#progressWatch = new ProgressWatch({ clock, group, onNoReader: () => this.#leaveWhileIdle() });
    this.#endDetector = options.settings.untilEnd ? new GroupEndDetector({ ...options, partitions }) : null;
    this.#watches = [
      // The drop-in has no reader between two retries.
      ...(group.dropIn === null ? [this.#progressWatch] : []),
      // With `until: "end"` a missing topic is an error.
      ...(options.settings.untilEnd ? [] : [new MissingTopicsWatch(cluster, group, signal)]),
      new NoPartitionsWatch(cluster, group, () => partitions.all.length === 0, signal),
    ];
    commits.requests.commitAs(this.#member);
    commits.watch(() => partitions.all, signal);
    const stopListening = cluster.metadata.onChange(() => this.partitions.leadersMayHaveMoved());
    signal.addEventListener("abort", stopListening, { once: true });
  }

  /** Joins the group, unless that is done already. Resolves when the consumer has its first assignment, which may be empty.
   * @throws GroupError when the cluster refuses the consumer, or no broker answers in time */
  start(): Promise<void> {
    // A join would wait for that callback.
    if (this.isReleasing && this.#handover.isCalledByOnRevoked) return Promise.resolve();
    const { fencedError } = this;
    if (fencedError === null) this.#dispatch({ kind: "needed" });
    else if (this.#progressWatch.isReaderActive) this.#dispatch({ kind: "reported" });
    return fencedError === null ? this.#join.result : Promise.reject(fencedError);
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
      if (this.partitions.readsSentBack) this.#sentBackKnown ??= this.#readSentBack();
      for (;;) {
        const cursor = await this.partitions.next(signal);
        if (cursor !== null || this.#endDetector === null || ended.signal.aborted) return cursor;
        // With `until: "end"`, this consumer has read its own partitions to the end. It goes on until the whole group has reached the end,
        // because another member may die and leave unread partitions to this one.
        const sentBack = this.#sentBackKnown === null ? [] : await abortable(this.#sentBackKnown, ended.signal);
        if (await this.#endDetector.isReached(sentBack, ended.signal)) return null;
        if (this.partitions.finished && !ended.signal.aborted) await this.partitions.waitForWake(END_CHECK_INTERVAL_MS);
      }
    } catch (error) {
      if (ended.signal.aborted) return null;
      if (error === this.fencedError) this.#dispatch({ kind: "reported" });
      throw error;
    } finally {
      for (const stop of stopListening) stop();
    }
  }

  #readSentBack(): Promise<string[]> {
    const held = (): string[] => this.partitions.all.map(({ shown }) => shown.topic);
    return this.#handover.readSentBack(() => [...new Set([...(this.#endDetector?.topicNames ?? this.#options.group.names), ...held()])]);
  }

  /** Called when a `for await` loop or `consumer.run` begins and ends. */
  setReaderActive(isActive: boolean): void {
    if (isActive) this.allowRejoin();
    this.#progressWatch.isReaderActive = isActive;
  }

  /** Called when the program begins anew, with a reader or a seek. */
  allowRejoin(): void {
    // A seek by the reader itself only prepares to repeat a transaction.
    if (!this.#progressWatch.isReaderActive) this.#dispatch({ kind: "begun anew" });
    this.partitions.droppedRecords.onNewStart();
  }

  /** @throws GroupError if the consumer has left for lack of a reader, and so has forgotten which records it had delivered */
  requirePositions(): void {
    if (this.partitions.droppedRecords.areForgotten && !this.isReleasing)
      throw this.fencedError ?? notMemberError(this.#options.group, null);
  }

  /** Whether the consumer is leaving its group, and can still commit for its partitions. */
  get isReleasing(): boolean {
    return this.#state.kind === "leaving" && this.partitions.all.length > 0;
  }

  /** Whether `onRevoked` is calling while the reader, which a rebalance does not stop, is busy with a record of the partition. */
  isBusyBesideOnRevoked({ processing }: Partition): boolean {
    return processing.isActive && this.#handover.isCalledByOnRevoked;
  }

  get fencedError(): GroupError | null {
    const standing = standingOf(this.#state);
    return standing.kind === "fenced" ? standing.error : null;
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
    this.#member.takeOver?.(transactionalId);
  }

  /** Resolves when the cluster has recently confirmed that this consumer is still a member. */
  confirmMembership(): Promise<void> {
    return this.#member.confirmMembership();
  }

  onTasksChanged(change: { readonly rebalances: boolean }): void {
    this.#member.onTasksChanged(change);
  }

  pause(chosen: readonly TopicPartition[] | undefined, paused: boolean): void {
    this.partitions.pause(chosen, paused);
  }

  /** Waits for the record in progress, commits what is processed and leaves the group. */
  leave(): Promise<void> {
    this.partitions.droppedRecords.onClose();
    this.#dispatch({ kind: "close" });
    return this.#left;
  }

  #dispatch(event: MembershipEvent): void {
    const wasMember = this.#state.kind === "member";
    const { state, effect } = stepMembership(this.#state, event);
    this.#state = state;
    if (wasMember && state.kind !== "member") for (const watch of this.#watches) watch.stop();
    switch (effect?.kind) {
      case undefined:
        return;
      case "join":
        this.#join = new JoinAttempt();
        return void this.#pursue(this.#join);
      case "complete join":
        this.hasStarted = true;
        this.partitions.setFailure(null);
        for (const watch of this.#watches) watch.start();
        return this.#join.complete();
      case "fail join":
        return this.#join.fail(effect.error);
      case "fail reader":
        return this.partitions.setFailure(effect.error);
      case "leave":
        this.#left = this.#leave();
    }
  }

  /** Works towards the first assignment until the attempt is over. Never rejects. */
  async #pursue(attempt: JoinAttempt): Promise<void> {
    const { cluster, signal } = this.#options;
    const { clock } = cluster.host;
    const newLimit = (ms: number) => deadline(clock, ms, "Joining the group", signal);
    let limit = newLimit(cluster.requestTimeoutMs);
    // `limit.signal` also aborts when the consumer's own `signal` does, which is no timeout.
    const hasTimedOut = (): boolean => limit.signal.aborted && !signal.aborted;
    try {
      await abortable(this.#left, limit.signal);
      await this.#endDetector?.captureEndOffsets(limit.signal);
      await this.#handover.prepare(limit.signal);
      await this.#chooseProtocol(limit.signal);
      if (!attempt.isOver) this.#member.join();
      // A killed process may block the join until its session expires, which may take longer than `requestTimeoutMs`. So that time counts
      // from when the member last waited for others. The member or its coordinator limits that wait.
      const extendOrRethrow = (error: unknown): void => {
        const leftMs = Math.ceil(this.#member.waitedForOthersMs + cluster.requestTimeoutMs - clock.monotonicMs());
        if (!hasTimedOut() || leftMs <= 0) throw error;
        limit = newLimit(leftMs);
      };
      while (!attempt.isOver) await abortable(attempt.result, limit.signal).catch(extendOrRethrow);
    } catch (error) {
      if (!attempt.isOver) this.#dispatch({ kind: "join failed", error: hasTimedOut() ? this.#giveUpJoin(error) : error });
    } finally {
      limit.cancel();
    }
  }

  #giveUpJoin(timeout: unknown): GroupError {
    const { cluster, group } = this.#options;
    const why = cluster.connectionErrors ?? messageOf(this.#member.failure ?? timeout);
    this.#member.stop();
    this.#handover.dropAll();
    const within = `within ${cluster.requestTimeoutMs} ms (requestTimeoutMs)`;
    return new GroupError("REQUEST_TIMED_OUT", group.group, `Cannot join group "${group.group}" ${within}: ${why}`, timeout);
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
        this.#member = new ClassicMember(this.#memberOptions, offeredAssignors(group));
        commits.requests.commitAs(this.#member);
      }
    } catch (error) {
      throw error instanceof ProtocolError && !signal.aborted ? refusalError(group, error) : error;
    }
    signal.throwIfAborted();
    this.#isProtocolChosen = true;
  }

  /** With Kafka's consumer protocol, a static member cannot replace a killed process before the session of that has expired. */
  get #needsClassic(): boolean {
    const { instanceId, groupProtocol, assignor, stream } = this.#options.group;
    const isFreeToChoose = groupProtocol === null && assignor !== "uniform";
    return stream !== null || (this.#takesOver && instanceId !== undefined && isFreeToChoose);
  }

  #warnOfIgnoredOptions(): void {
    const { cluster, group } = this.#options;
    // `@ottla/streams` passes the options for both protocols.
    if (group.stream !== null) return;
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
    if (group.dropIn !== null && this.#state.kind !== "leaving" && this.partitions.lostInProgress.length > 0)
      void this.#rejoinAfterCallbacks();
  }

  /** A member of the drop-in whose callback hangs would otherwise get partitions that it never reads, and that callback could commit again. */
  async #rejoinAfterCallbacks(): Promise<void> {
    // If the group is not told, the session expires.
    await this.#member.leave().catch(() => {});
    const { signal } = this.#options;
    const ended = Promise.all(this.partitions.lostInProgress.map(({ processing }) => processing.idle()));
    await abortable(ended, signal).catch(() => {});
    if (!signal.aborted) this.#member.join();
  }

  #onRefused(reason: GroupError): void {
    this.#handover.dropAll();
    this.#dispatch({ kind: "refused", error: reason, fences: reason.error === "FENCED_INSTANCE_ID" && this.hasStarted });
  }

  /** Leaves the group, so that other members get the partitions, until a loop or `run` reads from this consumer again. */
  #leaveWhileIdle(): void {
    const { cluster, group } = this.#options;
    const what = `no loop or run has read from this consumer for ${group.rebalanceTimeoutMs} ms (rebalanceTimeoutMs): it leaves group "${group.group}" until reading resumes`;
    cluster.logger.error({ group: group.group }, what);
    this.partitions.droppedRecords.onLeftIdle();
    this.#dispatch({ kind: "idle" });
    void this.#left.then(this.#options.onLeftIdle);
  }

  async #leave(): Promise<void> {
    const { cluster, group } = this.#options;
    try {
      await this.#handover.releaseAll(LAST_RECORD_TIMEOUT_MS).catch(() => {}); // rejects only if the group took the partitions, which `onLost` has reported
      await this.#member.leave();
    } catch (error) {
      const what =
        "cannot notify the cluster that the consumer leaves its group; other members get its partitions when its session expires";
      cluster.logger.warn({ group: group.group, error: messageOf(error) }, what);
    } finally {
      this.#dispatch({ kind: "left" });
    }
  }
}
