import { abortable, deadline, explainTimeout, type Timer } from "@ottla/runtime";
import { errorName, ProtocolError, uuidFromBytes, kafka, pb, type ErrorName, type Uuid } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../connection/cluster.ts";
import { AdminError, GroupError, type Failure } from "../errors.ts";
import type { TopicPartition, TopicPartitionOffset } from "../records.ts";
import type { LateCommits } from "./group/classic/late-commits.ts";
import type { TransactionRunner } from "../producer/api.ts";
import type { OffsetsToCommit, OffsetTransaction } from "../producer/transactions/coordinator.ts";
import { OffsetRenewal, type StoredOffset } from "./offset-renewal.ts";
import { OffsetRollback } from "./offset-rollback.ts";
import { withOnlyForMark, withoutOnlyForMark } from "./only-for-mark.ts";
import type { Partition } from "./partition.ts";
import { type CommittedOffset, StaleRenewals } from "./stale-renewals.ts";
import { TransactionOffsets } from "./transaction-offsets.ts";
import { detailsOf } from "../response-error.ts";

/** How long to wait for a transaction with pending offsets. The cluster aborts transactions after 15 minutes at the latest, unless its
 * `transaction.max.timeout.ms` was raised. */
const MAX_UNSTABLE_MS = 1_200_000;
const LOG_INTERVAL_MS = 60_000;
/**
 * A made-up group member in whose name a consumer with `assign` renews its offsets. Current Ottla nodes recognize it. An older node, which
 * would apply the renewal like any commit, rejects the request because the member is unknown.
 */
const RENEWING_MEMBER = pb.GroupMember.create({ memberId: kafka.RENEWAL_MEMBER_ID, generation: 0 });

export interface OffsetToStore {
  readonly partition: Partition;
  readonly offset: number;
  readonly metadata?: string | undefined;
}

interface OffsetWithEpoch extends CommittedOffset {
  readonly partition: Partition;
}

/** The group member in whose name offsets are committed. */
export interface Committer {
  /**
   * How often the group has removed the member, which then loses its partitions. Offsets read before a removal must not be committed after
   * it.
   */
  readonly removalCount: number;
  /** The error of the member's last request; null if that has succeeded. */
  readonly failure: unknown;
  /** Awaited after each successful heartbeat. Its errors count as errors of the heartbeat. */
  afterHeartbeat: (limits: CallLimits) => Promise<void>;
  /** Returns the member id and epoch for a commit request.
   * @throws GroupError while the consumer is not a member */
  identity(): pb.GroupMember;
  /** Whether a commit that was refused with this error may be repeated in the next epoch or generation. */
  isStale(error: ErrorName): boolean;
  /** Resolves once the member has an epoch other than `epoch`. */
  waitForEpochChange(epoch: number, signal: AbortSignal): Promise<void>;
  /** Only in a classic group: the coordinators that have KIP-848 keep pending offsets when they reject a request. */
  readonly lateCommits?: LateCommits;
}

/** Commits offsets of a group. The requests are sent one after the other, so that an older offset never overwrites a newer one. */
export class Commits {
  readonly #cluster: Cluster;
  readonly #group: string;
  /** null for a consumer that is not a member of the group. */
  #committer: Committer | null = null;
  readonly #rollback: OffsetRollback;
  readonly renewal: OffsetRenewal;
  readonly #staleRenewals: StaleRenewals;
  /** The partitions that the consumer reads. */
  #partitions: () => readonly Partition[] = () => [];
  /** The minimum retention of the committed offsets; 0 uses the cluster's `offsets.retention.minutes`. */
  retentionMs = 0;
  /** Set by @ottla/streams: finds start offsets for partitions without a committed offset. `offsetReset` applies to those left out. */
  findUncommitted: ((partitions: readonly TopicPartition[], signal: AbortSignal) => Promise<readonly TopicPartitionOffset[]>) | null = null;
  /** Set by @ottla/sql: the metadata for all commits, which then leave out the partitions without any. */
  metadataOf: ((partition: Partition) => string | undefined) | null = null;
  #lastCommit: Promise<unknown> = Promise.resolve();
  readonly #released = new WeakSet<Partition>();
  /** The partitions for which {@link refreshCommitted} has run, so that a `committed` of -1 means that the group had no offset. */
  readonly #fetched = new WeakSet<Partition>();
  readonly #transactionOffsets = new WeakMap<OffsetTransaction, TransactionOffsets<OffsetWithEpoch>>();
  #timer: Timer | null = null;
  /** The last error that was retried since a commit last got a response. */
  #retriedError: ProtocolError | null = null;
  #inTransaction = false;
  /** When it was last logged that the group waits for a transaction. */
  #waitLoggedMs = Number.NEGATIVE_INFINITY;

  constructor(cluster: Cluster, group: string) {
    this.#cluster = cluster;
    this.#group = group;
    this.#rollback = new OffsetRollback(cluster, group, (partitions, limits) => this.#fetch(partitions, limits));
    this.#staleRenewals = new StaleRenewals(cluster, group);
    this.renewal = new OffsetRenewal({
      cluster,
      group,
      isMember: () => this.#committer !== null,
      partitions: () => this.#partitionsThatCanExpire(),
      fetch: (partitions, limits) => this.#fetch(partitions, limits),
      commit: (offsets, kind, limits) => this.#commitOnce(offsets, kind, limits),
      renewWithin: (transaction, offsets) => this.#renewWithin(transaction, offsets),
      staleRenewals: this.#staleRenewals,
    });
  }

  /** Keeps the committed offsets of the consumer's partitions from expiring, until the signal aborts. */
  renewOffsetsOf(partitions: () => readonly Partition[], signal: AbortSignal): void {
    this.#partitions = partitions;
    this.renewal.start(signal);
  }

  /**
   * The offsets of a member last as long as it subscribes to their topic. Once its group is empty, their retention time starts anew, except
   * with Kafka's consumer protocol: there it counts from the commit, so a restart can delete the offsets of quiet partitions.
   */
  #partitionsThatCanExpire(): readonly Partition[] {
    if (this.#committer === null) return this.#partitions();
    const isClassic = this.#committer.lateCommits !== undefined;
    if (isClassic || this.#cluster.isOttla) return [];
    // While a partition's records are processed, `@ottla/kafkajs` may add its offset to a transaction without going through this class.
    return this.#partitions().filter(({ processing }) => !processing.isActive);
  }

  /** Makes a single attempt, because the group may have other offsets by the time of a second one. */
  async #commitOnce(stored: readonly StoredOffset[], kind: "renewal" | "repair", limits: CallLimits): Promise<void> {
    const offsets = toUnchangedCommits(stored);
    const renewal = kind === "renewal" ? {} : undefined;
    // During an upgrade, this request may reach an older node although all responses so far came from new ones.
    const needsNewNodes = renewal !== undefined && !this.#staleRenewals.arePossible;
    const member = this.#committer?.identity() ?? (needsNewNodes ? RENEWING_MEMBER : undefined);
    const value = { group: this.#group, retentionMs: this.retentionMs, offsets, member, transaction: undefined, renewal };
    try {
      throwIfRefused(await this.#cluster.call("commitOffsets", { case: "commitOffsets", value }, { ...limits, once: true }));
    } catch (error) {
      if (member === RENEWING_MEMBER && error instanceof ProtocolError && error.error === "UNKNOWN_MEMBER_ID")
        this.#staleRenewals.arePossible = true;
      throw error;
    }
  }

  async #renewWithin(transaction: OffsetTransaction, stored: readonly StoredOffset[]): Promise<void> {
    if (transaction.followsExpiry && this.#committer === null) await this.#requireNoSuccessor();
    const nextCommit = () => {
      // After a rebalance the request is sent again. By then another member may own the partition, and may have committed a newer offset.
      const offsets = stored.map(([partition, { offset }]) => ({ partition, offset }));
      if (offsets.some(({ partition }) => this.#released.has(partition))) throw this.#releasedError(offsets);
      return { group: this.#group, retentionMs: this.retentionMs, offsets: toUnchangedCommits(stored) };
    };
    throwIfRefused(await this.#commit(nextCommit, {}, transaction));
  }

  /** Notes the producer of a `tx.commitOffsets(consumer)` call, so that offsets can be renewed in its transactions. */
  onUsedWith(producer: TransactionRunner): void {
    if (this.#committer === null && this.renewal.hasReadWithout(producer)) this.#staleRenewals.onReadWithoutFencing();
    this.renewal.useProducer(producer, { mayOutlast: true });
  }

  /**
   * Clears the commit metadata and the producer for renewals that the previous run has set. They are cleared when the next loop or run
   * begins, and no earlier, because commits and renewals continue after a run has ended.
   */
  onReaderBegun(): void {
    this.metadataOf = null;
    this.renewal.onReaderBegun();
  }

  get group(): string {
    return this.#group;
  }

  set committer(member: Committer) {
    this.#committer = member;
    this.#rollback.isMember = true;
    member.afterHeartbeat = (limits) => this.#rollback.check(limits);
  }

  /** Called when the member has revoked partitions. Commits that still wait must not overwrite the offsets of their next owner. */
  onReleased(partitions: readonly Partition[]): void {
    for (const partition of partitions) this.#released.add(partition);
  }

  /** Commits the offsets, after all earlier commits.
   * @throws AdminError naming each offset that was refused; ProtocolError */
  commitOffsets(offsets: readonly OffsetToStore[], limits: CallLimits = {}): Promise<void> {
    const { metadataOf } = this;
    const marked = metadataOf && offsets.map((each) => ({ ...each, metadata: metadataOf(each.partition) }));
    const withEpochs = (marked?.filter(({ metadata }) => metadata !== undefined) ?? offsets).map(withEpoch);
    return this.#afterEarlierCommits(() => this.#store(withEpochs, limits), limits.signal);
  }

  #afterEarlierCommits(commit: () => Promise<void>, signal?: AbortSignal): Promise<void> {
    const earlier = this.#lastCommit;
    // The time may run out while an earlier commit is still being retried.
    const explaining = explainTimeout(signal, () => this.#cluster.connectionErrors ?? this.#retriedError);
    const stopExplaining = (): void => explaining[Symbol.dispose]();
    const stored = abortable(earlier, signal).then(commit);
    stored.then(stopExplaining, stopExplaining);
    // If this commit is aborted before its turn, `earlier` may still be running, so the next commit must wait for `earlier` instead.
    this.#lastCommit = stored.catch(() => earlier); // the caller gets the error through `stored`
    return stored;
  }

  /** Adds offsets to the producer's transaction; they take effect when it commits. Nothing else may commit for these partitions meanwhile.
   * @returns a function to call once the transaction is committed
   * @throws like {@link commitOffsets} */
  async storeInTransaction(transaction: OffsetTransaction, offsets: readonly OffsetToStore[]): Promise<() => void> {
    const withEpochs = offsets.map(withEpoch);
    if (transaction.followsExpiry && this.#committer === null) await this.#requireNoSuccessor();
    await this.#store(withEpochs, {}, transaction);
    for (const { partition } of offsets) this.#staleRenewals.onStoredInTransaction(partition, { isMember: this.#committer !== null });
    for (const { partition, offset } of offsets) partition.inTransaction = { offset, beganAt: transaction.beganAt };
    if (this.#committer === null) this.#offsetsIn(transaction).add(withEpochs);
    return () => {
      for (const each of withEpochs) this.#noteCommitted(each.partition, each);
    };
  }

  /**
   * Once a transactional id has expired, the cluster no longer knows whether another instance had fenced this one. A group rejects the commit
   * of a replaced member anyway. For a consumer with `assign`, only the group's offsets show that another instance has taken over.
   * @throws GroupError if the group is beyond the last commit that the cluster has confirmed to this consumer
   */
  async #requireNoSuccessor(): Promise<void> {
    const known = this.#partitions().filter((partition) => this.#fetched.has(partition) || partition.committed >= 0);
    if (known.length === 0) return;
    for (const [{ label, committed }, { offset }] of await this.#fetch(known, {})) {
      if (offset < 0 && committed >= 0) this.#warnOfUnknownSuccessor();
      if (offset <= committed) continue;
      const why = `its transactional id has expired, and the group has offset ${offset} for ${label}, which another instance may have committed`;
      const text = `Cannot commit offsets of group "${this.#group}" with this producer: ${why}. Start a new consumer`;
      throw new GroupError("FENCED_INSTANCE_ID", this.#group, text);
    }
  }

  /**
   * Warns that the group's offsets have expired, so the consumer cannot tell whether another instance has taken over. The consumer
   * continues anyway, because a new consumer would start at `offsetReset`, and could skip or repeat records even if no other instance has
   * run.
   */
  #warnOfUnknownSuccessor(): void {
    this.#cluster.warnOnce(
      { group: this.#group },
      `the offsets of group "${this.#group}" have expired together with the transactional id, so this consumer continues at its own position. If another instance has run meanwhile, its records are processed again`,
    );
  }

  #offsetsIn(transaction: OffsetTransaction): TransactionOffsets<OffsetWithEpoch> {
    const stored =
      this.#transactionOffsets.get(transaction) ??
      new TransactionOffsets<OffsetWithEpoch>({
        group: this.#group,
        fetch: (partitions, limits) => this.#fetch(partitions, limits),
        store: (offsets, next) => this.#store(offsets, {}, next),
      });
    this.#transactionOffsets.set(transaction, stored);
    transaction.stored.add(stored);
    return stored;
  }

  /** Whether a transaction is open that commits offsets, see {@link runTransaction}. */
  get inTransaction(): boolean {
    return this.#inTransaction;
  }

  /**
   * Runs a transaction that commits offsets. Automatic commits pause meanwhile, because they could overwrite its offsets with older ones.
   */
  async runTransaction(transaction: () => Promise<void>): Promise<void> {
    this.#inTransaction = true;
    try {
      await this.#lastCommit;
      await transaction();
    } finally {
      this.#inTransaction = false;
    }
  }

  /**
   * Commits each partition's `processed` offset, unless it is not known yet (-1) or is committed already. Does nothing during
   * {@link runTransaction}.
   * @throws AdminError naming each offset that was refused; ProtocolError
   */
  async commitProcessed(partitions: readonly Partition[], limits: CallLimits = {}): Promise<void> {
    if (this.#inTransaction) return;
    const offsets = partitions
      .filter(({ processed, committed }) => processed >= 0 && processed !== committed)
      .map((partition) => ({ partition, offset: partition.processed }));
    await this.commitOffsets(offsets, limits);
  }

  /** Reads the committed offsets; partitions without one are left out.
   * @throws ProtocolError */
  async fetchCommitted(partitions: readonly Partition[], limits: CallLimits = {}): Promise<Map<Partition, number>> {
    const fetched = [...(await this.#fetch(partitions, limits))];
    return new Map(fetched.flatMap(([partition, { offset }]) => (offset < 0 ? [] : [[partition, offset]])));
  }

  /**
   * Fetches the committed offsets and notes them in the partitions. A partition is marked unstable while an open transaction has a pending
   * offset for it.
   */
  async refreshCommitted(partitions: readonly Partition[], limits: CallLimits): Promise<void> {
    const nowMs = this.#cluster.host.clock.monotonicMs();
    for (const [partition, { offset, leaderEpoch, metadata, pending }] of await this.#fetch(partitions, limits)) {
      this.#fetched.add(partition);
      this.#noteCommitted(partition, { offset, leaderEpoch, metadata });
      // Refreshes the metadata if the offset was committed with a newer leader epoch than this client knows.
      this.#cluster.metadata.noteEpoch(partition.topic.id, partition.partition, leaderEpoch);
      partition.unstableSinceMs = pending ? (partition.unstableSinceMs ?? nowMs) : null;
    }
  }

  /**
   * Throws if {@link refreshCommitted} has marked one of the partitions unstable. Reading must not start at its committed offset yet: if
   * the open transaction commits, the records up to its pending offset would be processed twice. Also logs a warning, at most once a
   * minute.
   * @throws ProtocolError UNSTABLE_OFFSET_COMMIT: refresh and try again; INVALID_TXN_STATE once a partition has been unstable for over
   *   `MAX_UNSTABLE_MS`
   */
  requireStable(partitions: readonly Partition[]): void {
    const unstable = partitions.filter(({ unstableSinceMs }) => unstableSinceMs !== null);
    if (unstable.length === 0) return;
    const sinceMs = Math.min(...unstable.map(({ unstableSinceMs }) => unstableSinceMs ?? 0));
    const nowMs = this.#cluster.host.clock.monotonicMs();
    const isStuck = nowMs - sinceMs > MAX_UNSTABLE_MS;
    const labels = unstable.map(({ label }) => label).join(", ");
    const why = `a transaction that commits offsets of group "${this.#group}" for ${labels} is still open`;
    const advice = this.#cluster.traits.isAlwaysOttla
      ? "ottla transaction list --open shows it, and ottla transaction abort ends it"
      : "if its process has died, it ends after its transactionTimeoutMs";
    if (!isStuck && nowMs - this.#waitLoggedMs >= LOG_INTERVAL_MS) {
      this.#waitLoggedMs = nowMs;
      const text = `group "${this.#group}" waits for the end of a transaction that commits its offsets; ${advice}`;
      this.#cluster.logger.warn({ group: this.#group, code: "UNSTABLE_OFFSET_COMMIT" }, text);
    }
    throw new ProtocolError(isStuck ? "INVALID_TXN_STATE" : "UNSTABLE_OFFSET_COMMIT", `${why}; ${advice}`);
  }

  /** Sends an OffsetFetch request for the partitions. */
  async #fetch(partitions: readonly Partition[], limits: CallLimits): Promise<Map<Partition, pb.FetchedOffset>> {
    const answer = await this.#cluster.call(
      "fetchOffsets",
      {
        case: "fetchOffsets",
        value: { group: this.#group, partitions: partitions.map(({ topic, partition }) => ({ topicId: topic.idBytes, partition })) },
      },
      limits,
    );
    this.#staleRenewals.arePossible ||= !answer.knowsRenewals;
    this.renewal.areOffsetsKept = answer.keepsOffsets;
    const byKey = new Map(partitions.map((partition) => [keyOf(partition.topic.id, partition.partition), partition]));
    const found = new Map<Partition, pb.FetchedOffset>();
    for (const fetched of answer.offsets) {
      const partition = byKey.get(keyOf(uuidFromBytes(fetched.topicId), fetched.partition));
      if (partition !== undefined) found.set(partition, { ...fetched, metadata: withoutOnlyForMark(fetched.metadata) });
    }
    return found;
  }

  /** The timer of automatic commits: calls `run` every `intervalMs` until {@link stopTimer}. `run` must not reject. */
  startTimer(intervalMs: number, run: () => Promise<void>): void {
    this.#timer = this.#cluster.host.clock.after(
      intervalMs,
      () => void run().then(() => this.#timer !== null && this.startTimer(intervalMs, run)),
    );
  }

  stopTimer(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #noteCommitted(partition: Partition, { offset, leaderEpoch, metadata }: CommittedOffset): void {
    partition.noteCommitted(offset, leaderEpoch);
    this.#staleRenewals.onCommitted(partition, { offset, leaderEpoch, metadata });
    this.#rollback.onCommitted(partition, offset);
  }

  async #store(offsets: readonly OffsetWithEpoch[], limits: CallLimits, transaction?: OffsetTransaction): Promise<void> {
    if (offsets.length === 0) return;
    const partitions = offsets.map(({ partition }) => partition);
    await this.renewal.whileCommitting(partitions, limits.signal, () => this.#send(offsets, limits, transaction));
  }

  async #send(offsets: readonly OffsetWithEpoch[], limits: CallLimits, transaction?: OffsetTransaction): Promise<void> {
    for (const { partition, offset } of offsets) this.#rollback.onCommitting(partition, offset);
    let sent = offsets;
    const nextCommit = () => {
      sent = offsets.filter(({ partition }) => !this.#released.has(partition));
      if (sent.length === 0 || (sent.length < offsets.length && transaction !== undefined)) throw this.#releasedError(offsets);
      return { group: this.#group, retentionMs: this.retentionMs, offsets: sent.map(toOffsetCommit) };
    };
    const answer = await this.#commit(nextCommit, limits, transaction);
    const failures: Failure[] = [];
    for (const outcome of answer.offsets) {
      const { topicId, partition: number, errorCode, errorMessage } = outcome;
      const stored = offsets.find(({ partition }) => partition.partition === number && partition.topic.id === uuidFromBytes(topicId));
      if (stored === undefined) continue;
      if (errorCode === 0 && transaction === undefined) this.#noteCommitted(stored.partition, stored);
      if (errorCode !== 0)
        failures.push({
          item: `${stored.partition.label} at offset ${stored.offset}`,
          error: errorName(errorCode),
          message: errorMessage,
          ...detailsOf(outcome),
        });
    }
    const [first, ...rest] = failures;
    if (first !== undefined) throw new AdminError(`commit for group "${this.#group}":`, [first, ...rest]);
    if (sent.length < offsets.length) throw this.#releasedError(offsets);
  }

  #releasedError(offsets: readonly OffsetToStore[]): GroupError {
    const labels = offsets.flatMap(({ partition }) => (this.#released.has(partition) ? partition.label : [])).join(", ");
    const why = "this consumer handed the partition over before the commit could be sent";
    return new GroupError("UNKNOWN_MEMBER_ID", this.#group, `Cannot commit ${labels} for group "${this.#group}": ${why}`);
  }

  #warnOfLateCommit(): void {
    this.#cluster.logger.error(
      { group: this.#group },
      `a request with a transaction's offsets of group "${this.#group}" got no response. If it still arrives, Kafka 3 drops the offsets of a later transaction. They are then committed again, but if this process dies first, or that transaction's outcome is unknown, its records are processed twice. To rule that out, use the option topics instead of assign, or Kafka 4`,
    );
  }

  /** Sends a commit, and retries it in the next epoch or generation if a rebalance has overtaken it. */
  async #commit(
    nextCommit: () => Omit<OffsetsToCommit, "member">,
    limits: CallLimits,
    transaction?: OffsetTransaction,
  ): Promise<pb.CommitOffsetsAnswer> {
    const committer = this.#committer;
    const removalsAtStart = committer?.removalCount;
    const throwIfRemoved = (): void => {
      if (committer?.removalCount !== removalsAtStart)
        throw new ProtocolError("UNKNOWN_MEMBER_ID", `Group "${this.#group}" removed this consumer before its offsets were committed`);
    };
    const lateCommits = transaction === undefined ? undefined : committer?.lateCommits;
    const onUnanswered = (): void => (committer === null ? this.#warnOfLateCommit() : lateCommits?.onUnanswered());
    const onRetry = (error: ProtocolError): void => {
      this.#retriedError = error;
      limits.onRetry?.(error);
    };
    for (;;) {
      if (lateCommits?.areFenced === false) await lateCommits.fence();
      const lateCount = lateCommits?.count;
      const member = committer?.identity();
      throwIfRemoved();
      const commit = nextCommit();
      const isStale = (error: ErrorName): boolean => committer?.isStale(error) === true;
      try {
        const answer = await this.#rollback.guard(
          { ...limits, onRetry },
          (guarded) =>
            transaction?.commitOffsets(this.#cluster, { ...commit, member }, { ...guarded, onUnanswered }) ??
            this.#cluster.call("commitOffsets", { case: "commitOffsets", value: { ...commit, member, transaction: undefined } }, guarded),
        );
        this.#retriedError = null;
        // A classic member that rejoins may keep its generation. The group then accepts these offsets, although the member has already
        // started its partitions again at older ones.
        if (transaction !== undefined) throwIfRemoved();
        // The request without a response can erase these offsets until it is fenced, so they are stored again after that.
        if (lateCommits?.count !== lateCount) continue;
        if (!answer.offsets.some(({ errorCode }) => isStale(errorName(errorCode)))) return answer;
      } catch (error) {
        if (!(error instanceof ProtocolError) || !isStale(error.error)) throw error;
      }
      const limit = deadline(this.#cluster.host.clock, this.#cluster.requestTimeoutMs, "Waiting for the group's new epoch", limits.signal);
      using _ = explainTimeout(limit.signal, () => committer?.failure);
      try {
        // The field `generation` holds the member epoch.
        await committer?.waitForEpochChange(member?.generation ?? 0, limit.signal);
      } finally {
        limit.cancel();
      }
    }
  }
}

function withEpoch({ partition, offset, metadata = "" }: OffsetToStore): OffsetWithEpoch {
  return { partition, offset, metadata, leaderEpoch: partition.epochBefore(offset) };
}

function toOffsetCommit({ partition, offset, leaderEpoch, metadata }: OffsetWithEpoch): pb.OffsetCommit {
  return { topicId: partition.topic.idBytes, partition: partition.partition, offset, leaderEpoch, metadata: withOnlyForMark(metadata) };
}

function toUnchangedCommits(stored: readonly StoredOffset[]): pb.OffsetCommit[] {
  return stored.map(([partition, { offset, leaderEpoch, metadata }]) => toOffsetCommit({ partition, offset, leaderEpoch, metadata }));
}

function throwIfRefused({ offsets }: pb.CommitOffsetsAnswer): void {
  const refused = offsets.find(({ errorCode }) => errorCode !== 0);
  if (refused !== undefined) throw new ProtocolError(errorName(refused.errorCode), refused.errorMessage, { notAppended: true });
}

function keyOf(topic: Uuid, partition: number): string {
  return `${topic}-${partition}`;
}
