import { abortable, backoffMs, delay } from "@ottla/runtime";
import { ProtocolError, uuidFromBytes, uuidToText, type ErrorName, type pb } from "@ottla/protocol";
import { untilSilentFor } from "../../connection/cluster.ts";
import { SUSPECT_AFTER_MS } from "../../transport/pending-requests.ts";
import type { Traits } from "../../transport/traits.ts";
import type { Committer } from "../offsets/offset-requests.ts";
import { Confirmation } from "./confirmation.ts";
import { HeartbeatRequests, JOIN_EPOCH } from "./heartbeat-requests.ts";
import { watchMatchedTopics } from "./matched-topics.ts";
import { deniedTopicsHint, notMemberError, refusalError } from "./member-errors.ts";
import type { Member, MemberOptions } from "./member.ts";

const RETRY = { firstMs: 50, maxMs: 1_000 };
/** Over gRPC the broker waits up to this long for a new assignment. A longer wait could delay the broker's shutdown. */
const MAX_WAIT_MS = 5_000;
const MIN_INTERVAL_MS = 100;
const LEAVE_SILENCE_MS = 5_000;
/** How long a member retries joining while a former process still holds its instance id. Longer than the default session timeout. */
const INSTANCE_WAIT_MS = 60_000;
const INSTANCE_RETRY_MS = 1_000;

/** Errors that say that the group has removed the member: its partitions may have other owners. */
const removedErrors: ReadonlySet<ErrorName> = new Set<ErrorName>(["UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH"]);

/**
 * A member of a group with the consumer protocol (KIP-848). Its heartbeats tell the cluster which partitions it holds; the responses carry
 * its target assignment. Over gRPC they are long polls; Kafka responds at once.
 */
export class HeartbeatMember implements Member {
  readonly #options: MemberOptions;
  readonly #requests: HeartbeatRequests;
  /** null until the next id is needed. */
  #id: string | null = null;
  #epoch = JOIN_EPOCH;
  #busy = false;
  #intervalMs = MAX_WAIT_MS;
  /** Ends the heartbeats; null while there are none. */
  #heartbeats: AbortController | null = null;
  /** Ends the pause before the next heartbeat. */
  #wake: () => void = () => {};
  readonly #confirmation: Confirmation;
  /** Set by {@link confirmMembership}: the next heartbeat is sent without a pause, and asks for an answer at once. */
  #isConfirming = false;
  readonly #waitingForAnswer = new Set<() => void>();
  /** How many times in a row the cluster has refused the instance id, because a former process still holds it. */
  #instanceRefusals = 0;
  /** Set while the member waits until the session of a former process with the same instance id has expired. */
  waitedForOthersMs = Number.NEGATIVE_INFINITY;
  removalCount = 0;
  failure: unknown = null;
  afterHeartbeat: Committer["afterHeartbeat"] = () => Promise.resolve();

  constructor(options: MemberOptions) {
    this.#options = options;
    this.#requests = new HeartbeatRequests(options.settings);
    this.#confirmation = new Confirmation(options.cluster);
  }

  async confirmMembership(): Promise<void> {
    // `identity()` is always truthy. It is called because it throws once this consumer is no longer a member.
    while (this.identity() && this.#confirmation.isDoubtful(this.#intervalMs)) {
      this.#isConfirming = true;
      this.#wake();
      await this.#nextAnswer();
    }
  }

  join(): void {
    if (this.#heartbeats !== null) return;
    this.#heartbeats = new AbortController();
    void this.#sendHeartbeats(this.#heartbeats.signal);
  }

  get id(): string {
    const { cluster, settings } = this.#options;
    return (this.#id ??= uuidToText(uuidFromBytes(cluster.host.random.uuid())) + (settings.stream?.idSuffix() ?? ""));
  }

  takeOver(transactionalId: string): void {
    // Only a member that has not joined yet needs to replace the former process.
    this.#requests.takesOver = this.#epoch === JOIN_EPOCH;
    this.#requests.transactionalId = transactionalId;
  }

  onTasksChanged(): void {
    this.#requests.onTasksChanged();
    this.#wake();
  }

  reportHeld(held: readonly pb.TopicPartitions[]): void {
    this.#requests.held = held;
    this.#wake();
  }

  /** Heartbeats are no long polls meanwhile, because a pending long poll would delay the heartbeat that reports the change. */
  reportReconciling(busy: boolean): void {
    this.#busy = busy;
    this.#wake();
  }

  identity(): pb.GroupMember {
    const { settings } = this.#options;
    if (this.#epoch > 0) return { memberId: this.id, instanceId: settings.instanceId, generation: this.#epoch };
    throw notMemberError(settings, this.failure);
  }

  isStale(error: ErrorName): boolean {
    return this.#traits.staleEpochErrors.includes(error);
  }

  async waitForEpochChange(epoch: number, signal: AbortSignal): Promise<void> {
    while (this.#epoch === epoch) await abortable(this.#nextAnswer(), signal);
  }

  async leave(): Promise<void> {
    if (this.#heartbeats === null) return;
    this.stop();
    try {
      await this.#options.cluster.call("consumerHeartbeat", this.#requests.leaveRequest(this.id), { silenceMs: LEAVE_SILENCE_MS });
    } catch (error) {
      if (!(error instanceof ProtocolError) || !removedErrors.has(error.error)) throw error;
    }
  }

  stop(): void {
    this.#heartbeats?.abort();
    this.#heartbeats = null;
    this.#requests.clearHeld();
    this.#requests.matched = null;
    this.#instanceRefusals = 0;
    this.#setEpoch(JOIN_EPOCH);
    this.#wake();
  }

  async #sendHeartbeats(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.cluster.host;
    // A full heartbeat has all fields; the others have only those that changed. The first heartbeat is full, and so is the one after an
    // error: the cluster may not have got the last changes, or its answer with a new assignment was lost.
    let isFull = true;
    let secondFullAtMs = Number.POSITIVE_INFINITY;
    let failures = 0;
    let refusedSinceMs: number | null = null;
    const { expression } = this.#options.settings;
    while (!signal.aborted) {
      // This is checked in each round, because `run` can name a dead-letter topic after the member has joined.
      if (this.#requests.sendsPattern && expression?.clusterMayMatchMore(this.#traits) === true) {
        await abortable(this.#matchTopics(signal), signal).catch(() => {});
        continue;
      }
      const startedMs = clock.monotonicMs();
      if (startedMs >= secondFullAtMs) [isFull, secondFullAtMs] = [true, Number.POSITIVE_INFINITY];
      const isUrgent = isFull || this.#requests.hasChanges || this.#busy || this.#isConfirming;
      const waitMs = isUrgent || !this.#traits.holdsHeartbeats ? 0 : Math.min(this.#intervalMs, MAX_WAIT_MS);
      try {
        const hasChanged = await this.#sendHeartbeat(isFull, waitMs, signal);
        await this.afterHeartbeat({ signal, silenceMs: this.#traits.heartbeatSlackMs });
        this.#options.settings.dropIn?.onHeartbeat(this.#epoch);
        isFull = false;
        failures = 0;
        refusedSinceMs = null;
        this.#instanceRefusals = 0;
        // A member that does not long-poll waits here instead, where a change can wake it.
        if (this.#busy || !this.#traits.holdsHeartbeats) await this.#pause(this.#intervalMs, signal);
        // If a broker answers earlier than asked and nothing has changed, the next heartbeat waits for the rest of the time.
        else if (waitMs > 0 && !hasChanged) await this.#pause(startedMs + waitMs - clock.monotonicMs(), signal);
      } catch (error) {
        if (signal.aborted) return;
        isFull = true;
        // The failed heartbeat may still be waiting at a broker that has not noticed the broken connection. A new assignment could go out
        // in the answer to that heartbeat, and be lost. So send a second full heartbeat when that wait is surely over: its answer repeats
        // the assignment.
        secondFullAtMs = clock.monotonicMs() + 2 * MAX_WAIT_MS;
        this.failure = error;
        if (error instanceof ProtocolError && removedErrors.has(error.error) && this.#epoch !== JOIN_EPOCH) this.#onRemoved(error);
        else if (error instanceof ProtocolError && error.error === "UNRELEASED_INSTANCE_ID") {
          // Log only the second refusal: at the first, the former process may just be leaving.
          if (++this.#instanceRefusals === 2) this.#logInstanceInUse();
          refusedSinceMs ??= startedMs;
          this.waitedForOthersMs = clock.monotonicMs();
          if (startedMs - refusedSinceMs >= INSTANCE_WAIT_MS) return this.#giveUp(error);
          await this.#pause(INSTANCE_RETRY_MS, signal);
        } else if (error instanceof ProtocolError && error.error === "INVALID_REGULAR_EXPRESSION" && this.#requests.sendsPattern) {
          await abortable(this.#matchTopics(signal), signal).catch(() => {});
        } else if (error instanceof ProtocolError && error.error === "TOPIC_AUTHORIZATION_FAILED") {
          const hint = await deniedTopicsHint(this.#options.cluster, this.#options.settings, signal);
          return signal.aborted ? undefined : this.#giveUp(error, hint);
        } else if (error instanceof ProtocolError && error.retriable) {
          await this.#pause(backoffMs(this.#options.cluster.host.random, ++failures, RETRY), signal);
        } else return this.#giveUp(error);
      }
    }
  }

  /** @param waitMs how long the broker may wait for a new assignment before it answers
   * @returns whether the assignment or the epoch has changed */
  async #sendHeartbeat(isFull: boolean, waitMs: number, signal: AbortSignal): Promise<boolean> {
    const { cluster, settings, onAssignment } = this.#options;
    const previousEpoch = this.#epoch;
    const request = this.#requests.next(this.id, previousEpoch, waitMs, isFull);
    this.#isConfirming = false;
    const confirm = this.#confirmation.begin();
    const attemptMs = waitMs + this.#traits.heartbeatSlackMs;
    // `once` turns retries off, because the next attempt needs a new request. A broker that is silent for `suspectAfterMs` is suspected to
    // be down.
    const limits = { ...untilSilentFor(attemptMs), attemptMs, suspectAfterMs: waitMs + SUSPECT_AFTER_MS, once: true, signal };
    const { memberEpoch, heartbeatIntervalMs, assignment } = await cluster.call("consumerHeartbeat", request, limits);
    signal.throwIfAborted();
    this.failure = null;
    this.#requests.takesOver = false;
    // The group removes a member `disconnectTimeoutMs` after its connection broke (0: no such timeout). Send heartbeats at least twice in
    // that time.
    const maxIntervalMs =
      settings.disconnectTimeoutMs === 0 || !this.#traits.removesDisconnectedMembers
        ? heartbeatIntervalMs
        : settings.disconnectTimeoutMs / 2;
    this.#intervalMs = Math.max(MIN_INTERVAL_MS, Math.min(heartbeatIntervalMs, maxIntervalMs));
    confirm();
    this.#setEpoch(memberEpoch);
    if (assignment !== undefined && this.#traits.needsAssignmentAcknowledged) this.#requests.acknowledge(assignment.topics);
    if (assignment !== undefined) onAssignment(assignment.topics);
    return assignment !== undefined || memberEpoch !== previousEpoch;
  }

  #setEpoch(epoch: number): void {
    this.#epoch = epoch;
    for (const resolve of this.#waitingForAnswer) resolve();
    this.#waitingForAnswer.clear();
  }

  /** Resolves with the next answer, or when the membership ends. */
  #nextAnswer(): Promise<void> {
    return new Promise((resolve) => this.#waitingForAnswer.add(resolve));
  }

  get #traits(): Traits {
    return this.#options.cluster.traits;
  }

  #onRemoved(reason: ProtocolError): void {
    this.removalCount++;
    this.#setEpoch(JOIN_EPOCH);
    this.#requests.clearHeld();
    // Join again under a new id. A commit with the old id may still be in flight, and must not be accepted for partitions of the new
    // membership.
    if (reason.error === "UNKNOWN_MEMBER_ID") this.#id = null;
    this.#options.onLost(reason);
  }

  /** Resolves once the topics are known. They are watched until the heartbeats end. */
  #matchTopics(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const onNames = (names: readonly string[]): void => {
        this.#requests.matched = names;
        this.#wake();
        resolve();
      };
      void watchMatchedTopics(this.#options.cluster, this.#options.settings, onNames, signal);
    });
  }

  #giveUp(cause: unknown, hint = this.#hintFor(cause instanceof ProtocolError ? cause.error : null)): void {
    const { settings, onRefused } = this.#options;
    this.stop();
    onRefused(refusalError(settings, cause, hint));
  }

  #hintFor(error: ErrorName | null): string {
    // Kafka's response if it cannot convert a classic group.
    return this.#traits.hasClassicGroups && error === "GROUP_ID_NOT_FOUND" ? ' To join a classic group, use groupProtocol: "classic"' : "";
  }

  #logInstanceInUse(): void {
    const { cluster, settings } = this.#options;
    const { group, instanceId } = settings;
    const why = `another process has instanceId "${instanceId}"`;
    const advice = "if that process was killed, the wait ends when its session expires; otherwise give each process its own instanceId";
    cluster.logger.error({ group, instanceId }, `the consumer waits to join group "${group}", because ${why}: ${advice}`);
  }

  /**
   * Waits before the next heartbeat, unless there is a change to report or {@link confirmMembership} needs an answer. `#wake` ends the wait
   * early.
   */
  async #pause(ms: number, signal: AbortSignal): Promise<void> {
    if (ms <= 0 || signal.aborted || this.#requests.hasChanges || this.#isConfirming) return;
    const woken = new AbortController();
    this.#wake = () => woken.abort();
    await delay(this.#options.cluster.host.clock, ms, woken.signal).catch(() => {});
    this.#wake = () => {};
  }
}
