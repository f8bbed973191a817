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

/** What a leader knows of one follower in its leader epoch. */
export class RemoteReplica {
  readonly nodeId: number;
  /** The broker epoch under which the follower is registered. */
  brokerEpoch: number;
  /** Whether the partition is being sent to the follower. The follower's last report stays valid after the sending has stopped. */
  isAttached = true;
  /** Whether consumers may read from the follower; brokers of older versions do not allow that. */
  servesConsumers = false;
  reported: ReportedLog;
  /** The offset up to which records were sent to the follower. It may be above the end offset that the follower has reported. */
  sentOffset: number;
  /**
   * The leader's log end offset at the time `#targetAtMs`. Once the follower holds this offset, it has everything that the leader had at
   * that time.
   */
  #targetOffset: number;
  #targetAtMs: number;
  /** The latest time for which the follower is known to hold everything that the leader had then, like Kafka's lastCaughtUpTimeMs. */
  #caughtUpMs: number;
  #behind = true;

  constructor(nodeId: number, brokerEpoch: number, reported: ReportedLog, leaderEnd: number, nowMs: number) {
    this.nodeId = nodeId;
    this.brokerEpoch = brokerEpoch;
    this.reported = reported;
    this.sentOffset = reported.endOffset;
    this.#targetOffset = leaderEnd;
    this.#targetAtMs = this.#caughtUpMs = nowMs;
  }

  get endOffset(): number {
    return this.reported.endOffset;
  }

  /** Whether the follower lacks records of the leader, so that its lag grows with time. */
  get isBehind(): boolean {
    return this.#behind;
  }

  /** Call this when the follower has reported its progress.
   * @param held the offset up to which it has stored the log as durably as the flush policy requires */
  updateLag(held: number, leaderEnd: number, nowMs: number): void {
    if (held >= leaderEnd) {
      this.#behind = false;
      return;
    }
    if (!this.#behind) return this.leaderLogGrown(leaderEnd, nowMs);
    // Under constant writes a follower may never reach the leader's end. Reaching the target proves that it is caught up as of the time
    // when the target was set.
    if (held < this.#targetOffset) return;
    this.#caughtUpMs = this.#targetAtMs;
    this.#targetOffset = leaderEnd;
    this.#targetAtMs = nowMs;
  }

  /** Call this when the leader's own log has grown. */
  leaderLogGrown(leaderEnd: number, nowMs: number): void {
    if (this.#behind) return;
    this.#behind = true;
    this.#targetOffset = leaderEnd;
    this.#targetAtMs = this.#caughtUpMs = nowMs;
  }

  /** How long ago the follower last held everything that the leader held at that time. */
  lagMs(nowMs: number): number {
    return this.#behind ? nowMs - this.#caughtUpMs : 0;
  }
}
