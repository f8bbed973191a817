import { minInSync } from "@ottla/metadata";
import type { pb, ProtocolError } from "@ottla/protocol";
import { damagedLogReason, InSyncRules } from "./in-sync-rules.ts";
import type { Replica } from "../replica.ts";
import { type ReportedLog, RemoteReplica } from "./remote-replica.ts";

/** The backoff before the next proposal, after the controllers have refused one. */
const PAUSE_AFTER_REFUSAL_MS = 500;

/** The longest time for which a leader that has just restarted waits to compare its log with those of all live replicas. */
const COMPARE_LOGS_WITHIN_MS = 2000;

/** With these errors the controllers refuse a proposal because they have newer metadata of the partition. */
const newerMetadataErrors: ReadonlySet<string> = new Set(["INVALID_UPDATE_VERSION", "FENCED_LEADER_EPOCH", "NOT_LEADER_OR_FOLLOWER"]);

/** A leader's proposal of a new in-sync set. The epochs make it a compare-and-set. */
export interface InSyncProposal {
  readonly replica: Replica;
  readonly leaderEpoch: number;
  readonly partitionEpoch: number;
  readonly isr: readonly pb.InSyncReplica[];
  /** The removed replicas that have lost records. */
  readonly damaged: readonly number[];
  /** The replicas that have committed records which the leader lacks. */
  readonly guarded: readonly number[];
  /** Whether the first replica of `isr` is to lead instead of this one. */
  readonly handsOver: boolean;
  readonly reason: string;
  /** False once the outcome of the proposal no longer matters. */
  isOpen(): boolean;
  /** Called with null when the proposal was committed, or with the error when it never will be. Not called while the outcome is unknown. */
  settle(refusal: ProtocolError | null): void;
}

/**
 * A leader's view of the in-sync replicas (ISR): the set that the controllers have committed, the set that the leader has proposed, and the
 * state of each follower's log.
 */
export class InSync {
  /** The leader's own replica. */
  readonly #replica: Replica;
  /** Decides which replicas must leave the set and which may join it. */
  readonly #rules: InSyncRules;
  /** What the leader knows about each follower, by node id. A follower is attached while this leader is sending it the partition. */
  readonly #remotes = new Map<number, RemoteReplica>();
  /** The partition's metadata (replicas, ISR, epochs), as the controllers have committed it. */
  #record: pb.PartitionRecord;
  #maximal: readonly number[];
  #pending: InSyncProposal | null = null;
  #pausedUntilMs = -Infinity;
  readonly #comparesUntilMs: number;
  #ended = false;

  /** @param startOffset the offset at which this leader epoch begins
   * @param commitAwaitedUntilMs as in {@link InSyncRules} */
  constructor(replica: Replica, record: pb.PartitionRecord, startOffset: number, commitAwaitedUntilMs: () => number) {
    this.#replica = replica;
    this.#record = record;
    this.#rules = new InSyncRules(replica, startOffset, commitAwaitedUntilMs);
    this.#maximal = record.isr;
    const mayBeOldCopy = record.isUnconfirmed && startOffset === replica.openedEndOffset;
    this.#comparesUntilMs = mayBeOldCopy ? replica.environment.clock.monotonicMs() + COMPARE_LOGS_WITHIN_MS : -Infinity;
  }

  get committed(): readonly number[] {
    return this.#record.isr;
  }

  /**
   * The maximal in-sync set, as in KIP-497: the members of the committed set and of the proposed one (invariant P6 in
   * docs/internals/invariants.md).
   */
  get maximal(): readonly number[] {
    return this.#maximal;
  }

  /**
   * The offset up to which a member has stored the log as durably as the flush policy requires; undefined until it has reported in this
   * epoch.
   */
  readonly heldOffset = (nodeId: number): number | undefined => {
    if (nodeId === this.#replica.environment.nodeId) return this.#replica.heldOffset;
    const remote = this.#remotes.get(nodeId);
    return remote && this.#rules.heldBy(remote);
  };

  /** Whether all replicas are in sync and hold the whole log, and no proposal is pending or put off. */
  get isSettled(): boolean {
    const { nodeId: ownId, clock } = this.#replica.environment;
    const { replicas, isr } = this.#record;
    return (
      this.#pending === null &&
      clock.monotonicMs() >= this.#pausedUntilMs &&
      isr.length === replicas.length &&
      replicas.every((nodeId) => nodeId === ownId || this.#remotes.get(nodeId)?.lag.isBehind === false)
    );
  }

  /** Call this when the controllers have committed new metadata of the partition. */
  update(record: pb.PartitionRecord): void {
    this.#record = record;
    // Invariant P10: a proposal for an older partition epoch has either been committed, or never will be.
    if (this.#pending !== null && record.partitionEpoch > this.#pending.partitionEpoch) this.#pending = null;
    this.#updateMaximal();
  }

  /**
   * The other replicas that could be elected leader. The eligible leader replicas (ELR, KIP-966) and the replicas in this
   * leader's pending proposal count too.
   */
  get otherCandidates(): number[] {
    return [...this.#maximal, ...this.#record.elr].filter((nodeId) => nodeId !== this.#replica.environment.nodeId);
  }

  get hasDetachedCandidate(): boolean {
    return this.otherCandidates.some((nodeId) => this.#remotes.get(nodeId)?.isAttached !== true);
  }

  /**
   * Whether it is certain that no other replica has records from `offset` on. Each must have reported its log end in its current broker
   * epoch, and its `sentOffset` (that log end, raised by the records sent since) must not be above `offset`. A follower that has detached
   * since cannot have got more records, because in this leader epoch only this leader sends any.
   */
  noOtherReplicaHasRecordsFrom(offset: number): boolean {
    const { nodeId: ownId, peers } = this.#replica.environment;
    return this.#record.replicas.every((nodeId) => {
      if (nodeId === ownId) return true;
      const remote = this.#remotes.get(nodeId);
      return remote !== undefined && remote.brokerEpoch === peers.brokerEpoch(nodeId) && remote.sentOffset <= offset;
    });
  }

  /** The in-sync followers from which consumers may read at `offset`: those whose logs contain that offset or end at it. */
  followersServing(offset: number): RemoteReplica[] {
    return this.#record.isr.flatMap((nodeId) => {
      const remote = this.#remotes.get(nodeId);
      if (remote === undefined || !remote.isAttached) return [];
      return remote.reported.startOffset <= offset && offset <= remote.endOffset ? remote : [];
    });
  }

  /** The lowest log end offset of the attached followers; Infinity if no follower is attached. */
  get leastAttachedEnd(): number {
    let least = Infinity;
    for (const { isAttached, endOffset } of this.#remotes.values()) if (isAttached) least = Math.min(least, endOffset);
    return least;
  }

  /** The other replicas that are alive or could be elected leader, and may still have records below `offset`. A replica that has not
   * reported in its current broker epoch is assumed to have some. */
  replicasWithRecordsBefore(offset: number): number[] {
    const { peers, nodeId: ownId } = this.#replica.environment;
    return this.#record.replicas.filter((nodeId) => {
      if (nodeId === ownId) return false;
      const brokerEpoch = peers.brokerEpoch(nodeId);
      const isAliveOrElectable =
        this.#maximal.includes(nodeId) || this.#record.elr.includes(nodeId) || (brokerEpoch !== null && peers.mayJoin(nodeId, brokerEpoch));
      const remote = this.#remotes.get(nodeId);
      return (
        isAliveOrElectable && (remote === undefined || remote.brokerEpoch !== brokerEpoch || hasRecordsBefore(remote.reported, offset))
      );
    });
  }

  /** Whether one of the replicas of {@link replicasWithRecordsBefore} is attached. */
  attachedFollowerHasRecordsBefore(offset: number): boolean {
    return this.replicasWithRecordsBefore(offset).some((nodeId) => this.#remotes.get(nodeId)?.isAttached === true);
  }

  /** Registers a follower to which this leader is about to send the partition.
   * @param reported its log, as far as it agrees with the leader's */
  attach(nodeId: number, brokerEpoch: number, reported: ReportedLog): RemoteReplica {
    const { log, environment, name } = this.#replica;
    const nowMs = environment.clock.monotonicMs();
    let remote = this.#remotes.get(nodeId);
    if (remote === undefined || remote.brokerEpoch !== brokerEpoch) {
      remote = new RemoteReplica(nodeId, brokerEpoch, reported, log.endOffset, nowMs);
      this.#remotes.set(nodeId, remote);
    }
    remote.isAttached = true;
    remote.sentOffset = reported.endOffset;
    const { highWatermark } = this.#replica;
    this.applyProgress(remote, reported);
    if (this.#record.isr.includes(nodeId) && remote.endOffset < highWatermark) {
      environment.logger.error(
        { partition: name, broker: nodeId, endOffset: remote.endOffset, highWatermark },
        `Broker ${nodeId} has lost committed records of ${name}: its log ends at ${remote.endOffset}, below the high watermark ${highWatermark}. The leader is removing that broker from the in-sync replicas until it has fetched the records again`,
      );
    }
    this.proposeIfNeeded();
    return remote;
  }

  /** Applies a follower's progress report. The high watermark may be able to advance after this. */
  applyProgress(remote: RemoteReplica, reported: ReportedLog): void {
    const before = remote.reported;
    const hasGotWorse = (reported.damaged && !before.damaged) || (reported.refusesWrites && !before.refusesWrites);
    remote.reported = reported;
    this.#replica.requestReview();
    const nowMs = this.#replica.environment.clock.monotonicMs();
    remote.updateLag(this.#rules.heldBy(remote), this.#replica.log.endOffset, nowMs);
    // Review the set if the follower may have to leave it, or is outside of it and may have caught up.
    if (hasGotWorse || !this.#maximal.includes(remote.nodeId)) this.proposeIfNeeded();
  }

  /** Call this when the leader's own log has grown. */
  leaderLogGrown(): void {
    if (this.#remotes.size === 0) return;
    const nowMs = this.#replica.environment.clock.monotonicMs();
    for (const remote of this.#remotes.values()) remote.lag.onEndMoved(this.#replica.log.endOffset, nowMs);
  }

  /** Call this when the leadership ends. Nothing is proposed afterwards. */
  end(): void {
    this.#ended = true;
  }

  /**
   * Proposes a new in-sync set when a replica should leave or join. Called regularly, because a replica can lag merely by the passing of
   * time.
   */
  proposeIfNeeded(): void {
    if (!this.#mayPropose || this.#record.replicas.length === 1) return;
    const { environment } = this.#replica;
    const nowMs = environment.clock.monotonicMs();
    this.#updateLagsBehindFastest(nowMs);
    const enough = this.#rules.enoughMembers(this.#record, this.#remotes);
    const shouldLeave = this.#record.isr.flatMap(
      (nodeId) => this.#rules.whyLeaving(this.#record, nodeId, this.#remotes.get(nodeId), enough) ?? [],
    );
    // When all members should leave, the leader stays: one replica has to lead.
    const leaving =
      shouldLeave.length < this.#record.isr.length ? shouldLeave : shouldLeave.filter(({ nodeId }) => nodeId !== environment.nodeId);
    const joining = (this.#awaitsLiveReplica(nowMs) ? [] : this.#record.replicas).filter(
      (nodeId) => !this.#record.isr.includes(nodeId) && this.#rules.mayJoin(this.#record, this.#remotes.get(nodeId), enough, nowMs),
    );
    // An ELR member with a damaged log must be removed from the ELR: only then may it truncate its log at the damage and fetch the rest
    // again.
    const damagedEligible = this.#record.elr.filter((nodeId) => this.#remotes.get(nodeId)?.reported.damaged === true);
    if (leaving.length === 0 && joining.length === 0 && damagedEligible.length === 0) return;
    const staying = this.#record.isr.filter((nodeId) => !leaving.some((each) => each.nodeId === nodeId));
    const isr = this.#withBrokerEpochs([...staying, ...joining]);
    const reasons = [
      ...leaving.map(({ why }) => why),
      ...damagedEligible.map(damagedLogReason),
      ...joining.map((nodeId) => `broker ${nodeId} has caught up`),
    ];
    const damaged = [...damagedEligible, ...leaving.flatMap(({ nodeId, damaged }) => (damaged ? nodeId : []))];
    this.#propose(isr, damaged, reasons.join(", "));
  }

  /**
   * Proposes that a follower with a newer log takes this leader's place (P25), unless another proposal is pending or put off. Meanwhile the
   * high watermark cannot rise, because the maximal set has a member whose log is unknown.
   */
  proposeSuccessor(successor: pb.InSyncReplica): void {
    if (!this.#mayPropose) return;
    const ownId = this.#replica.environment.nodeId;
    this.#remotes.delete(successor.nodeId);
    const staying = this.#withBrokerEpochs(this.#record.isr.filter((nodeId) => nodeId !== ownId && nodeId !== successor.nodeId));
    this.#propose([successor, ...staying], [], `broker ${successor.nodeId} has records that broker ${ownId} lacks`, { handsOver: true });
  }

  /** Tells the controllers that a follower keeps committed records which this leader lacks, so that no move deletes them (P25). */
  proposeGuarded(nodeId: number): void {
    const { isr, guarded } = this.#record;
    if (!this.#mayPropose || guarded.includes(nodeId)) return;
    const others = this.#withBrokerEpochs(isr.filter((each) => each !== nodeId));
    this.#propose(others, [], `broker ${nodeId} keeps records that its leader lacks`, { guarded: [nodeId] });
  }

  /**
   * Whether a live replica that has not attached yet may have a newer log. Until it has, no follower joins: the two could commit
   * something, if only a marker, and this leader could then no longer hand over (P25).
   */
  #awaitsLiveReplica(nowMs: number): boolean {
    if (nowMs >= this.#comparesUntilMs) return false;
    const { nodeId: ownId, peers } = this.#replica.environment;
    const unheard = this.#record.replicas.filter((nodeId) => nodeId !== ownId && !this.#remotes.has(nodeId));
    return this.#withBrokerEpochs(unheard).some(({ nodeId, brokerEpoch }) => peers.mayJoin(nodeId, brokerEpoch));
  }

  get #mayPropose(): boolean {
    return !this.#ended && this.#pending === null && this.#replica.environment.clock.monotonicMs() >= this.#pausedUntilMs;
  }

  #withBrokerEpochs(nodeIds: readonly number[]): pb.InSyncReplica[] {
    return nodeIds.flatMap((nodeId) => {
      const brokerEpoch = this.#replica.environment.peers.brokerEpoch(nodeId);
      return brokerEpoch === null ? [] : { nodeId, brokerEpoch };
    });
  }

  #updateLagsBehindFastest(nowMs: number): void {
    const heldOffsets = this.#record.isr.map((nodeId) => this.heldOffset(nodeId) ?? 0).sort((a, b) => b - a);
    const neededCount = minInSync(this.#replica.settings.minInsyncReplicas, this.#record);
    const heldByFastest = Math.min(...heldOffsets.slice(0, neededCount));
    for (const remote of this.#remotes.values()) remote.lagBehindFastest.update(this.#rules.heldBy(remote), heldByFastest, nowMs);
  }

  #propose(
    isr: pb.InSyncReplica[],
    damaged: number[],
    reason: string,
    { handsOver = false, guarded = [] }: Partial<Pick<InSyncProposal, "handsOver" | "guarded">> = {},
  ): void {
    const { leaderEpoch, partitionEpoch } = this.#record;
    const proposal: InSyncProposal = {
      replica: this.#replica,
      leaderEpoch,
      partitionEpoch,
      isr,
      damaged,
      guarded,
      handsOver,
      reason,
      isOpen: () => !this.#ended && this.#pending === proposal,
      settle: (refusal) => this.#settle(proposal, refusal),
    };
    this.#pending = proposal;
    this.#updateMaximal();
    const { name, environment } = this.#replica;
    const nodes = isr.map(({ nodeId }) => nodeId);
    // Only at debug level: the controllers log the change once it is decided, with many partitions in one line.
    environment.logger.debug(
      { partition: name, isr: nodes, reason },
      `Proposing brokers ${nodes.join(", ")} as the in-sync replicas of ${name}: ${reason}`,
    );
    this.#replica.environment.peers.propose(proposal);
  }

  #settle(proposal: InSyncProposal, refusal: ProtocolError | null): void {
    // If the proposal was committed (`refusal` is null), keep it pending until `update` brings the new metadata. Do the same if it was
    // refused because the controllers have newer metadata: that metadata may be this very proposal, committed by an earlier attempt whose
    // reply was lost.
    if (this.#pending !== proposal || refusal === null || newerMetadataErrors.has(refusal.error)) return;
    this.#pending = null;
    this.#pausedUntilMs = this.#replica.environment.clock.monotonicMs() + PAUSE_AFTER_REFUSAL_MS;
    this.#updateMaximal();
  }

  #updateMaximal(): void {
    const proposed = this.#pending?.isr.map(({ nodeId }) => nodeId) ?? [];
    this.#maximal = [...new Set([...this.#record.isr, ...proposed])];
  }
}

/**
 * Whether a log has records below an offset. An empty log has none, even if it starts below the offset. That happens when a lagging
 * follower has deleted all of its records, and cannot append new ones because its disk is full.
 */
function hasRecordsBefore({ startOffset, endOffset }: ReportedLog, offset: number): boolean {
  return startOffset < offset && startOffset < endOffset;
}
