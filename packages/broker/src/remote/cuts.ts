import type { Clock, Timer } from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import { type pb, type Uuid, uuidToBytes } from "@ottla/protocol";
import type { Leader } from "../partition/leader/leader.ts";
import type { Partitions } from "../partition/partitions.ts";
import { isReached, remoteStartOffset, type UploadGoal } from "./partition-upload.ts";

/**
 * While a restore point waits for this broker's uploads, the broker tells the controllers at this interval which partition it is waiting
 * for. Each partition's high watermark must also reach the end offset that the point needs within this time. Otherwise the broker abandons
 * this attempt to make a restore point. {@link Cuts} explains the terms "cut" and "barrier".
 */
const REPORT_EVERY_MS = 5000;

export interface CutsOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly image: ClusterImage;
  readonly partitions: Pick<Partitions, "get">;
  /** Never rejects. @returns whether the controllers have got the report */
  report(command: pb.ReportBackupCommand): Promise<boolean>;
}

/** Describes what holds up the backup, for a report to the controllers. */
export function obstacle(partition: { readonly topicId: Uuid; readonly index: number } | null, reason: string): pb.BackupObstacle {
  return { topicId: partition === null ? new Uint8Array(0) : uuidToBytes(partition.topicId), partition: partition?.index ?? 0, reason };
}

/**
 * This broker's part of one restore point. A "barrier" is the entry in the controllers' log that begins an attempt to make a restore point.
 * A "cut" is the start and end offset that a log had when this broker applied that entry. This class keeps the cuts of the logs that the
 * broker led then, until their records are uploaded (ADR 0026).
 */
export class Cuts {
  readonly barrier: number;
  readonly #options: CutsOptions;
  readonly #cuts = new Map<Leader, pb.PartitionCut>();
  /** Deletions that wait for an upload. */
  readonly #waiting = new Set<() => void>();
  /**
   * The partitions in which a deletion of records has had to wait for an upload. These partitions are uploaded first, because a deletion
   * that waits too long abandons the barrier. Otherwise regular deletions could prevent every restore point.
   */
  readonly urgent = new Set<Leader>();
  #timer: Timer | null = null;

  /**
   * Must be called in the same turn of the event loop in which the barrier is applied. Otherwise a cut could include the marker of a
   * transaction that was decided after the barrier (B3).
   */
  constructor(options: CutsOptions, barrier: number) {
    const { image, nodeId, partitions } = options;
    this.barrier = barrier;
    this.#options = options;
    this.#scheduleReport();
    for (const topic of image.topics())
      for (const { leader: leaderId, partition, leaderEpoch } of topic.partitions) {
        if (leaderId !== nodeId) continue;
        const { leader, whyNotLeading = null } = partitions.get(topic.id, partition) ?? {};
        // A new leader's log may lack the markers of transactions that ended long ago, and a cut would list those transactions as open. So
        // there is no cut until the controllers have answered the leader's question about those transactions.
        if (leader?.epoch !== leaderEpoch || leader.inheritedTransactions.isAwaitingReply || !leader.replica.producers.matchesLog) {
          const reason = `its leader, broker ${nodeId}, is not ready${whyNotLeading === null ? "" : `: ${whyNotLeading}`}`;
          this.giveUp(obstacle({ topicId: topic.id, index: partition }, reason));
          return;
        }
        // There is no cut while a transaction is in doubt, because a restore would have to guess whether the transaction was committed.
        if (leader.inheritedTransactions.hasInDoubt) {
          this.giveUp(
            obstacle({ topicId: topic.id, index: partition }, "it has a transaction in doubt (see ottla transaction list --in-doubt)"),
          );
          return;
        }
        const { log, producers } = leader.replica;
        // An "unseen gap" is a range of damaged offsets whose batches the producer state has never seen. If all records of a decided
        // transaction are in such a gap, the cut would not list the transaction, and a restore would abort it. So there is no cut until the
        // transaction's markers are written.
        if (producers.unseenGapAfter(-1) !== undefined && [...image.markers.keys()].some((id) => producers.mayHaveUnseenRecords(id))) {
          this.giveUp(obstacle({ topicId: topic.id, index: partition }, "its damaged offsets may hold a transaction that is ending"));
          return;
        }
        this.#cuts.set(leader, {
          topicId: topic.idBytes,
          partition,
          leaderEpoch,
          startOffset: remoteStartOffset(leader, image.remoteLog(topic.id, partition)),
          endOffset: log.endOffset,
          transactions: producers.transactionsOpenBefore(log.endOffset),
        });
      }
  }

  /** False once the cuts are reported, or the barrier is abandoned. */
  get isPending(): boolean {
    return this.#timer !== null;
  }

  /** Whether the high watermark of every partition has reached the end of the partition's cut. */
  get areCommitted(): boolean {
    return this.#firstUncommitted() === undefined;
  }

  /** What must be uploaded of a partition; undefined if it has no pending cut. */
  goalOf(leader: Leader): UploadGoal | undefined {
    const cut = this.#cuts.get(leader);
    if (cut === undefined) return undefined;
    const remote = this.#options.image.remoteLog(leader.replica.topicId, cut.partition);
    const goal = { leader, remote, startOffset: cut.startOffset, endOffset: cut.endOffset, isExact: true };
    return leader.replica.producers.unseenGapAfter(-1) === undefined ? { ...goal, open: cut.transactions } : goal;
  }

  /** Call this when uploads were committed, and regularly. Reports the cuts once all are uploaded. */
  async review(): Promise<void> {
    for (const check of [...this.#waiting]) check();
    const { partitions, nodeId, report } = this.#options;
    const deposed = [...this.#cuts.keys()].find(
      (leader) => partitions.get(leader.replica.topicId, leader.replica.index)?.leader !== leader,
    );
    if (deposed !== undefined) this.giveUp(obstacle(deposed.replica, `broker ${nodeId} no longer leads it`));
    if (!this.isPending || !this.areCommitted || this.#firstNotUploaded() !== undefined) return;
    if (await report({ barrier: this.barrier, report: { case: "cuts", value: { partitions: [...this.#cuts.values()] } } })) this.end();
  }

  /**
   * Resolves once the cut no longer needs the local records below `offset`, so that they may be deleted. If that takes longer than
   * `waitMs`, the barrier is abandoned instead (B1).
   */
  async release(leader: Leader, offset: number, waitMs: number): Promise<void> {
    const isNeeded = (): boolean => {
      const goal = this.goalOf(leader);
      return goal !== undefined && !isReached(goal) && offset > Math.max(goal.startOffset, goal.remote?.upload?.endOffset ?? 0);
    };
    if (!isNeeded()) return;
    this.urgent.add(leader);
    await new Promise<void>((resolve) => {
      const timer = this.#options.clock.after(waitMs, () =>
        this.giveUp(obstacle(leader.replica, "its records had to be deleted before they were uploaded")),
      );
      const check = (): void => {
        if (isNeeded()) return;
        timer.cancel();
        this.#waiting.delete(check);
        resolve();
      };
      this.#waiting.add(check);
    });
  }

  giveUp(value: pb.BackupObstacle): void {
    if (!this.isPending) return;
    this.end();
    void this.#options.report({ barrier: this.barrier, report: { case: "gaveUp", value } });
  }

  end(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#cuts.clear();
    this.urgent.clear();
    for (const check of [...this.#waiting]) check();
  }

  #scheduleReport(): void {
    this.#timer = this.#options.clock.after(REPORT_EVERY_MS, () => {
      // If a high watermark has still not reached its cut, the barrier is abandoned. Waiting longer would keep the other partitions from
      // uploading beyond their cuts.
      const uncommitted = this.#firstUncommitted();
      if (uncommitted !== undefined) return this.giveUp(obstacle(uncommitted.replica, "its newest records are not on enough replicas"));
      const value = obstacle(this.#firstNotUploaded()?.replica ?? null, "its records are still being uploaded");
      void this.#options.report({ barrier: this.barrier, report: { case: "waitsFor", value } });
      this.#scheduleReport();
    });
  }

  #firstUncommitted(): Leader | undefined {
    for (const [leader, { endOffset }] of this.#cuts) if (leader.replica.highWatermark < endOffset) return leader;
    return undefined;
  }

  #firstNotUploaded(): Leader | undefined {
    return [...this.#cuts.keys()].find((leader) => {
      const goal = this.goalOf(leader);
      return goal !== undefined && !isReached(goal);
    });
  }
}
