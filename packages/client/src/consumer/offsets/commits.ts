import { abortable, deadline, explainTimeout, messageOf } from "@ottla/runtime";
import { ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { GroupError } from "../../errors.ts";
import type { OffsetTransaction } from "../../producer/transactions/coordinator.ts";
import { transactionClock } from "../../producer/transactions/transaction-clock.ts";
import type { TopicPartition, TopicPartitionOffset } from "../../records.ts";
import { OffsetRenewal } from "./offset-renewal.ts";
import { OffsetRequests, type OffsetToSend, releasedError } from "./offset-requests.ts";
import { hasOtherReader } from "./offsets.ts";
import type { Partition } from "../partitions/partition.ts";
import { TransactionOffsets } from "./transaction-offsets.ts";

/** How long to wait for a transaction with pending offsets. The cluster aborts transactions after 15 minutes at the latest, unless its
 * `transaction.max.timeout.ms` was raised. */
const MAX_UNSTABLE_MS = 1_200_000;
const LOG_INTERVAL_MS = 60_000;
/** A program that is ending does not wait long for brokers that are down. */
const LAST_COMMIT_TIMEOUT_MS = 5_000;

export interface OffsetToStore {
  readonly partition: Partition;
  readonly offset: number;
  readonly metadata?: string | undefined;
}

/**
 * The queue through which all commits of a consumer leave: plain ones, those in transactions, and renewals. Each waits until the one before
 * it has ended, so that an older offset never overwrites a newer one. What is sent is decided in offsets.ts.
 */
export class Commits {
  readonly group: string;
  readonly requests: OffsetRequests;
  readonly renewal: OffsetRenewal;
  /** Set by @ottla/streams: finds start offsets for partitions without a committed offset. `offsetReset` applies to those left out. */
  findUncommitted: ((partitions: readonly TopicPartition[], signal: AbortSignal) => Promise<readonly TopicPartitionOffset[]>) | null = null;
  /** Set by @ottla/sql: the metadata for all commits, which then leave out the partitions without any. */
  metadataOf: ((partition: Partition) => string | undefined) | null = null;
  readonly #cluster: Cluster;
  readonly #transactionOffsets = new WeakMap<OffsetTransaction, TransactionOffsets>();
  #partitions: () => readonly Partition[] = () => [];
  /** Resolves when all commits so far have ended. */
  #queue: Promise<unknown> = Promise.resolve();
  #inTransaction = false;
  /** When it was last logged that the group waits for a transaction. */
  #waitLoggedMs = Number.NEGATIVE_INFINITY;

  constructor(cluster: Cluster, group: string) {
    this.#cluster = cluster;
    this.group = group;
    const partitions = (): readonly Partition[] => this.#partitions();
    this.requests = new OffsetRequests(cluster, group, partitions);
    this.renewal = new OffsetRenewal({ cluster, group, partitions, requests: this.requests, enqueue: (send) => this.#enqueue(send) });
  }

  /** Sets the partitions that the consumer reads, and renews their offsets until the signal aborts. */
  watch(partitions: () => readonly Partition[], signal: AbortSignal): void {
    this.#partitions = partitions;
    this.renewal.start(signal);
  }

  /**
   * Clears the commit metadata and the producer for renewals that the previous run has set. They are cleared when the next loop or run
   * begins, and no earlier, because commits and renewals continue after a run has ended.
   */
  onReaderBegun(): void {
    this.metadataOf = null;
    this.renewal.onReaderBegun();
  }

  /** Commits the offsets that the application has chosen.
   * @throws AdminError naming each offset that was refused; ProtocolError */
  commitOffsets(offsets: readonly OffsetToStore[], limits: CallLimits = {}): Promise<void> {
    const marked = this.#withMarks(offsets);
    return this.#enqueue(() => this.#sendChosen(marked, limits), limits.signal);
  }

  /** Makes an automatic commit for the partitions.
   * @throws like {@link commitOffsets} */
  async commitProcessed(partitions: readonly Partition[], limits: CallLimits = {}): Promise<void> {
    // A rebalance must not wait in the queue behind a transaction, whose request may be waiting for that rebalance.
    if (this.#inTransaction) return;
    // No group rejects the commit of a replaced consumer with `assign`, which would undo the commits of its successor.
    if (this.renewal.isProducerFenced) return;
    await this.#enqueue(() => {
      const due = partitions.flatMap((partition) => {
        const offset = partition.apply({ kind: "autoCommit" });
        return offset === undefined ? [] : { partition, offset };
      });
      return this.requests.commit(this.#withMarks(due), { limits, onAccepted });
    }, limits.signal);
  }

  /** The automatic commit before the consumer stops or releases the partitions.
   * @throws like {@link commitOffsets} */
  commitLast(partitions: readonly Partition[], signal?: AbortSignal, withinMs?: number): Promise<void> {
    const cluster = this.#cluster;
    const limit = deadline(cluster.host.clock, withinMs ?? cluster.withRoundTrips(LAST_COMMIT_TIMEOUT_MS), "the last commit", signal);
    return this.commitProcessed(partitions, { signal: limit.signal }).finally(() => limit.cancel());
  }

  /** Logs an error of {@link commitLast} after which no periodic commit will try again. */
  logLastCommitFailure(error: unknown): void {
    const { group } = this;
    const text = `the last offsets of group "${group}" were not stored: ${messageOf(error)}. Records since the last commit will be delivered again`;
    this.#cluster.logger.error({ group, error: messageOf(error) }, text);
  }

  /** Adds offsets to the producer's transaction; they take effect when it commits.
   * @throws like {@link commitOffsets}; GroupError if another process has committed these records */
  async storeInTransaction(transaction: OffsetTransaction, offsets: readonly OffsetToStore[]): Promise<void> {
    const { beganAt } = transaction;
    const withEpochs = offsets.map(withEpoch);
    for (const { partition, offset } of offsets) partition.apply({ kind: "addedToTransaction", offset, beganAt });
    transaction.endListeners.push((outcome) => {
      // The last offset of a partition counts, and so the listeners run in the order in which the offsets were added.
      for (const { partition, offset, leaderEpoch } of withEpochs)
        partition.apply({ kind: "transactionEnded", outcome, beganAt, committed: { offset, leaderEpoch } });
    });
    const isMember = this.requests.committer !== null;
    await this.#enqueue(async () => {
      if (!isMember) await this.#requireNoOtherReader(transaction);
      await this.#sendChosen(withEpochs, {}, transaction);
    });
    if (!isMember) this.#offsetsIn(transaction).add(withEpochs);
  }

  /** Whether a transaction of `runExactlyOnce` is open. */
  get inTransaction(): boolean {
    return this.#inTransaction;
  }

  async runTransaction(transaction: () => Promise<void>): Promise<void> {
    this.#inTransaction = true;
    try {
      await transaction();
    } finally {
      this.#inTransaction = false;
    }
  }

  /** Reads the committed offsets; partitions without one are left out.
   * @throws ProtocolError */
  async fetchCommitted(partitions: readonly Partition[], limits: CallLimits = {}): Promise<Map<Partition, number>> {
    const fetched = [...(await this.requests.fetch(partitions, limits))];
    return new Map(fetched.flatMap(([partition, { offset }]) => (offset < 0 ? [] : [[partition, offset]])));
  }

  /** Looks up the offsets at which the partitions start. */
  async refreshCommitted(partitions: readonly Partition[], limits: CallLimits): Promise<void> {
    const nowMs = this.#cluster.host.clock.monotonicMs();
    const askedAt = transactionClock.now;
    for (const [partition, found] of await this.requests.fetch(partitions, limits)) {
      partition.apply({ kind: "lookedUp", found, askedAt, nowMs });
      // Refreshes the metadata if the offset was committed with a newer leader epoch than this client knows.
      this.#cluster.metadata.noteEpoch(partition.topic.id, partition.partition, found.leaderEpoch);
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
    const unstable = partitions.filter(({ offsets }) => offsets.unstableSinceMs !== null);
    if (unstable.length === 0) return;
    const sinceMs = Math.min(...unstable.map(({ offsets }) => offsets.unstableSinceMs ?? 0));
    const nowMs = this.#cluster.host.clock.monotonicMs();
    const isStuck = nowMs - sinceMs > MAX_UNSTABLE_MS;
    const labels = unstable.map(({ label }) => label).join(", ");
    const why = `a transaction that commits offsets of group "${this.group}" for ${labels} is still open`;
    const advice = this.#cluster.traits.isAlwaysOttla
      ? "ottla transaction list --open shows it, and ottla transaction abort ends it"
      : "if its process has died, it ends after its transactionTimeoutMs";
    if (!isStuck && nowMs - this.#waitLoggedMs >= LOG_INTERVAL_MS) {
      this.#waitLoggedMs = nowMs;
      const text = `group "${this.group}" waits for the end of a transaction that commits its offsets; ${advice}`;
      this.#cluster.logger.warn({ group: this.group, code: "UNSTABLE_OFFSET_COMMIT" }, text);
    }
    throw new ProtocolError(isStuck ? "INVALID_TXN_STATE" : "UNSTABLE_OFFSET_COMMIT", `${why}; ${advice}`);
  }

  #enqueue(send: () => Promise<void>, signal?: AbortSignal): Promise<void> {
    const earlier = this.#queue;
    // The time may run out while an earlier commit is still being retried.
    const explaining = explainTimeout(signal, () => this.#cluster.connectionErrors ?? this.requests.retriedError);
    const stopExplaining = (): void => explaining[Symbol.dispose]();
    const sent = abortable(earlier, signal).then(send);
    sent.then(stopExplaining, stopExplaining);
    // If this commit is aborted before its turn, `earlier` may still be running, so the next commit must wait for `earlier` instead.
    this.#queue = sent.catch(() => earlier); // the caller gets the error through `sent`
    return sent;
  }

  async #sendChosen(offsets: readonly OffsetToSend[], limits: CallLimits, transaction?: OffsetTransaction): Promise<void> {
    const held = offsets.filter(({ partition, offset }) => partition.apply({ kind: "commit", offset }) !== undefined);
    const isComplete = held.length === offsets.length;
    if (transaction === undefined) await this.requests.commit(held, { limits, onAccepted });
    else if (isComplete) await this.requests.commit(held, { limits, transaction });
    if (!isComplete) throw releasedError(this.group, offsets);
  }

  #withMarks(offsets: readonly OffsetToStore[]): OffsetToSend[] {
    const { metadataOf } = this;
    const marked = metadataOf && offsets.map((each) => ({ ...each, metadata: metadataOf(each.partition) }));
    return (marked?.filter(({ metadata }) => metadata !== undefined) ?? offsets).map(withEpoch);
  }

  /**
   * No group fences a consumer with `assign`. Until its producer has taken the transactional id, another process with that id can commit:
   * the previous one in a deployment, or one that ran while the id had expired. So offsets that were looked up earlier are checked once.
   * @throws GroupError
   */
  async #requireNoOtherReader({ fencedOthersAt, followsExpiry }: OffsetTransaction): Promise<void> {
    const { group } = this;
    const unconfirmed = this.#partitions().filter(
      ({ offsets: { confirmedAt, committed } }) => (confirmedAt ?? (committed.offset < 0 ? Infinity : 0)) < fencedOthersAt,
    );
    if (unconfirmed.length === 0) return;
    const askedAt = transactionClock.now;
    for (const [partition, { offset }] of await this.requests.fetch(unconfirmed, {})) {
      if (hasOtherReader(partition.offsets, offset)) {
        const why = `another process has committed offset ${offset} of ${partition.label} since this consumer looked it up, so records would be processed twice`;
        const text = `Cannot commit offsets of group "${group}" in this transaction: ${why}. Start a new consumer, or seek to the offsets of consumer.committed()`;
        throw new GroupError("FENCED_INSTANCE_ID", group, text);
      }
      // The consumer continues, because a new one would start at `offsetReset`, and could skip or repeat records even if no other has run.
      if (followsExpiry && offset < 0 && partition.committed >= 0)
        this.#cluster.warnOnce(
          { group },
          `the offsets of group "${group}" have expired together with the transactional id, so this consumer continues at its own position. If another instance has run meanwhile, its records are processed again`,
        );
      partition.apply({ kind: "confirmed", askedAt });
    }
  }

  #offsetsIn(transaction: OffsetTransaction): TransactionOffsets {
    const stored =
      this.#transactionOffsets.get(transaction) ??
      new TransactionOffsets(this.group, this.requests, (offsets, next) => this.#enqueue(() => this.#sendChosen(offsets, {}, next)));
    this.#transactionOffsets.set(transaction, stored);
    transaction.stored.add(stored);
    return stored;
  }
}

function withEpoch({ partition, offset, metadata = "" }: OffsetToStore): OffsetToSend {
  return { partition, offset, metadata, leaderEpoch: partition.epochBefore(offset) };
}

function onAccepted({ partition, offset, leaderEpoch }: OffsetToSend): void {
  partition.apply({ kind: "commitAnswered", committed: { offset, leaderEpoch } });
}
