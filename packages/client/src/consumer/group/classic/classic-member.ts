import { abortable, backoffMs, deadline, delay, onAbort, withLastError } from "@ottla/runtime";
import { kafka, ProtocolError, type ErrorName, type pb } from "@ottla/protocol";
import type { TopicPartition } from "../../../records.ts";
import type { Committer } from "../../offsets/offset-requests.ts";
import { Confirmation } from "../confirmation.ts";
import { notMemberError, refusalError } from "../member-errors.ts";
import type { Member, MemberOptions } from "../member.ts";
import { partitionKey, type EncodedAssignment, type OfferedAssignor } from "./assignor.ts";
import { ClassicRequests, NO_GENERATION, type JoinResponse } from "./classic-requests.ts";
import { assignGroup, subscriberOf, toNamed } from "./group-leader.ts";
import { LateCommits } from "./late-commits.ts";
import { Ownership } from "./ownership.ts";
import { SubscribedTopics } from "../subscribed-topics.ts";

const RETRY = { firstMs: 50, maxMs: 1_000 };
/** Only a heartbeat tells a member that a rebalance has begun, and the whole group waits until it has rejoined. */
const MAX_HEARTBEAT_INTERVAL_MS = 1_000;

/** Errors that say that the group has gone on without the member: its partitions may have other owners. */
const removedErrors: ReadonlySet<ErrorName | null> = new Set(["UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "FENCED_MEMBER_EPOCH"] as const);

/**
 * A member of a group with Kafka's classic protocol, in which one member assigns the partitions. Three loops run side by side: one joins
 * whenever that is due, one sends heartbeats, also during a join, and one watches the topics.
 */
export class ClassicMember implements Member {
  readonly lateCommits: LateCommits;
  readonly #options: MemberOptions;
  /** In the order of preference. The coordinator chooses one that all members have. */
  readonly #assignors: readonly OfferedAssignor[];
  readonly #requests: ClassicRequests;
  readonly #topics: SubscribedTopics;
  readonly #confirmation: Confirmation;
  readonly #intervalMs: number;
  #ownership = new Ownership();
  /** The generation of the last JoinGroup response. */
  #generation = NO_GENERATION;
  /** The generation for commits. It follows `#generation` when SyncGroup ends, because the coordinator refuses commits until then. */
  #commitGeneration = NO_GENERATION;
  #isCooperative = false;
  #mustRejoin = true;
  /** The last completed join; null while the member joins. A heartbeat that was sent under another one is outdated. */
  #settled: object | null = null;
  #revokingSinceMs: number | null = null;
  /** Ends all loops; null while they do not run. */
  #running: AbortController | null = null;
  /** Ends the current attempt to join. */
  #joining: AbortController | null = null;
  /** Whether the current attempt to join waits for the coordinator's response. */
  #isJoinPending = false;
  /** A rebalance waits for slow members, and for dead ones until their sessions expire. */
  waitedForOthersMs = Number.NEGATIVE_INFINITY;
  /** Ends the pause before the next heartbeat. */
  #wakeHeartbeat: () => void = () => {};
  readonly #waitingForChange = new Set<() => void>();
  removalCount = 0;
  failure: unknown = null;
  afterHeartbeat: Committer["afterHeartbeat"] = () => Promise.resolve();

  constructor(options: MemberOptions, assignors: readonly OfferedAssignor[]) {
    const { cluster, settings } = options;
    this.#options = options;
    this.#assignors = assignors;
    this.#requests = new ClassicRequests(cluster, settings);
    this.#topics = new SubscribedTopics(cluster, settings);
    this.#confirmation = new Confirmation(cluster);
    this.lateCommits = new LateCommits({
      cluster,
      group: settings.group,
      rebalance: () => this.#rebalanceInTransaction(),
      lastError: () => this.failure,
    });
    this.#intervalMs = Math.min(settings.dropIn?.heartbeatIntervalMs ?? MAX_HEARTBEAT_INTERVAL_MS, settings.sessionTimeoutMs / 6);
  }

  get id(): string {
    return this.#requests.memberId;
  }

  join(): void {
    if (this.#running !== null) return;
    this.#running = new AbortController();
    const { signal } = this.#running;
    void this.#joinWhenDue(signal);
    void this.#sendHeartbeats(signal);
    void this.#watchTopics(signal);
  }

  onTasksChanged({ rebalances }: { readonly rebalances: boolean }): void {
    if (rebalances) this.#rejoin();
  }

  /** Starts a rebalance. */
  #rejoin(): void {
    if (!this.#mustRejoin && this.#running !== null) this.#options.settings.dropIn?.onRebalancing();
    this.#mustRejoin = true;
    this.#notify();
  }

  async leave(): Promise<void> {
    if (this.#running === null) return;
    const { instanceId, returns } = this.#options.settings;
    const mustTell = instanceId === undefined ? this.id !== "" : !returns;
    const left = mustTell ? this.#requests.leave() : Promise.resolve();
    const { id } = this;
    this.stop();
    // Without its id, a static member that joins again would count as a new process, and fence one that has replaced it meanwhile.
    if (!mustTell) this.#requests.memberId = id;
    await left;
  }

  stop(): void {
    this.#running?.abort();
    this.#running = null;
    this.#requests.memberId = "";
    this.#reset();
  }

  reportHeld(held: readonly pb.TopicPartitions[]): void {
    this.#ownership.setHeld(held);
    this.#onOwnershipChange();
  }

  identity(): pb.GroupMember {
    const { settings } = this.#options;
    // After the event loop was blocked, a commit may come before the next heartbeat.
    this.#loseIfOverdue();
    if (this.#commitGeneration === NO_GENERATION) throw notMemberError(settings, this.failure);
    return { memberId: this.id, instanceId: settings.instanceId, generation: this.#commitGeneration };
  }

  isStale(error: ErrorName): boolean {
    return error === "REBALANCE_IN_PROGRESS" || error === "ILLEGAL_GENERATION";
  }

  async waitForEpochChange(generation: number, signal: AbortSignal): Promise<void> {
    this.#wakeHeartbeat();
    while (this.#commitGeneration === generation) await abortable(this.#nextChange(), signal);
  }

  async confirmMembership(): Promise<void> {
    this.identity();
    if (this.#confirmation.isDoubtful(this.#intervalMs)) this.#wakeHeartbeat();
    while (this.#confirmation.isDoubtful(this.#intervalMs)) {
      await this.#nextChange();
      this.identity();
    }
  }

  #rebalanceInTransaction(): Promise<void> {
    this.identity();
    if (this.#settled !== null && !this.#mustRejoin) this.#rejoin();
    // An eager member revokes its partitions before it joins, which would wait for this very transaction.
    if (!this.#isCooperative) {
      const why =
        "a transaction's offsets got no response, so the group must rebalance; with the assignor cooperative-sticky it keeps its partitions";
      const reason = new ProtocolError("UNKNOWN_MEMBER_ID", why);
      this.#dropPartitions(reason);
      throw notMemberError(this.#options.settings, reason);
    }
    return this.#nextChange();
  }

  async #joinWhenDue(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#options.cluster.host;
    let failures = 0;
    while (!signal.aborted) {
      if (!this.#prepareJoin()) {
        await this.#nextChange();
        continue;
      }
      const attempt = new AbortController();
      [this.#joining, this.#settled, this.#mustRejoin] = [attempt, null, false];
      const stopListening = onAbort(signal, () => attempt.abort());
      const hadId = this.id !== "";
      try {
        this.#isJoinPending = true;
        await this.#rebalance(attempt.signal).finally(() => (this.#isJoinPending = false));
        failures = 0;
      } catch (error) {
        if (signal.aborted) return;
        this.#mustRejoin = true;
        if (nameOf(error) === "MEMBER_ID_REQUIRED") {
          // A coordinator that asks again and again must not be answered without a pause.
          if (!hadId && this.id !== "") continue;
          this.failure = error;
        } else if (!attempt.signal.aborted) this.#onError(error);
        await delay(clock, backoffMs(random, ++failures, RETRY), signal).catch(() => {});
      } finally {
        stopListening();
        if (this.#joining === attempt) this.#joining = null;
      }
    }
  }

  /** An eager member first revokes all its partitions, which commits their offsets.
   * @returns whether to join now */
  #prepareJoin(): boolean {
    if (!this.#mustRejoin && !this.#ownership.hasReleased) return false;
    if (this.#isCooperative) return true;
    if (this.#ownership.hasAssignment) this.#assign([]);
    return this.#ownership.isEmpty;
  }

  async #rebalance(signal: AbortSignal): Promise<void> {
    const isStaticStart = this.#options.settings.instanceId !== undefined && this.#generation === NO_GENERATION;
    await this.#topics.refresh(signal);
    const subscription = { topics: this.#topics.names, owned: this.#ownership.claim(), generation: this.#generation };
    const lateCount = this.lateCommits.count;
    const joined = await this.#requests.join(this.#assignors, subscription, signal);
    const assignor = this.#assignors.find(({ name }) => name === joined.protocolName);
    if (assignor === undefined) throw new ProtocolError("INCONSISTENT_GROUP_PROTOCOL", `it uses assignor "${joined.protocolName}"`);
    this.#checkStillOwner(joined, assignor);
    [this.#generation, this.#isCooperative, this.failure] = [joined.generationId, assignor.isCooperative, null];
    const ownership = this.#ownership;
    try {
      const assignment = joined.leader === this.id ? await this.#lead(joined, assignor, signal) : new Map();
      const confirm = this.#confirmation.begin();
      const partitions = await this.#requests.sync(joined, assignment, signal);
      confirm();
      // A coordinator rebalances only for a changed subscription. One that includes the last generation always differs from the previous one.
      if (subscription.generation !== NO_GENERATION) this.lateCommits.onRebalanced(lateCount);
      if (isStaticStart && joined.leader !== "" && (await this.#isOutdated(partitions, signal))) this.#mustRejoin = true;
      this.#settled = {};
      // The partitions still need time to start.
      this.waitedForOthersMs = this.#options.cluster.host.clock.monotonicMs();
      this.#options.settings.dropIn?.onSynced({
        generation: joined.generationId,
        leader: joined.leader,
        assignor: assignor.name,
        partitions,
      });
      // kafkajs's leader assigns its own topics to everybody.
      const subscribed = new Set(subscription.topics);
      this.#assign(partitions.filter(({ topic }) => subscribed.has(topic)));
      // The leader knows a topic that this member's metadata lacked. The partitions would otherwise wait for the next poll.
      if (partitions.some(({ topic }) => subscribed.has(topic) && !this.#topics.snapshot.has(topic))) void this.#checkTopics(signal);
    } finally {
      // Also if the next rebalance has overtaken this one: the member still owns what it has claimed, and commits in this generation.
      if (ownership === this.#ownership) this.#commitGeneration = joined.generationId;
      this.#notify();
    }
  }

  /** Revokes the partitions that were kept through a join, if the new generation may assign them to others regardless. */
  #checkStillOwner({ generationId, leader }: JoinResponse, assignor: OfferedAssignor): void {
    if (this.#ownership.isEmpty) return;
    // A rebalance that times out goes on without a static member, but does not remove it.
    const hasMissedGeneration = this.#options.settings.instanceId !== undefined && leader !== "" && generationId > this.#generation + 1;
    if (hasMissedGeneration) this.#dropPartitions(new ProtocolError("ILLEGAL_GENERATION", "the group has rebalanced without it"));
    else if (!assignor.isCooperative) {
      const why = `another member has made the group change to the eager assignor "${assignor.name}"; set the option assignor to it`;
      this.#dropPartitions(new ProtocolError("INCONSISTENT_GROUP_PROTOCOL", why));
    }
  }

  async #lead({ members, skipAssignment }: JoinResponse, assignor: OfferedAssignor, signal: AbortSignal): Promise<EncodedAssignment> {
    const subscribers = members.map(subscriberOf);
    const names = subscribers.flatMap(({ topics }) => topics);
    await this.#topics.refreshAsLeader(names, signal);
    if (skipAssignment) return new Map();
    if ("assignRaw" in assignor)
      try {
        return await abortable(assignor.assignRaw(new Map(members.map((each) => [each.memberId, each.metadata]))), signal);
      } catch (error) {
        // This member stops trying, and the others would wait for its assignment until its session expires.
        if (!signal.aborted && !(error instanceof ProtocolError)) await this.#requests.leave().catch(() => {});
        throw error;
      }
    const partitionCounts = new Map([...this.#topics.snapshot].map(([name, { partitionCount }]) => [name, partitionCount]));
    const assignment = assignGroup(assignor, subscribers, partitionCounts);
    return new Map([...assignment].map(([id, partitions]) => [id, kafka.encodeAssignment(toNamed(partitions))]));
  }

  /**
   * A static member gets the assignment of its former process without a rebalance. That process may have had other topics, or may have
   * ended before it reported the partitions that it had revoked, which then have no owner.
   */
  async #isOutdated(partitions: readonly TopicPartition[], signal: AbortSignal): Promise<boolean> {
    const { snapshot } = this.#topics;
    if (partitions.some(({ topic }) => !this.#topics.isOwn(topic))) return true;
    const assigned = new Set((await this.#requests.assignedInGroup(signal)).map(partitionKey));
    for (const [topic, { partitionCount }] of snapshot)
      for (let partition = 0; partition < partitionCount; partition++) if (!assigned.has(partitionKey({ topic, partition }))) return true;
    return false;
  }

  #assign(partitions: readonly TopicPartition[]): void {
    this.#options.onAssignment(this.#ownership.assign(partitions, this.#topics.snapshot));
    this.#onOwnershipChange();
  }

  #onOwnershipChange(): void {
    const nowMs = this.#options.cluster.host.clock.monotonicMs();
    this.#revokingSinceMs = this.#ownership.isRevoking ? (this.#revokingSinceMs ?? nowMs) : null;
    this.#notify();
  }

  async #sendHeartbeats(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.cluster.host;
    while (!signal.aborted) {
      const pause = deadline(clock, this.#intervalMs, "The pause between heartbeats", signal);
      await abortable(new Promise<void>((resolve) => (this.#wakeHeartbeat = resolve)), pause.signal).catch(() => {});
      pause.cancel();
      if (signal.aborted) return;
      this.#loseIfOverdue();
      await this.#sendHeartbeat(signal);
      this.#notify();
    }
  }

  async #sendHeartbeat(signal: AbortSignal): Promise<void> {
    const [settled, joining] = [this.#settled, this.#joining];
    const confirm = this.#confirmation.begin();
    let failure: unknown = null;
    try {
      await this.#requests.heartbeat(this.#generation, signal);
      confirm();
      this.#options.settings.dropIn?.onHeartbeat(this.#generation);
      if (settled !== null) await this.afterHeartbeat({ signal, silenceMs: Math.ceil(this.#options.settings.sessionTimeoutMs / 3) });
    } catch (error) {
      if (nameOf(error) === "REBALANCE_IN_PROGRESS") confirm();
      failure = error;
    }
    if (signal.aborted) return;
    const isCoordinatorUp = failure === null || (failure instanceof ProtocolError && !failure.retriable);
    if (settled !== null && settled === this.#settled) {
      this.failure = null;
      if (failure !== null) this.#onError(failure);
    } else if (joining !== null && joining === this.#joining) {
      // While the member joins, the responses to JoinGroup and SyncGroup decide. But a coordinator that hangs would never send them.
      if (!isCoordinatorUp) {
        this.failure = failure;
        joining.abort();
      } else if (this.#isJoinPending) {
        this.failure = null;
        this.waitedForOthersMs = this.#options.cluster.host.clock.monotonicMs();
      }
    }
  }

  async #watchTopics(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.cluster.host;
    while (!signal.aborted) {
      await delay(clock, this.#topics.pollIntervalMs, signal).catch(() => {});
      await this.#checkTopics(signal);
    }
  }

  async #checkTopics(signal: AbortSignal): Promise<void> {
    if (signal.aborted || this.#settled === null) return;
    // The next poll tries again, and the heartbeats report a cluster that is down.
    if (await this.#topics.hasChanged(signal).catch(() => false)) this.#rejoin();
  }

  #onError(error: unknown): void {
    if (nameOf(error) === "REBALANCE_IN_PROGRESS") return this.#rejoin();
    this.failure = error;
    if (!(error instanceof ProtocolError)) this.#giveUp(error);
    else if (removedErrors.has(error.error)) {
      if (error.error === "UNKNOWN_MEMBER_ID") this.#requests.memberId = "";
      this.#dropAndRejoin(error);
    } else if (!error.retriable) this.#giveUp(error);
  }

  /** The coordinator would accept the heartbeats of a member that never finishes revoking, and cannot tell one that it cannot reach. */
  #loseIfOverdue(): void {
    if (this.#ownership.isEmpty) return;
    const { cluster, settings } = this.#options;
    const { sessionTimeoutMs, rebalanceTimeoutMs } = settings;
    if (this.#confirmation.ageMs > sessionTimeoutMs) {
      const why = `no heartbeat has succeeded for ${sessionTimeoutMs} ms (sessionTimeoutMs)`;
      this.#dropAndRejoin(new ProtocolError("UNKNOWN_MEMBER_ID", withLastError(why, this.failure), { cause: this.failure }));
    } else if (this.#revokingSinceMs !== null && cluster.host.clock.monotonicMs() - this.#revokingSinceMs > rebalanceTimeoutMs) {
      const why = `it has not released its partitions within ${rebalanceTimeoutMs} ms (rebalanceTimeoutMs)`;
      this.#dropAndRejoin(new ProtocolError("UNKNOWN_MEMBER_ID", why));
    }
  }

  /** The member keeps its id: if the coordinator still knows that, a rebalance would otherwise wait for it until its session expires. */
  #dropAndRejoin(reason: ProtocolError): void {
    this.#dropPartitions(reason);
    this.#reset();
  }

  #dropPartitions(reason: ProtocolError): void {
    this.removalCount++;
    [this.#ownership, this.#revokingSinceMs, this.#commitGeneration] = [new Ownership(), null, NO_GENERATION];
    this.#options.onLost(reason);
    this.#notify();
  }

  #reset(): void {
    this.#joining?.abort();
    [this.#ownership, this.#revokingSinceMs, this.#settled] = [new Ownership(), null, null];
    [this.#generation, this.#commitGeneration] = [NO_GENERATION, NO_GENERATION];
    this.#rejoin();
  }

  #giveUp(cause: unknown): void {
    const { settings, onRefused } = this.#options;
    this.stop();
    onRefused(refusalError(settings, cause, this.#hintFor(nameOf(cause))));
  }

  #hintFor(error: ErrorName | null): string {
    if (error === "INVALID_SESSION_TIMEOUT")
      return ` sessionTimeoutMs is ${this.#options.settings.sessionTimeoutMs}; the brokers allow group.min.session.timeout.ms (6000 by default) to group.max.session.timeout.ms`;
    if (error !== "INCONSISTENT_GROUP_PROTOCOL") return "";
    const offered = this.#assignors.map(({ name }) => name).join(", ");
    return ` This consumer offers ${offered}. All members must have an assignor in common: kafkajs has only RoundRobinAssigner, Java's default is range and cooperative-sticky. Change the option assignor, or use another group`;
  }

  /** Resolves with the next heartbeat response or change of state. */
  #nextChange(): Promise<void> {
    return new Promise((resolve) => this.#waitingForChange.add(resolve));
  }

  #notify(): void {
    for (const resolve of this.#waitingForChange) resolve();
    this.#waitingForChange.clear();
  }
}

function nameOf(error: unknown): ErrorName | null {
  return error instanceof ProtocolError ? error.error : null;
}
