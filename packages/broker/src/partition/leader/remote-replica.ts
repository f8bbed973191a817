import { Lag } from "./lag.ts";

/** The state of a follower's log, as the follower has reported it. */
export interface ReportedLog {
  readonly endOffset: number;
  readonly durableOffset: number;
  readonly startOffset: number;
  /**
   * Whether the follower's log has relaxed durability: it has durably recorded that a crash may lose its unsynced records, so these count
   * as replicated.
   */
  readonly relaxed: boolean;
  readonly damaged: boolean;
  /** The follower's log accepts no records at present, because of a full disk or a failed write. */
  readonly refusesWrites: boolean;
}

/** The replication stream to a follower, which all partitions of that follower share. */
export interface FollowerLink {
  /** When the follower last acknowledged data. */
  readonly acknowledgedAtMs: number;
}

/** What a leader knows of one follower in its leader epoch. */
export class RemoteReplica {
  readonly nodeId: number;
  /** The broker epoch under which the follower is registered. */
  brokerEpoch: number;
  /** Whether the partition is being sent to the follower. The follower's last report stays valid after the sending has stopped. */
  isAttached = true;
  reported: ReportedLog;
  /** The offset up to which records were sent to the follower. It may be above the end offset that the follower has reported. */
  sentOffset: number;
  /** Null until the partition is first sent to the follower. */
  link: FollowerLink | null = null;
  /** The lag behind the end of the leader's log. */
  readonly lag: Lag;
  /** The lag behind the offset that min.insync.replicas members hold, which could be committed if the ISR had only those members. */
  readonly lagBehindFastest: Lag;
  /** The longest time that a single batch has spent on the link, of the batches that the present lag includes. */
  #largeBatchMs = 0;

  constructor(nodeId: number, brokerEpoch: number, reported: ReportedLog, leaderEnd: number, nowMs: number) {
    this.nodeId = nodeId;
    this.brokerEpoch = brokerEpoch;
    this.reported = reported;
    this.sentOffset = reported.endOffset;
    this.lag = new Lag(leaderEnd, nowMs);
    this.lagBehindFastest = new Lag(0, nowMs);
  }

  get endOffset(): number {
    return this.reported.endOffset;
  }

  get largeBatchMs(): number {
    return this.#largeBatchMs;
  }

  /** Call this when the follower acknowledges a chunk of a batch that takes several frames.
   * @param elapsedMs the time since the first chunk was sent */
  onChunkAcknowledged(elapsedMs: number): void {
    this.#largeBatchMs = Math.max(this.#largeBatchMs, elapsedMs);
  }

  /** Call this when the follower has reported its progress.
   * @param held the offset up to which it has stored the log as durably as the flush policy requires */
  updateLag(held: number, leaderEnd: number, nowMs: number): void {
    this.lag.update(held, leaderEnd, nowMs);
    this.#largeBatchMs = Math.min(this.#largeBatchMs, this.lag.ms(nowMs));
    // Reviews, which update the other lag, stop while all followers are caught up.
    if (!this.lag.isBehind) this.lagBehindFastest.update(held, leaderEnd, nowMs);
  }
}
