import { abortable, deadline, messageOf, type Timer } from "@ottla/runtime";
import { type pb, ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../connection/cluster.ts";
import type { TransactionRunner } from "../producer/api.ts";
import type { OffsetTransaction } from "../producer/transactions/coordinator.ts";
import { transactionClock } from "../producer/transactions/transaction-clock.ts";
import { OffsetRetention } from "./offset-retention.ts";
import type { Partition } from "./partition.ts";
import type { CommittedOffset, StaleRenewals } from "./stale-renewals.ts";

/**
 * How often the consumer checks whether offsets are due for a "renewal", which commits a stored offset again so that it does not expire.
 * The interval is short, because the offsets may be about to expire, and `offsets.retention.minutes` can be as low as 1.
 */
const MIN_INTERVAL_MS = 20_000;
/**
 * The longest time between two renewals. It is far below the usual retention time, so the offsets are kept for nearly the whole retention
 * time after the consumer stops.
 */
const MAX_INTERVAL_MS = 3_600_000;
/**
 * An Ottla cluster keeps offsets beyond their retention time. It needs a renewal only to tell a quiet consumer from a dead one: when it
 * removes unused offsets near offsets.max.count, and for `ottla group delete --idle-for 1d`. So an offset is renewed there only at this
 * age, or earlier if the retention time is short.
 */
const KEPT_OFFSET_AGE_MS = 6 * 3_600_000;
/** An offset is renewed at most two intervals after its commit. */
const INTERVALS_PER_RETENTION = 3;
/** Assumed if the consumer cannot learn the cluster's retention time. It is far below the default of 7 days. */
const ASSUMED_RETENTION_MS = 30 * 60_000;
/** Fewer failures in a row are usual during a failover, and are not logged. */
const FAILURES_BEFORE_WARNING = 3;
/**
 * The time limit for a "round" (one pass that fetches offsets and commits them again) that `close` waits for. The consumer's last commit
 * may wait for the round too, and must have most of its own 5 s left afterwards.
 */
const BRIEF_ROUND_MS = 2_000;

export type StoredOffset = readonly [Partition, CommittedOffset];

export interface OffsetRenewalOptions {
  readonly cluster: Cluster;
  readonly group: string;
  /** Whether the consumer is a member of the group, and does not use `assign`. */
  readonly isMember: () => boolean;
  /** The partitions whose offsets can expire. */
  readonly partitions: () => readonly Partition[];
  readonly fetch: (partitions: readonly Partition[], limits: CallLimits) => Promise<ReadonlyMap<Partition, pb.FetchedOffset>>;
  /** Commits the offsets without retries. See {@link StaleRenewals} for what a late renewal does. */
  readonly commit: (offsets: readonly StoredOffset[], kind: "renewal" | "repair", limits: CallLimits) => Promise<void>;
  /** Adds a renewal of the offsets to a transaction. */
  readonly renewWithin: (transaction: OffsetTransaction, offsets: readonly StoredOffset[]) => Promise<void>;
  readonly staleRenewals: StaleRenewals;
}

interface Round {
  /** Ends the round, except for a commit that is in flight. */
  readonly signal: AbortSignal;
  readonly commitLimits: CallLimits;
}

/**
 * Keeps the committed offsets of a running consumer from expiring on quiet partitions. It commits again what the group has stored, and never
 * the consumer's position, so it suits every way of committing and respects an offset that somebody else has set. It also repairs
 * a commit that a renewal has undone.
 *
 * A "plain" renewal is an OffsetCommit outside any transaction. Kafka and older Ottla nodes apply it even if it comes late, or from a
 * process whose producer is fenced. That would move the offset back, and records would be processed twice. So on those clusters, a consumer
 * that commits its offsets in transactions also renews them in transactions, with the same producer.
 */
export class OffsetRenewal {
  /** Whether the cluster has said that it keeps offsets beyond their retention time. */
  areOffsetsKept = false;
  readonly #options: OffsetRenewalOptions;
  /** The partitions for which the consumer has begun or ended a commit since the last round began. */
  #recent = new WeakSet<Partition>();
  /** How many commits are under way for each partition. */
  readonly #committing = new Map<Partition, number>();
  /** The group's offsets in the last round that fetched them. */
  readonly #lastSeen = new WeakMap<Partition, number>();
  readonly #retention: OffsetRetention;
  #failures = 0;
  /** The monotonic time of the next periodic renewal. */
  #dueMs = 0;
  /** Resolves when all rounds so far have ended. They run one after the other. */
  #rounds: Promise<unknown> = Promise.resolve();
  /** The commit of a round, while it is in flight. */
  #inFlight: Promise<unknown> | null = null;
  #timer: Timer | null = null;
  /** The producer in whose transactions the consumer commits, see {@link useProducer}. */
  #transactional: { readonly producer: TransactionRunner; readonly mayOutlast: boolean } | null = null;
  /** The time of `transactionClock` when the consumer began to read; null before that. */
  #readingBeganAt: number | null = null;
  /** Aborts when the consumer begins to stop or close. */
  #lifetime: AbortSignal | null = null;
  /** Whether the consumer has finished stopping. The application may now reset the offsets, so no more renewals may be sent. */
  #hasStopped = false;

  constructor(options: OffsetRenewalOptions) {
    this.#options = options;
    this.#retention = new OffsetRetention(options.cluster);
  }

  /** Renews offsets until the signal aborts. */
  start(signal: AbortSignal): void {
    signal.addEventListener("abort", () => this.#timer?.cancel(), { once: true });
    this.#lifetime = signal;
    this.#hasStopped = false;
    this.#dueMs = 0;
    this.#schedule(signal);
  }

  /** Renews the offsets in the background, because a short job may end before the first periodic renewal. */
  onReadingBegun(): void {
    this.#readingBeganAt ??= ++transactionClock.now;
    void this.#runBriefly(() => this.#quietPartitions());
  }

  /**
   * Sets the transactional producer through which the consumer renews its offsets on Kafka and older Ottla nodes.
   * @param mayOutlast whether the consumer may go on reading after the producer is closed. It then renews with plain commits again
   */
  useProducer(producer: TransactionRunner, { mayOutlast }: { readonly mayOutlast: boolean }): void {
    this.#transactional = { producer, mayOutlast };
  }

  /** Called when the application begins a loop or a run. Forgets the producer of an earlier `runExactlyOnce`, which is closed. */
  onReaderBegun(): void {
    if (this.#transactional?.mayOutlast === false) this.#transactional = null;
  }

  /** Whether this producer had already run a transaction when the consumer began to read, but {@link useProducer} was never called. */
  hasReadWithout({ firstBeganAt }: TransactionRunner): boolean {
    return this.#transactional === null && firstBeganAt !== null && firstBeganAt < (this.#readingBeganAt ?? 0);
  }

  /** Called before the consumer revokes partitions. Waits for the round in progress, and repairs undone commits. Never rejects. */
  async finish(): Promise<void> {
    await this.#runBriefly(() => []);
    this.#hasStopped = this.#lifetime?.aborted === true;
  }

  /** Runs a commit of the consumer. Its partitions are not renewed meanwhile, because a renewal could overwrite it with older offsets. */
  async whileCommitting(partitions: readonly Partition[], signal: AbortSignal | undefined, commit: () => Promise<void>): Promise<void> {
    this.#count(partitions, 1);
    try {
      if (this.#inFlight !== null) await abortable(this.#inFlight, signal);
      await commit();
    } finally {
      this.#count(partitions, -1);
    }
  }

  #count(partitions: readonly Partition[], change: number): void {
    for (const partition of partitions) {
      const count = (this.#committing.get(partition) ?? 0) + change;
      if (count === 0) this.#committing.delete(partition);
      else this.#committing.set(partition, count);
      this.#recent.add(partition);
    }
  }

  #schedule(signal: AbortSignal): void {
    if (signal.aborted) return;
    const { clock } = this.#options.cluster.host;
    this.#timer = clock.after(MIN_INTERVAL_MS, () => void this.#onTimer(signal).then(() => this.#schedule(signal)));
    this.#timer.unref?.();
  }

  async #onTimer(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.cluster.host;
    const select = (): Partition[] => (clock.monotonicMs() >= this.#dueMs ? this.#quietPartitions() : []);
    const hasRenewed = await this.#enqueue(select, { signal, commitLimits: {} });
    if (!hasRenewed) return;
    const retentionMs = (await this.#retention.readMs(signal)) ?? ASSUMED_RETENTION_MS;
    // The timer fires up to `MIN_INTERVAL_MS` after this time.
    this.#dueMs = clock.monotonicMs() + Math.min(retentionMs / INTERVALS_PER_RETENTION, MAX_INTERVAL_MS) - MIN_INTERVAL_MS;
  }

  /** Runs a round that the closing of the consumer does not interrupt. */
  async #runBriefly(select: () => readonly Partition[]): Promise<void> {
    const { cluster } = this.#options;
    const { signal, cancel } = deadline(cluster.host.clock, cluster.withRoundTrips(BRIEF_ROUND_MS), "Renewing offsets");
    // This rejects only if the time is over, perhaps while an earlier round still runs.
    await abortable(this.#enqueue(select, { signal, commitLimits: { signal } }), signal).catch(() => {});
    cancel();
  }

  #enqueue(select: () => readonly Partition[], round: Round): Promise<boolean> {
    const ended = this.#rounds.then(() => this.#runRound(select(), round));
    this.#rounds = ended;
    return ended;
  }

  /** Renews the offsets of the `quiet` partitions, and repairs undone commits. Never rejects.
   * @returns whether there were quiet partitions, and nothing has failed */
  async #runRound(quiet: readonly Partition[], round: Round): Promise<boolean> {
    const { signal } = round;
    const { cluster, group, partitions, staleRenewals } = this.#options;
    const atRisk = partitions().filter((partition) => staleRenewals.isAtRisk(partition));
    this.#recent = new WeakSet();
    if (quiet.length === 0 && atRisk.length === 0) return false;
    try {
      if (atRisk.length > 0) await this.#repair(await this.#fetchSettled(atRisk, { signal }), round);
      if (quiet.length > 0) await this.#renew(quiet, round);
    } catch (error) {
      const text = `cannot renew the committed offsets of group "${group}"; if this lasts for offsets.retention.minutes, they may expire`;
      if (!signal.aborted && ++this.#failures === FAILURES_BEFORE_WARNING) cluster.logger.warn({ group, error: messageOf(error) }, text);
      return false;
    }
    this.#failures = 0;
    return quiet.length > 0;
  }

  #quietPartitions(): Partition[] {
    return this.#options.partitions().filter((partition) => this.#isQuiet(partition) && !partition.revokedSignal.aborted);
  }

  #isQuiet(partition: Partition): boolean {
    return !this.#recent.has(partition) && !this.#committing.has(partition);
  }

  async #repair(stored: readonly StoredOffset[], { commitLimits }: Round): Promise<void> {
    const held = new Set(this.#options.partitions());
    const undone = stored.flatMap(([partition, { offset }]): StoredOffset[] => {
      const commit = this.#options.staleRenewals.undoneCommit(partition, offset);
      return commit !== undefined && held.has(partition) && this.#isQuiet(partition) ? [[partition, commit]] : [];
    });
    if (undone.length > 0) await this.#holdBackCommits(this.#options.commit(undone, "repair", commitLimits));
  }

  async #renew(quiet: readonly Partition[], round: Round): Promise<void> {
    const { staleRenewals } = this.#options;
    // The offsets are fetched before any transaction begins. Otherwise an unreachable group coordinator would keep that transaction open,
    // and the application could not use its producer.
    const stored = await this.#fetchSettled(quiet, { signal: round.signal });
    const due = this.#selectDue(stored.filter(([, offset]) => !this.#isFresh(offset)));
    if (due.length === 0) return;
    if (this.#transactional === null || !staleRenewals.arePossible) return await this.#renewPlainly(due, round);
    const { producer, mayOutlast } = this.#transactional;
    if (!producer.isClosed) return await this.#renewInTransaction(due, producer);
    // The producer is closed. If it was fenced, or belonged to a `runExactlyOnce` that has ended, another process may be committing these
    // offsets now, and a plain renewal could undo its commits.
    if (mayOutlast && !producer.isFenced) await this.#renewPlainly(due, round);
  }

  #isFresh({ commitTimeMs }: pb.FetchedOffset): boolean {
    const ageMs = Math.abs(this.#options.cluster.host.clock.wallMs() - commitTimeMs);
    return this.areOffsetsKept && ageMs < Math.min((this.#retention.knownMs ?? Infinity) / INTERVALS_PER_RETENTION, KEPT_OFFSET_AGE_MS);
  }

  async #renewPlainly(due: readonly StoredOffset[], { signal, commitLimits }: Round): Promise<void> {
    if (signal.aborted) return;
    try {
      await this.#holdBackCommits(this.#options.commit(due, "renewal", commitLimits));
    } catch (error) {
      const mayStillArrive = !(error instanceof ProtocolError && error.notAppended);
      if (mayStillArrive) for (const [partition, { offset }] of due) this.#options.staleRenewals.onUnanswered(partition, offset);
      throw error;
    }
  }

  /**
   * Renews offsets in a transaction of their own. They are fetched again in it, because an earlier transaction of this producer, or of the
   * process that it fences, may have changed them. Only the producer's timeouts apply, because `BRIEF_ROUND_MS` may be too short for this.
   */
  async #renewInTransaction(candidates: readonly StoredOffset[], producer: TransactionRunner): Promise<void> {
    const partitions = candidates.map(([partition]) => partition);
    let hasSent = false;
    try {
      await producer.run(async (tx) => {
        const due = this.#selectDue(await this.#fetchSettled(partitions, {}));
        if (due.length === 0 || this.#hasStopped) return;
        hasSent = true;
        await tx.commitOffsets({
          commitWithin: async (transaction) => {
            await this.#holdBackCommits(this.#options.renewWithin(transaction, due));
            return () => {};
          },
        });
      });
    } finally {
      if (!hasSent && this.#hasStopped) this.#warnOfSkippedRenewal(partitions);
    }
  }

  /** Warns that the consumer has stopped before it could renew. If every run of a short job ends that way, its offsets expire. */
  #warnOfSkippedRenewal(partitions: readonly Partition[]): void {
    const { cluster, group, isMember } = this.#options;
    // The next owner of a member's partitions renews their offsets.
    if (isMember() || !partitions.some((partition) => this.#isQuiet(partition))) return;
    cluster.logger.warn(
      { group },
      `the offsets of group "${group}" were not renewed, because the consumer stopped while the renewal was waiting for its producer. If that happens in every run, the offsets of quiet partitions expire. If you read inside a transaction, end it with tx.commitOffsets(consumer), which commits every partition`,
    );
  }

  /** Fetches the stored offsets, without those that must not be committed again. */
  async #fetchSettled(partitions: readonly Partition[], limits: CallLimits): Promise<(readonly [Partition, pb.FetchedOffset])[]> {
    // A commit would discard the pending offset of a transaction, and would end the copying of a mirrored offset.
    return [...(await this.#options.fetch(partitions, limits))].filter(([, { pending, copied }]) => !pending && !copied);
  }

  /** Chooses the fetched offsets that need a renewal. The choice is outdated after any `await`, in which the consumer may commit. */
  #selectDue(stored: readonly StoredOffset[]): StoredOffset[] {
    const stillQuiet = new Set(this.#quietPartitions());
    return stored.filter(([partition, { offset }]) => {
      const lastSeen = this.#lastSeen.get(partition) ?? partition.committed;
      this.#lastSeen.set(partition, offset);
      if (offset < 0 && lastSeen >= 0) this.#warnOfMissingOffset(partition);
      // An offset that somebody else has just committed needs no renewal, and may be about to change again.
      const isUnchanged = offset === lastSeen || offset === partition.committed;
      return offset >= 0 && isUnchanged && stillQuiet.has(partition);
    });
  }

  /** Awaits the request of a renewal or repair. The consumer's own commits wait for it too, so that it cannot overwrite them. */
  async #holdBackCommits(sent: Promise<void>): Promise<void> {
    this.#inFlight = sent.catch(() => {}).then(() => (this.#inFlight = null)); // the error is thrown below
    await this.#inFlight;
    await sent;
  }

  /** The offset is not stored again, because an administrator may have deleted it on purpose. */
  #warnOfMissingOffset({ label, topic, partition }: Partition): void {
    const { cluster, group } = this.#options;
    cluster.logger.warn(
      { group, topic: topic.name, partition },
      `the offset of group "${group}" for ${label} was deleted or has expired; until the next commit, a restarted consumer starts at offsetReset`,
    );
  }
}
