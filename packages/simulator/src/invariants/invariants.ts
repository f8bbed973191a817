import type { LockObserver } from "@ottla/broker";
import { getOrCreate } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { LogObserver } from "../disk/replica-logs.ts";
import { AppendChecks } from "./appends.ts";
import { checkCandidates, leaderOf } from "./candidates.ts";
import type { CommittedLog } from "./committed-log.ts";
import { CommittedMetadata } from "./decisions.ts";
import { Elections, type ElectionLoss } from "./elections.ts";
import type { ObservedNode, ReplicaInspection } from "./inspection.ts";
import { Ledger, type ObservedCluster } from "./ledger.ts";
import { checkMinInSync } from "./min-in-sync.ts";
import { NewCopies } from "./new-copies.ts";
import { QuorumChecks } from "./quorum.ts";
import { RecordLocks } from "./record-locks.ts";
import { RemoteChecks, type RemoteChecksOptions } from "./remote/remote-checks.ts";
import { RetryPauses } from "./retry-pauses.ts";
import { type Leadership, RunningJobs } from "./running-jobs.ts";
import { checkTruncation } from "./truncation.ts";
import { Violation } from "./violation.ts";

/**
 * To save time, only every n-th check of a node includes its controller. That is enough: a violation remains visible until a later check,
 * and Raft has its own simulation, which checks every step.
 */
const CHECK_QUORUM_EVERY = 4;

/** The offsets of a replica when it was last checked, and its in-sync replicas then. */
interface LastSeen {
  highWatermark: number;
  startOffset: number;
  isr: readonly number[];
}

/**
 * The replicas of a node, and what was last seen of each. Two arrays are faster than a map here: every step looks at all replicas
 * of a node.
 */
interface CheckedReplicas {
  readonly replicas: readonly ReplicaInspection[];
  readonly lastSeen: readonly LastSeen[];
}

/**
 * Checks the invariants of docs/internals/invariants.md after every step of the simulation. It compares the files as observed at the disks,
 * the metadata that the controllers have committed, and the high watermarks of the replicas. Only what the step has changed is checked. A
 * `log` is the key of a partition: the topic id in hexadecimal digits, a dash and the partition number. Codes such as P15 or S1 name the
 * invariants.
 */
export class Invariants {
  /** The metadata that the controllers have committed, and the checks on it. */
  readonly metadata: CommittedMetadata;
  /**
   * The data that all checks share. It also stores the first violation that `runCheck` catches or `report` is given; {@link step} throws
   * it.
   */
  readonly #ledger: Ledger;
  readonly #elections: Elections;
  readonly #newCopies: NewCopies;
  readonly #appends: AppendChecks;
  readonly #quorum = new QuorumChecks();
  readonly #retryPauses = new Map<string, RetryPauses>();
  readonly #runningJobs = new Map<string, RunningJobs>();
  /** For each node, the index of its metadata image when it was last checked. */
  readonly #imageIndexes = new Map<number, number>();
  #nodeChecks = 0;
  /** For each node, how many times it had been started when it was last checked. */
  readonly #startCounts = new Map<number, number>();
  readonly #lastSeen = new WeakMap<ReplicaInspection, LastSeen>();
  readonly #checkedReplicas = new Map<number, CheckedReplicas>();

  constructor(observed: ObservedCluster, eventCount: () => number) {
    this.metadata = new CommittedMetadata((log, record, former, recordedLoss) => {
      this.#elections.onPartitionChanged(log, record, former, recordedLoss);
      this.#newCopies.onPartitionChanged(log, record, former, recordedLoss);
    });
    this.#ledger = new Ledger(observed, this.metadata);
    this.#elections = new Elections(this.#ledger, eventCount);
    this.#newCopies = new NewCopies(this.#ledger);
    this.#appends = new AppendChecks(this.#ledger);
  }

  /** The committed records of each log. */
  get committedLogs(): ReadonlyMap<string, CommittedLog> {
    return this.#ledger.committed;
  }

  /** The records that elections have lost. */
  get electionLosses(): readonly ElectionLoss[] {
    return this.#elections.losses;
  }

  /**
   * The names of the logs in which a transaction is open (T3). Their leaders are asked, because {@link CommittedLog.stableOffset} lags
   * from an unclean election until the next write.
   */
  undecidedLogs(): string[] {
    const ledger = this.#ledger;
    return [...this.metadata.partitions].flatMap(([log, { record }]) => {
      const leader = ledger.node(record.leader)?.replicas.find((replica) => replica.log === log && replica.role === "leader");
      return (leader?.stableOffset ?? 0) < ledger.committedLog(log).highWatermark ? [ledger.nameOf(log)] : [];
    });
  }

  /** Adds the checks of a run with an object store. The caller tells them of the store's changes. */
  checkRemoteStorage(options: RemoteChecksOptions): RemoteChecks {
    const checks = new RemoteChecks(this.#ledger, options);
    this.metadata.onEntry = (index, records) => checks.onEntry(index, records);
    return checks;
  }

  /** Makes the next {@link step} throw a violation that a client program has found. */
  report(violation: Violation): void {
    this.#ledger.report(violation);
  }

  /** Returns the observer for the disk of a node. It marks the logs that have changed, so that the next {@link step} checks them. */
  observer(nodeId: number): LogObserver {
    const ledger = this.#ledger;
    return {
      appended: (log, added) => {
        ledger.changedLogs.add(log);
        const first = added[0];
        // Each part of a log is compared with the committed records only once. A part that is written anew must be compared again.
        if (first !== undefined) ledger.committedLog(log).verifyAgain(nodeId, first.baseOffset);
        ledger.runCheck(() => this.#appends.onWritten(nodeId, log, added));
      },
      onBatchesRemoved: (log, batches, how) => {
        this.#appends.onRemoved(log, batches);
        ledger.runCheck(() => checkTruncation(ledger, nodeId, log, batches, how));
      },
      // The removal of the log's batches was checked above. If the log is created again, all of it must be compared again.
      onDirectoryRemoved: (log) => ledger.committedLog(log).verifyAgain(nodeId, 0),
      onSynced: (log) => void ledger.changedLogs.add(log),
      onCompacted: (log, fromOffset, untilOffset) => {
        ledger.changedLogs.add(log);
        ledger.committedLog(log).onCompacted(nodeId, fromOffset, untilOffset);
      },
      syncedAfterFailure: (log, path) =>
        ledger.report(
          new Violation("S1", `node ${nodeId} synced ${path} of ${ledger.nameOf(log)} once more after a sync of it had failed`),
        ),
      onWrongReplay: (log, { baseOffset, leaderEpoch }, why) =>
        ledger.report(new Violation("S5", `node ${nodeId} replayed ${ledger.nameOf(log)}@${baseOffset} of epoch ${leaderEpoch} ${why}`)),
      onUnreadableWrite: (path, position) =>
        ledger.report(new Violation("S3", `node ${nodeId} wrote no batch at byte ${position} of ${path}`)),
      onUnmarkedJournal: (path) => ledger.report(new Violation("S6", `node ${nodeId} wrote ${path} in a directory of version 1`)),
    };
  }

  /** Called when a controller has replayed an entry. */
  onReplayed(nodeId: number, index: number, term: number, records: readonly pb.MetadataRecord[]): void {
    this.#ledger.runCheck(() => this.metadata.onReplayed(nodeId, index, term, records));
  }

  /** Runs a check that a node's code has called. Its violation must not be thrown into that code, so {@link step} throws it. */
  runCheck(check: () => void): void {
    this.#ledger.runCheck(check);
  }

  /** Called when the send of a record was acknowledged. The record must be committed (P15 of docs/internals/invariants.md). */
  checkAcknowledged(log: string, offset: number): void {
    this.#ledger.runCheck(() => this.#checkCommitted("P15", log, offset, "acknowledged"));
  }

  /** Called when a consumer has received a record. The record must be committed (P16). */
  checkDelivered(log: string, offset: number): void {
    this.#ledger.runCheck(() => this.#checkCommitted("P16", log, offset, "delivered"));
  }

  /**
   * Called when a member of the consumer group has received records. The partition must be assigned to it alone, and the group must skip no
   * record (G2, G3).
   * @param mayHaveGaps whether records may be missing, because a fault has destroyed all their copies
   */
  deliveredToMember(clientId: string, log: string, fromOffset: number, untilOffset: number, mayHaveGaps: boolean): void {
    this.#ledger.runCheck(() => this.metadata.groupOwnership.onDelivered(clientId, log, fromOffset, untilOffset, mayHaveGaps));
  }

  /** Called when a broker has confirmed the acknowledgement of a member of the share group. The controllers must have committed it (J2). */
  shareAcknowledgementConfirmed(log: string, offset: number): void {
    this.#ledger.runCheck(() => this.metadata.shareGroup.onAckConfirmed(log, offset));
  }

  /**
   * Returns the observer for the record locks of the share group at one leader of a partition. A record is locked by one member at a time
   * (J4), not during its retry pause (J8), and not while a worker is running it under the lock of an earlier leader (J9).
   */
  lockObserver(log: string, leadership: Leadership, nowMs: () => number, clocksAgree: boolean): LockObserver {
    const pauses = getOrCreate(this.#retryPauses, log, () => new RetryPauses(this.nameOf(log), clocksAgree));
    const checks = { pauses, jobs: this.runningJobs(log) };
    return new RecordLocks(this.nameOf(log), leadership, checks, nowMs, (violation) => this.#ledger.report(violation));
  }

  runningJobs(log: string): RunningJobs {
    return getOrCreate(this.#runningJobs, log, () => new RunningJobs(this.nameOf(log)));
  }

  /** Called when a member of the share group has acquired a record whose transaction was never committed (J5). */
  abortedRecordAcquired(log: string, offset: number): void {
    this.#ledger.report(
      new Violation("J5", `a share consumer acquired ${this.nameOf(log)}@${offset}, whose transaction was never committed`),
    );
  }

  /**
   * Called when a member of a share group that keeps the order of keys begins to process a record. Earlier records of that key must be
   * finished (J7).
   */
  orderedProcessingBegan(log: string, offset: number, key: string): void {
    this.#ledger.runCheck(() => this.metadata.shareGroup.begunInOrder(log, offset, key, this.#ledger.committedLog(log).logStartOffset));
  }

  /** Checks everything that has changed since the last step.
   * @throws Violation */
  step(): void {
    const ledger = this.#ledger;
    for (const node of ledger.observed.nodes) if (node.takeActivity()) this.#checkNode(node);
    if (ledger.changedLogs.size > 0) {
      // Candidates are the replicas that may be elected as leader. Each must have all committed records.
      for (const log of ledger.changedLogs) ledger.runCheck(() => checkCandidates(ledger, log));
      ledger.changedLogs.clear();
      ledger.runCheck(() => this.#appends.check());
    }
    if (ledger.violation !== null) throw ledger.violation;
  }

  /** The name of a log for messages, such as `orders-2`. */
  nameOf(log: string): string {
    return this.#ledger.nameOf(log);
  }

  /** The inverse of {@link nameOf}, for an existing topic. */
  logOf(name: string): string {
    const at = name.lastIndexOf("-");
    for (const [id, topic] of this.metadata.topics) if (topic === name.slice(0, at)) return `${id}${name.slice(at)}`;
    return name;
  }

  #checkNode(node: ObservedNode): void {
    const { nodeId, running, startCount } = node;
    if (this.#startCounts.get(nodeId) !== startCount) this.#restarted(nodeId, startCount);
    this.#nodeChecks += 1;
    // A node that has stopped may not be checked again, so the check of its controller is never skipped.
    if (!running || this.#nodeChecks % CHECK_QUORUM_EVERY === 0) this.#ledger.runCheck(() => this.#quorum.check(node));
    if (!running) return;
    this.#checkImage(nodeId, node.imageIndex);
    const { replicas, lastSeen } = this.#withLastSeen(nodeId, node.replicas);
    for (let at = 0; at < lastSeen.length; at += 1) {
      const replica = replicas[at];
      const seen = lastSeen[at];
      if (replica === undefined || seen === undefined) continue;
      const { highWatermark, startOffset } = replica;
      const formerIsr = seen.isr;
      seen.isr = replica.isr;
      if (seen.highWatermark === highWatermark && seen.startOffset === startOffset) continue;
      const before = seen.highWatermark;
      this.#ledger.onLocalStart(nodeId, replica.log, startOffset);
      seen.highWatermark = highWatermark;
      seen.startOffset = startOffset;
      if (highWatermark !== before) this.#ledger.runCheck(() => this.#checkHighWatermark(nodeId, replica, formerIsr));
    }
  }

  /**
   * Pairs the replicas of a node with what the last check saw of them. The result is cached as long as the node returns the same array of
   * replicas.
   */
  #withLastSeen(nodeId: number, replicas: readonly ReplicaInspection[]): CheckedReplicas {
    const known = this.#checkedReplicas.get(nodeId);
    if (known?.replicas === replicas) return known;
    const lastSeen = replicas.map((replica) => {
      return getOrCreate(this.#lastSeen, replica, () => ({ highWatermark: 0, startOffset: -1, isr: [] }));
    });
    const checked = { replicas, lastSeen };
    this.#checkedReplicas.set(nodeId, checked);
    return checked;
  }

  /** Forgets the state of the former process after a node was started again. */
  #restarted(nodeId: number, startCount: number): void {
    this.#startCounts.set(nodeId, startCount);
    this.#imageIndexes.delete(nodeId);
    this.#quorum.onRestarted(nodeId);
    for (const committed of this.#ledger.committed.values()) committed.verifyAgain(nodeId, 0);
    for (const log of this.metadata.partitions.keys()) this.#ledger.changedLogs.add(log);
  }

  /** Checks that a node's metadata image never goes back, and is never ahead of the controllers' commit index (P20). */
  #checkImage(nodeId: number, index: number | null): void {
    const seen = this.#imageIndexes.get(nodeId);
    if (index === null || index === seen) return;
    if (seen !== undefined && index < seen)
      this.#ledger.report(new Violation("P20", `the image of node ${nodeId} went back from index ${seen} to ${index}`));
    // Controllers are not checked at every step, so `#committedIndex` may be outdated. If the image seems to be ahead, check them now to
    // update it.
    if (index > this.#committedIndex) for (const node of this.#ledger.observed.nodes) this.#ledger.runCheck(() => this.#quorum.check(node));
    const committed = this.#committedIndex;
    if (index > committed)
      this.#ledger.report(new Violation("P20", `the image of node ${nodeId} is at index ${index}, but the commit index is ${committed}`));
    this.#imageIndexes.set(nodeId, index);
  }

  get #committedIndex(): number {
    return Math.max(this.#quorum.commitIndex, this.metadata.index);
  }

  /**
   * Checks a replica whose high watermark has changed. If it is the highest so far, the records below it count as committed from now on.
   * @param formerIsr its in-sync replicas before this step
   */
  #checkHighWatermark(nodeId: number, replica: ReplicaInspection, formerIsr: readonly number[]): void {
    const { log } = replica;
    const committed = this.#ledger.committedLog(log);
    if (replica.startOffset > replica.highWatermark)
      throw new Violation(
        "P18",
        `${committed.name} starts at ${replica.startOffset} at node ${nodeId}, its high watermark is ${replica.highWatermark}`,
      );
    if (replica.role === "leader") this.#appends.checkLeader(nodeId, replica);
    if (replica.highWatermark <= committed.highWatermark) return;
    // Ignore a replica whose epoch is before the last election that lost records: its high watermark may still cover the lost records.
    if (replica.leaderEpoch < committed.lastLossEpoch) return;
    // After such an election, a replica that still has the lost records can become the leader, with the high watermark that it had before.
    // Its followers repeat that value, possibly before their disks have the records, and commit nothing themselves.
    if (committed.lastLossEpoch >= 0 && replica.role !== "leader" && replica.highWatermark <= this.#leaderHighWatermark(log)) return;
    if (replica.role === "leader") {
      const endOffsetAt = (id: number): number => this.#ledger.observed.replicaLog(id, log)?.endOffset ?? 0;
      checkMinInSync({ name: committed.name, nodeId, leader: replica, formerIsr, endOffsetAt });
    }
    committed.commitUpTo(nodeId, this.#ledger.observed.replicaLog(nodeId, log), replica.highWatermark);
    if (replica.role === "leader") committed.raiseStableOffset(nodeId, replica.highWatermark, replica.stableOffset);
    this.#ledger.changedLogs.add(log);
  }

  /** -1 while the partition has no running leader. */
  #leaderHighWatermark(log: string): number {
    const record = this.metadata.partitions.get(log)?.record;
    return (record === undefined ? null : leaderOf(this.#ledger, record, log))?.highWatermark ?? -1;
  }

  /**
   * Checks that a record is committed. A record that an election has lost passes too, because a client may have seen it before that
   * election.
   */
  #checkCommitted(invariant: string, log: string, offset: number, what: string): void {
    const committed = this.#ledger.committedLog(log);
    if (offset < committed.highWatermark || this.#elections.isRecordLost(log, offset)) return;
    // A broker may have raised its high watermark earlier in this step. Check all nodes now, which updates `committed.highWatermark`.
    for (const node of this.#ledger.observed.nodes) this.#checkNode(node);
    if (offset >= committed.highWatermark)
      throw new Violation(invariant, `${committed.name}@${offset} was ${what}, but the high watermark is ${committed.highWatermark}`);
  }
}
