import { batches, type pb, ProtocolError, uuidToBytes } from "@ottla/protocol";
import { messageOf } from "@ottla/host";
import { BatchReassembler } from "./chunks.ts";
import { LogStart } from "./log-start.ts";
import { NewCopy } from "./new-copy.ts";
import { CommittedByLeader } from "./committed-by-leader.ts";
import { resetLog, skipLostOffsets, truncateLog, type ProducerSnapshotAt } from "./realign.ts";
import { mayHaveGivenUp } from "../producers/walk-log.ts";
import type { Replica } from "../replica.ts";
import { AttachRetry } from "./retry.ts";

/** A consumer counts as still reading for this long after its last fetch, because it may be processing the records. */
const BETWEEN_FETCHES_MS = 1000;

/**
 * The follower's stage in the replication protocol. An attach request tells the leader where the follower's log ends, and asks it to push
 * the records from there on.
 * - detached: the follower has to send an attach request.
 * - attaching: it waits for the response, and ignores data that were sent earlier.
 * - attached: it receives the records that follow its log end.
 * - changing log: its log is being truncated or reset; afterwards it attaches again.
 */
type Stage = "detached" | "attaching" | "attached" | "changing log";

/**
 * The follower role of a replica, for one leader and one leader epoch. Everything that the leader sends for this partition is handled here,
 * in order. A log has *failed* after a disk error. A log is *damaged* if some stored batches are corrupt; the follower replaces them by
 * the leader's, or else truncates at the damage and fetches the rest again. It must not truncate while the leader *relies on* it: while it
 * could be elected, or may have records that the leader has lost.
 */
export class Follower {
  readonly replica: Replica;
  readonly leader: number;
  readonly epoch: number;
  readonly topicId: Uint8Array;
  /** When a consumer has last fetched from this replica, on the monotonic clock. */
  lastFetchedMs = -Infinity;
  #stage: Stage = "detached";
  #ended = false;
  /**
   * Whether the replica may truncate its log at the first damaged offset and fetch the rest again. True while it is in neither the ISR nor
   * the ELR (eligible leader replicas, KIP-966).
   */
  #mayRefetch = false;
  /** Whether the last attach request said that the log is damaged. */
  #reportedDamaged = false;
  /** Whether the last report to the leader said that this replica refuses writes. */
  #reportedRefusal = false;
  /** The lowest log end at which the leader has accepted this log. The rest is a copy of the leader's, and needs no comparison. */
  #copiedFrom = Infinity;
  /** Whether this log was found to contain the leader's whole log and more, so that this replica may lead instead (P25). */
  #extendsLeader = false;
  /** The producers' state that the leader has sent ahead of its response to the attach request. */
  #snapshot: ProducerSnapshotAt | null = null;
  /** Reassembles a batch that arrives in several frames. */
  readonly #chunks = new BatchReassembler();
  readonly #logStart: LogStart;
  readonly #committed: CommittedByLeader;
  readonly #newCopy: NewCopy;
  /** The partition's metadata from the controllers: its leader, leader epoch and ISR. */
  #record: pb.PartitionRecord;
  /** The current truncation or reset of the log, during which nothing may be appended. */
  #logChange: Promise<void> = Promise.resolve();
  /** Schedules the next attach request after a failure, with backoff. */
  readonly #retry: AttachRetry;
  readonly #onFailed: () => void;

  /** @param onFailed called when the log must be reopened before the replica can continue */
  constructor(replica: Replica, record: pb.PartitionRecord, onFailed: () => void) {
    this.replica = replica;
    this.#onFailed = onFailed;
    this.#record = record;
    this.leader = record.leader;
    this.epoch = record.leaderEpoch;
    this.topicId = uuidToBytes(replica.topicId);
    this.#retry = new AttachRetry(replica, this.leader, () => this.#attachAgain());
    this.#committed = new CommittedByLeader(replica);
    this.#newCopy = new NewCopy(replica);
    this.#logStart = new LogStart(replica, () => !this.#ended && this.#stage !== "changing log");
  }

  /** Resolves when the running truncation or reset of the log has ended, so that another role may use the log; null if none is running. */
  get pendingLogChange(): Promise<void> | null {
    return this.#stage === "changing log" ? this.#logChange : null;
  }

  /** Why the replica cannot follow its leader at present; null while it does. */
  get whyNotFollowing(): string | null {
    const { log, environment } = this.replica;
    return (
      log.failure?.message ??
      this.#diskFullReason ??
      this.#retry.whyStuck ??
      (this.#stage === "detached" ? environment.peers.whyUnreachable(this) : null)
    );
  }

  /**
   * The offset below which consumers may read here: the leader of this epoch has said that these records are committed, so every later
   * leader has them too. -1 while this log is not known to agree with the leader's.
   */
  get readableTo(): number {
    return this.#stage === "attached" ? this.#committed.endOffset : -1;
  }

  get inSync(): boolean {
    return this.#record.isr.includes(this.replica.environment.nodeId);
  }

  /** Begins to follow the leader.
   * @param mayRefetch as in {@link update} */
  start(mayRefetch: boolean): void {
    this.#mayRefetch = mayRefetch;
    this.replica.environment.peers.follow(this);
    this.update(this.#record, mayRefetch);
  }

  /**
   * Applies new partition metadata with the same leader epoch.
   * @param mayRefetch whether the replica is in neither the ISR nor the ELR: if its log is damaged, everything from the damage on is then
   *   fetched again
   */
  update(record: pb.PartitionRecord, mayRefetch: boolean): void {
    const wasInSync = this.inSync;
    this.#record = record;
    // Consumers whose fetches wait here must read from another replica.
    if (wasInSync && !this.inSync) this.replica.wakeReaders();
    this.#mayRefetch = mayRefetch;
    this.#reportedDamaged = false;
    this.#attachAgainIfDamaged();
  }

  /** Stops following the leader for good. */
  end(): void {
    this.#ended = true;
    this.#snapshot = null;
    this.#chunks.drop();
    this.#retry.cancel();
    this.replica.environment.peers.stopFollowing(this);
  }

  /**
   * Builds the attach request to the leader and, unless the log has failed, enters the stage "attaching". Null while the request cannot be
   * sent.
   */
  attachRequest(brokerEpoch: number): pb.AttachPartition | null {
    const { log, producers } = this.replica;
    // If the producers do not match a log that has not failed, the log is being truncated or reopened, and the request has to wait for
    // that.
    if (this.#ended || this.#stage === "changing log" || (!producers.matchesLog && log.failure === null)) return null;
    // The request must not report batches that are not written yet. This method is called again once they are.
    if (log.writtenOffset < log.endOffset) return null;
    // A follower whose log has failed cannot use the response. It still sends the request, so that a new leader learns not to wait for this
    // replica.
    if (producers.matchesLog) this.#stage = "attaching";
    this.#retry.cancel();
    this.#chunks.drop();
    this.#newCopy.reset();
    this.#reportedDamaged = log.isDamaged;
    const open = producers.matchesLog && log.endOffset < this.#copiedFrom ? producers.transactionsOpenBefore(Infinity) : [];
    return {
      ...this.#report(),
      ...this.#lastCommitted(),
      extendsLeader: this.#extendsLeader,
      lastEpoch: log.lastBatchEpoch,
      brokerEpoch,
      tombstonesRemovedTo: log.tombstonesRemovedTo,
      servesConsumers: true,
      open,
      mayHaveGivenUp: open.some(({ firstOffset }) => mayHaveGivenUp(log, firstOffset)),
    };
  }

  /** Call this when the session with the leader has ended. */
  onSessionEnded(): void {
    if (this.#stage !== "changing log") this.#stage = "detached";
    this.#snapshot = null;
    this.#chunks.drop();
  }

  /**
   * Stops following and attaches again later, because the leader refuses this partition or has sent data that cannot be used. The other
   * partitions of the session continue.
   */
  pause(why: Error): void {
    if (this.#ended || this.#stage === "changing log") return;
    this.onSessionEnded();
    this.#retry.schedule(why.message);
  }

  /**
   * The progress report for the leader. Null while the follower is not attached, with one exception: the leader must learn at once when
   * this replica begins to refuse writes.
   */
  progressReport(): pb.ReplicaProgress | null {
    const hasUnreportedRefusal = this.#stage === "detached" && this.replica.refusesWrites && !this.#reportedRefusal;
    return this.#stage === "attached" || hasUnreportedRefusal ? this.#report() : null;
  }

  /** Tells the leader when the disk has become full, or has space again. Must be called regularly. */
  checkLagAndDisk(): void {
    if (this.#stage === "attached" && this.replica.refusesWrites !== this.#reportedRefusal)
      this.replica.environment.peers.reportProgress(this);
  }

  get isSettled(): boolean {
    return !this.#reportedRefusal;
  }

  /** Bytes that were received and not yet written to the operating system. */
  get pendingBytes(): number {
    return this.replica.log.pendingBytes;
  }

  /**
   * Stores the producer snapshot that the leader sends just before a response that resets the log ({@link onAttached} with `startAnew`).
   */
  receiveProducers(offset: number, bytes: Uint8Array): void {
    // The bytes are copied, because a view would keep the whole frame in memory.
    if (this.#stage === "attaching") this.#snapshot = { offset, bytes: bytes.slice() };
  }

  /** Handles the response to the attach request when the two logs agree, or when this log must be reset.
   * @param askForRepair asks the leader for damaged batches, and returns false if it cannot supply any more of them */
  onAttached(answer: pb.AttachedPartition, askForRepair: () => boolean): void {
    if (this.#stage !== "attaching") return;
    if (answer.startAnew) {
      const snapshot = this.#snapshot;
      this.#snapshot = null;
      return this.#changeLog(() => resetLog(this.replica, answer, snapshot, this));
    }
    // The leader will send the records from `answer.offset` on, so this log must end exactly there.
    if (answer.offset !== this.replica.log.endOffset) return this.#attachAgain();
    this.#stage = "attached";
    this.#copiedFrom = Math.min(this.#copiedFrom, answer.offset);
    if (this.#mayRefetch && this.#reportedDamaged && !askForRepair() && this.#truncateDamage(answer.outOfSync)) return;
    // The log may have been synced since the request. Tell the leader at once: it may be rejecting writes until this replica is in sync.
    this.replica.environment.peers.reportProgress(this);
    this.#attachAgainIfDamaged();
    this.updateWatermarks(answer.highWatermark, answer.logStartOffset);
  }

  /** Call this when the leader's answer to a request for damaged batches has been applied. Attaching again decides the next step. */
  onRepairAnswered(): void {
    if (this.#stage === "attached") this.#attachAgain();
  }

  /**
   * Handles the response to the attach request when the logs differ. Invariant P13 (docs/internals/invariants.md): only this response,
   * which compares epochs and open transactions, decides where the log is truncated.
   * @see KIP-101, KIP-320
   */
  onDiverged({ epoch, endOffset, isRefetch, wouldHandOver }: pb.DivergedPartition): void {
    if (this.#stage !== "attaching") return;
    const { log } = this.replica;
    // In the leader's log, `epoch` ends at `endOffset`. If this log has that epoch too, the logs agree up to the lower of the two end
    // offsets. If not, `own` is the latest epoch of this log before `epoch`: truncate at its end, and the next attach request compares that
    // epoch.
    const own = log.epochEnd(epoch);
    if (wouldHandOver && own.epoch === epoch && own.endOffset >= endOffset) {
      this.#extendsLeader = true;
      return this.#attachAgain();
    }
    const agreed = own.epoch === epoch ? Math.min(own.endOffset, endOffset) : own.endOffset;
    const offset = Math.max(log.startOffset, agreed);
    if (offset >= log.endOffset) {
      throw new ProtocolError(
        "INVALID_REQUEST",
        `The leader says that ${this.replica.name} diverges at offset ${endOffset} of epoch ${epoch}, but there is nothing to truncate: this log ends at offset ${log.endOffset} in epoch ${log.lastBatchEpoch}`,
      );
    }
    this.#changeLog(() => truncateLog(this.replica, offset, this, { isRefetch }));
  }

  /** Appends the leader's batches at the log end, byte for byte (invariant P5 in docs/internals/invariants.md).
   * @throws ProtocolError CORRUPT_MESSAGE for bytes that cannot be a part of the leader's log */
  append(part: pb.DataPart, bytes: Uint8Array, nowMs: number): void {
    if (this.#stage !== "attached") return;
    const { log, producers, name } = this.replica;
    if (!producers.matchesLog) return this.#logFailed();
    if (this.#diskFullReason !== null) return this.#refuse(this.#diskFullReason);
    if (part.baseOffset !== log.endOffset) return this.#attachAgain();
    const batchBytes = part.chunkOf === 0 ? bytes : this.#chunks.addChunk(part, bytes, name);
    this.replica.metrics.recordReplicationIn(bytes.length);
    if (batchBytes === null) return;
    for (const { header, bytes: batch } of batches(batchBytes)) {
      if (header.leaderEpoch > this.epoch)
        throw new ProtocolError(
          "CORRUPT_MESSAGE",
          `A batch of ${name} has leader epoch ${header.leaderEpoch}, but its leader is in epoch ${this.epoch}`,
        );
      log.replicate(batch, header);
      const isCatchingUp = !this.inSync && header.lastOffset < part.highWatermark;
      if (isCatchingUp) producers.replayOld(header, batch, nowMs);
      else producers.replay(header, batch, nowMs);
    }
    this.#committed.onAppended(batchBytes.length);
    this.#retry.resetBackoff();
    this.updateWatermarks(part.highWatermark, part.logStartOffset);
  }

  /** Skips a range of offsets that all replicas have lost. */
  skipGap({ fromOffset: from, untilOffset: until, epochs, accepted }: pb.ReplicationGap): void {
    if (this.#stage !== "attached") return;
    if (from !== this.replica.log.endOffset || until <= from) return this.#attachAgain();
    this.#changeLog(() => skipLostOffsets(this.replica, { from, until, epochs, accepted }, this));
  }

  /** Applies the leader's high watermark and log start offset. */
  updateWatermarks(highWatermark: number, logStartOffset: number): void {
    if (this.#stage !== "attached") return;
    this.replica.raiseHighWatermark(Math.min(highWatermark, this.replica.log.endOffset));
    this.#committed.raiseTo(highWatermark);
    this.#newCopy.onHighWatermark(this.#record, highWatermark);
    this.#logStart.raiseTo(logStartOffset);
  }

  /** Call this when the log has grown, has failed, was reopened, or was found to be damaged. */
  onLogChanged(): void {
    if (!this.replica.producers.matchesLog) {
      this.#logFailed();
      // While too many received bytes are unwritten, this broker stops acknowledging data, which stalls all partitions of the session. The
      // failed log has dropped its unwritten bytes, so trigger a progress report, which can acknowledge data again.
      this.replica.environment.peers.reportProgress(this);
    } else if (this.#stage === "detached") {
      if (!this.#retry.waiting) this.#attachAgain();
    } else this.replica.environment.peers.reportProgress(this);
    this.#attachAgainIfDamaged();
  }

  /** A description of the full disk, for messages; null while the disk has space. */
  get #diskFullReason(): string | null {
    const { path, freeSpace } = this.replica.environment.directory;
    return freeSpace.full ? `the disk is full: ${freeSpace.freeBytes} bytes are free at ${path}` : null;
  }

  /** Names the last record that is known to be committed, by which a leader can find out that its own log is an old copy. */
  #lastCommitted(): Pick<pb.AttachPartition, "committedOffset" | "committedEpoch"> {
    const { log, highWatermark } = this.replica;
    const offset = Math.min(highWatermark, log.endOffset);
    const epoch = offset > log.startOffset ? log.epochAt(offset - 1) : null;
    return epoch === null || epoch < 0 ? { committedOffset: 0, committedEpoch: 0 } : { committedOffset: offset, committedEpoch: epoch };
  }

  /** Describes this replica's log for the leader, and remembers whether the report says that writes are refused. */
  #report(): pb.ReplicaProgress {
    const { log, index: partition, settings, waitingFetches, environment } = this.replica;
    this.#reportedRefusal = this.replica.refusesWrites;
    if (this.#reportedRefusal) this.replica.requestReview();
    return {
      topicId: this.topicId,
      partition,
      leaderEpoch: this.epoch,
      endOffset: log.writtenOffset,
      durableOffset: log.durableOffset,
      startOffset: log.durableStart,
      // `relaxed` lets the leader count records that are written but not yet synced. With flush policy `commit` it is false, even while the
      // log still has its relaxed-durability flag from an earlier policy: a leader that has not yet seen the change to `commit` must not
      // count unsynced records either.
      relaxed: log.relaxedDurability && settings.flushPolicy.kind !== "commit" && !this.#newCopy.awaitsSync(this.#record),
      damaged: log.isDamaged,
      refusesWrites: this.#reportedRefusal,
      hasConsumers: waitingFetches.size > 0 || environment.clock.monotonicMs() - this.lastFetchedMs < BETWEEN_FETCHES_MS,
    };
  }

  /**
   * Starts the repair of a damaged log, unless the last attach request has already reported the damage. The new request reports it, and the
   * response says whether the leader still relies on this replica: see `#truncateDamage`.
   */
  #attachAgainIfDamaged(): void {
    if (this.#mayRefetch && this.replica.log.isDamaged && !this.#reportedDamaged && this.#stage === "attached") this.#attachAgain();
  }

  /** Truncates the log at its first damaged offset, unless the leader still relies on this replica.
   * @param outOfSync the leader's confirmation that it does not rely on this replica while the log is damaged
   * @returns whether the log is being truncated */
  #truncateDamage(outOfSync: boolean): boolean {
    const { log } = this.replica;
    const [damaged] = log.damagedRanges;
    if (damaged === undefined) return false;
    if (outOfSync) this.#changeLog(() => truncateLog(this.replica, Math.max(damaged.from, log.startOffset), this, { isRefetch: true }));
    else this.#retry.schedule("its log is damaged, and its leader still relies on it");
    return outOfSync;
  }

  /** Called when the log has failed. The follower attaches again once the log is reopened. */
  #logFailed(): void {
    if (this.#stage !== "changing log") this.#stage = "detached";
  }

  /** Drops what the leader has sent, and attaches again later. */
  #refuse(why: string): void {
    this.pause(new Error(why));
    this.replica.environment.peers.reportProgress(this);
  }

  #attachAgain(): void {
    this.#stage = "detached";
    this.#retry.cancel();
    if (!this.#ended) this.replica.environment.peers.sendAttachRequest(this);
  }

  /** Runs a job that truncates or resets the log, or skips a gap in it. Attaches again afterwards. */
  #changeLog(job: () => Promise<void>): void {
    this.#stage = "changing log";
    this.#chunks.drop();
    this.#logChange = job().then(
      () => this.#attachAgain(),
      (error: unknown) => this.#logChangeFailed(error),
    );
  }

  #logChangeFailed(error: unknown): void {
    const { environment, name, producers } = this.replica;
    environment.logger.error({ partition: name, err: error }, `Cannot align the log of ${name} with that of its leader; trying again`);
    this.#stage = "detached";
    if (!producers.matchesLog) this.#onFailed();
    else if (!this.#ended) this.#retry.schedule(messageOf(error));
  }
}
