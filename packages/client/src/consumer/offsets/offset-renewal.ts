import { abortable, deadline, messageOf, type Timer } from "@ottla/runtime";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import type { OffsetTarget, TransactionRunner } from "../../producer/api.ts";
import type { OffsetTransaction } from "../../producer/transactions/coordinator.ts";
import type { OffsetRequests, OffsetToSend } from "./offset-requests.ts";
import { OffsetRetention } from "./offset-retention.ts";
import type { Partition } from "../partitions/partition.ts";

/** How often the consumer checks whether a round is due. It is short, because `offsets.retention.minutes` can be as low as 1. */
const CHECK_INTERVAL_MS = 20_000;
/** Fewer failures in a row are usual during a failover, and are not logged. */
const FAILURES_BEFORE_WARNING = 3;
/** The time limit of a round that `close` waits for. The last commit may wait for the round too, and has only 5 s itself. */
const BRIEF_ROUND_MS = 2_000;

export interface OffsetRenewalOptions {
  readonly cluster: Cluster;
  readonly group: string;
  readonly partitions: () => readonly Partition[];
  readonly requests: OffsetRequests;
  /** Calls `send` at its turn in the consumer's queue of commits. */
  readonly enqueue: (send: () => Promise<void>) => Promise<void>;
}

/**
 * Keeps the offsets of quiet partitions from expiring. Each "round" fetches them, and commits again those for which the event "renew" says
 * so (see offsets.ts). A consumer that commits in transactions also renews in transactions, so that fencing applies to its renewals.
 *
 * Ottla lets no offset expire, but it learns only from commits that a group without members is in use. Without renewals, it would remove a
 * running consumer's offsets when it needs the room, and so would `ottla group delete --idle-for`.
 */
export class OffsetRenewal {
  readonly #options: OffsetRenewalOptions;
  readonly #retention: OffsetRetention;
  /** The first round is "postponed" while it is unknown whether the consumer commits in transactions. */
  #firstRound: "notDue" | "postponed" | "begun" = "notDue";
  #transactional: { readonly producer: TransactionRunner; readonly mayOutlast: boolean } | null = null;
  /** Resolves when all rounds so far have ended. They run one after the other. */
  #rounds: Promise<unknown> = Promise.resolve();
  /** The monotonic time of the next periodic round. */
  #dueMs = 0;
  #failures = 0;
  #timer: Timer | null = null;
  /** Aborts when the consumer begins to stop or close. */
  #lifetime: AbortSignal | null = null;
  /** Aborts when the consumer has stopped. The application may then reset the offsets, so nothing more is sent. */
  #stopped = new AbortController();

  constructor(options: OffsetRenewalOptions) {
    this.#options = options;
    this.#retention = new OffsetRetention(options.cluster);
  }

  /** Runs periodic rounds from {@link onReadingBegun} on, until the signal aborts. */
  start(signal: AbortSignal): void {
    signal.addEventListener("abort", () => this.#timer?.cancel(), { once: true });
    this.#lifetime = signal;
    this.#stopped = new AbortController();
    this.#firstRound = "notDue";
    this.#dueMs = 0;
    this.#schedule(signal);
  }

  /**
   * Runs a round in the background, because a short job may end before the first periodic one.
   * @param mayOverlap whether the previous process of a deployment may still commit in transactions, which a plain renewal could undo. The
   *   round then waits until the consumer has a producer, or stops
   */
  onReadingBegun({ mayOverlap }: { readonly mayOverlap: boolean }): void {
    if (mayOverlap && this.#transactional === null) this.#firstRound = "postponed";
    else this.#runFirstRound();
  }

  /** @param mayOutlast whether the consumer may go on reading after the producer is closed. It then renews with plain commits again */
  useProducer(producer: TransactionRunner, { mayOutlast }: { readonly mayOutlast: boolean }): void {
    this.#transactional = { producer, mayOutlast };
    if (this.#firstRound === "postponed") this.#runFirstRound();
  }

  /** Whether another process has taken the transactional id with which the consumer commits. */
  get isProducerFenced(): boolean {
    return this.#transactional?.producer.isFenced === true;
  }

  /** Called when the application begins a loop or a run. Forgets the producer of an earlier `runExactlyOnce`, which is closed. */
  onReaderBegun(): void {
    if (this.#transactional?.mayOutlast === false) this.#transactional = null;
  }

  /** Called before the consumer releases partitions or closes its producer. Waits briefly for the round in progress. Never rejects. */
  async finish(): Promise<void> {
    if (this.#firstRound === "postponed") this.#runFirstRound();
    const { signal, cancel } = this.#briefDeadline();
    await abortable(this.#rounds, signal).catch(() => {});
    cancel();
    if (this.#lifetime?.aborted === true) this.#stopped.abort();
  }

  #briefDeadline(): ReturnType<typeof deadline> {
    const { cluster } = this.#options;
    return deadline(cluster.host.clock, cluster.withRoundTrips(BRIEF_ROUND_MS), "Renewing offsets");
  }

  #runFirstRound(): void {
    this.#firstRound = "begun";
    const { signal, cancel } = this.#briefDeadline();
    this.#rounds = this.#rounds.then(() => this.#runRound("first", signal)).finally(cancel);
  }

  #schedule(signal: AbortSignal): void {
    if (signal.aborted) return;
    const { clock } = this.#options.cluster.host;
    this.#timer = clock.after(CHECK_INTERVAL_MS, () => {
      if (this.#firstRound === "notDue" || clock.monotonicMs() < this.#dueMs) return this.#schedule(signal);
      this.#firstRound = "begun";
      this.#rounds = this.#rounds.then(() => this.#runRound("periodic", signal)).then(() => this.#schedule(signal));
    });
    this.#timer.unref?.();
  }

  /** Never rejects. */
  async #runRound(kind: "first" | "periodic", signal: AbortSignal): Promise<void> {
    const { cluster, group } = this.#options;
    const { clock } = cluster.host;
    if (this.#partitionsThatCanExpire().length === 0) return;
    try {
      const intervalMs = await this.#retention.renewalIntervalMs(signal);
      // This fetch neither holds up the queue nor keeps a transaction open, however long the group's coordinator is unreachable.
      const due = await this.#fetchDue(this.#partitionsThatCanExpire(), { signal }, intervalMs);
      const partitions = due.map(({ partition }) => partition);
      if (partitions.length > 0) await this.#renew(partitions, kind, signal);
      this.#failures = 0;
      if (kind === "periodic") this.#dueMs = clock.monotonicMs() + intervalMs - CHECK_INTERVAL_MS;
    } catch (error) {
      const text = `cannot renew the committed offsets of group "${group}"; if this lasts for offsets.retention.minutes, they may expire`;
      if (!signal.aborted && ++this.#failures === FAILURES_BEFORE_WARNING) cluster.logger.warn({ group, error: messageOf(error) }, text);
    }
  }

  /**
   * The offsets of a member last as long as it subscribes to their topic. Once its group is empty, their retention time starts anew, except
   * with Kafka's consumer protocol: there it counts from the commit, so a restart can delete the offsets of quiet partitions.
   * No member subscribes to the topics of sent-back dead letters, so there it always counts from the commit.
   */
  #partitionsThatCanExpire(): readonly Partition[] {
    const { cluster, partitions, requests } = this.#options;
    if (requests.committer === null) return partitions();
    const isClassic = requests.committer.lateCommits !== undefined;
    if (cluster.isOttla) return [];
    const expiring = isClassic ? partitions().filter(({ isSentBack }) => isSentBack) : partitions();
    // While a partition's records are processed, `@ottla/kafkajs` may add its offset to a transaction without going through the queue.
    return expiring.filter(({ processing, revokedSignal }) => !processing.isActive && !revokedSignal.aborted);
  }

  async #renew(partitions: readonly Partition[], kind: "first" | "periodic", signal: AbortSignal): Promise<void> {
    // A single attempt, because the group may have other offsets by the time of a second one.
    const plainly = async (): Promise<void> => void (await this.#commit(partitions, { once: true, ...(kind === "first" && { signal }) }));
    const within = (tx: OffsetTarget): Promise<void> => tx.commitOffsets({ commitWithin: (open) => this.#commit(partitions, {}, open) });
    if (this.#transactional === null) return await plainly();
    const { producer, mayOutlast } = this.#transactional;
    // If the producer was fenced, or belonged to a `runExactlyOnce` that has ended, another process may be committing these offsets now.
    if (producer.isClosed) return mayOutlast && !producer.isFenced ? await plainly() : undefined;
    // A short job may do all its reading inside one transaction.
    await (kind === "first" && producer.open !== null ? within(producer.open) : producer.run(within, this.#stopped.signal));
  }

  /** Fetches the offsets again at its turn in the queue, so that what it commits is only one round trip old.
   * @returns whether anything was sent */
  async #commit(partitions: readonly Partition[], limits: CallLimits, transaction?: OffsetTransaction): Promise<boolean> {
    const { enqueue, requests } = this.#options;
    const { signal: stopped } = this.#stopped;
    let hasSent = false;
    await enqueue(async () => {
      const offsets = await this.#fetchDue(partitions, limits, 0);
      hasSent = offsets.length > 0 && !stopped.aborted;
      if (hasSent) await requests.commit(offsets, { limits, transaction });
    });
    return hasSent;
  }

  /** Fetches the group's offsets, and returns those that need a renewal. Kafka does not tell their age, so there any age counts. */
  async #fetchDue(partitions: readonly Partition[], limits: CallLimits, minAgeMs: number): Promise<OffsetToSend[]> {
    const { cluster, group, requests } = this.#options;
    const withOffset = new Set(partitions.filter(({ offsets }) => offsets.lastSeen !== -1));
    const fetched = await requests.fetch(partitions, limits);
    return this.#partitionsThatCanExpire().flatMap((partition) => {
      const found = fetched.get(partition);
      if (found === undefined) return [];
      const offset = partition.apply({ kind: "renew", found });
      if (withOffset.has(partition) && partition.offsets.lastSeen === -1)
        cluster.logger.warn(
          { group, topic: partition.topic.name, partition: partition.partition },
          `the offset of group "${group}" for ${partition.label} was deleted or has expired; until the next commit, a restarted consumer starts at offsetReset`,
        );
      const { leaderEpoch, metadata, commitTimeMs } = found;
      const isOld = commitTimeMs < 0 || Math.abs(cluster.host.clock.wallMs() - commitTimeMs) >= minAgeMs;
      return offset !== undefined && isOld ? { partition, offset, leaderEpoch, metadata } : [];
    });
  }
}
