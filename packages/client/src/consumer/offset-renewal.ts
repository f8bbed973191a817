import { messageOf, type Timer } from "@ottla/runtime";
import type { pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../connection/cluster.ts";
import { OffsetRetention } from "./offset-retention.ts";
import type { Partition } from "./partition.ts";

/**
 * The delay of the first round of renewals, and of the round after one that failed or found no quiet partition. It is short, because the
 * offsets may be about to expire, and `offsets.retention.minutes` can be as low as 1.
 */
const MIN_INTERVAL_MS = 20_000;
/** The longest time between two rounds. It is far below the usual retention, so a stopped consumer's offsets last nearly all of that. */
const MAX_INTERVAL_MS = 3_600_000;
/** An offset is renewed at most two intervals after its commit. */
const INTERVALS_PER_RETENTION = 3;
/** Assumed if the consumer cannot learn the cluster's retention time. It is far below the default of 7 days. */
const ASSUMED_RETENTION_MS = 30 * 60_000;
/** Fewer failures in a row are usual during a failover, and are not logged. */
const FAILURES_BEFORE_WARNING = 3;

export type StoredOffset = readonly [Partition, pb.FetchedOffset];

export interface OffsetRenewalOptions {
  readonly cluster: Cluster;
  readonly group: string;
  /** The partitions whose offsets can expire. */
  readonly partitions: () => readonly Partition[];
  readonly fetch: (partitions: readonly Partition[], limits: CallLimits) => Promise<ReadonlyMap<Partition, pb.FetchedOffset>>;
  /** Commits the offsets that `select` returns once all earlier commits of the consumer have ended. */
  readonly commit: (select: () => readonly StoredOffset[]) => Promise<void>;
}

/**
 * Keeps the committed offsets of a running consumer from expiring on quiet partitions. It commits again what the group has stored, and never
 * the consumer's position, so it suits every way of committing and respects an offset that somebody else has set.
 */
export class OffsetRenewal {
  readonly #options: OffsetRenewalOptions;
  /** The partitions for which the consumer has begun or ended a commit since the last round began. */
  #recent = new WeakSet<Partition>();
  /** How many commits are under way for each partition. */
  readonly #committing = new Map<Partition, number>();
  /** The group's offsets in the last round that fetched them. */
  readonly #lastSeen = new WeakMap<Partition, number>();
  readonly #retention: OffsetRetention;
  #failures = 0;
  #timer: Timer | null = null;

  constructor(options: OffsetRenewalOptions) {
    this.#options = options;
    this.#retention = new OffsetRetention(options.cluster);
  }

  /** Renews offsets until the signal aborts. */
  start(signal: AbortSignal): void {
    signal.addEventListener("abort", () => this.#timer?.cancel(), { once: true });
    this.#schedule(MIN_INTERVAL_MS, signal);
  }

  /** Runs a commit of the consumer. Its partitions are not renewed meanwhile, because a renewal could overwrite it with older offsets. */
  async whileCommitting(partitions: readonly Partition[], commit: () => Promise<void>): Promise<void> {
    this.#count(partitions, 1);
    try {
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

  #schedule(delayMs: number, signal: AbortSignal): void {
    if (signal.aborted) return;
    const { clock } = this.#options.cluster.host;
    this.#timer = clock.after(delayMs, () => void this.#runRound(signal).then((nextMs) => this.#schedule(nextMs, signal)));
    this.#timer.unref?.();
  }

  /** @returns the time until the next round */
  async #runRound(signal: AbortSignal): Promise<number> {
    const { cluster, group } = this.#options;
    const quiet = this.#quietPartitions();
    this.#recent = new WeakSet();
    if (quiet.length === 0) return MIN_INTERVAL_MS;
    try {
      await this.#renew(quiet, signal);
    } catch (error) {
      const text = `cannot renew the committed offsets of group "${group}"; if this lasts for offsets.retention.minutes, they expire`;
      if (!signal.aborted && ++this.#failures === FAILURES_BEFORE_WARNING) cluster.logger.warn({ group, error: messageOf(error) }, text);
      return MIN_INTERVAL_MS;
    }
    this.#failures = 0;
    const retentionMs = (await this.#retention.readMs(signal)) ?? ASSUMED_RETENTION_MS;
    return Math.min(retentionMs / INTERVALS_PER_RETENTION, MAX_INTERVAL_MS);
  }

  #quietPartitions(): Partition[] {
    const isQuiet = (partition: Partition): boolean => !this.#recent.has(partition) && !this.#committing.has(partition);
    return this.#options.partitions().filter((partition) => isQuiet(partition) && !partition.revokedSignal.aborted);
  }

  async #renew(quiet: readonly Partition[], signal: AbortSignal): Promise<void> {
    const { fetch, commit } = this.#options;
    const due: StoredOffset[] = [];
    for (const [partition, stored] of await fetch(quiet, { signal })) {
      const lastSeen = this.#lastSeen.get(partition) ?? partition.committed;
      this.#lastSeen.set(partition, stored.offset);
      // A plain commit would discard the pending offset of a transaction, and would end the copying of a mirrored offset.
      if (stored.pending || stored.copied) continue;
      if (stored.offset < 0 && lastSeen >= 0) this.#warnOfMissingOffset(partition);
      // An offset that somebody else has just committed needs no renewal, and may be about to change again.
      if (stored.offset >= 0 && (stored.offset === lastSeen || stored.offset === partition.committed)) due.push([partition, stored]);
    }
    await commit(() => {
      const stillQuiet = new Set(signal.aborted ? [] : this.#quietPartitions());
      return due.filter(([partition]) => stillQuiet.has(partition));
    });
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
