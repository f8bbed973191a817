import type { Timer } from "@ottla/runtime";
import type { Cluster } from "../connection/cluster.ts";
import type { TopicPartition } from "../records.ts";
import type { ConsumerStall } from "./api.ts";
import type { Partition } from "./partitions/partition.ts";
import type { PartitionSource } from "./partitions/partition-source.ts";
import type { ConsumerSettings } from "./settings.ts";

const STALLED_AFTER_MS = 30_000;
const CHECK_EVERY_MS = 5_000;

type Cause = Pick<ConsumerStall, "cause" | "reason">;

const TURN: Cause = {
  cause: "turn",
  reason: "the callback or loop is busy with other partitions; process more of them concurrently, or add consumers",
};

/** This is never reported: on a slow link a partition can wait minutes for its turn, and a fetch fails if its broker falls silent. */
const TRANSFER: Cause = { cause: "fetch", reason: "its records are on their way" };

/** Where a partition was at a check, and since when. */
interface Seen {
  readonly processed: number;
  /** Only set for a partition that has nothing to read, whose progress is a successful fetch. */
  readonly fetches: number | null;
  /** The wait for a turn does not count against the callback that follows it. */
  readonly awaitsTurn: boolean;
  readonly sinceMs: number;
  /** Set once it has lasted too long. */
  cause: Cause | null;
}

/** While a loop or `run` reads, finds the partitions that make no progress although they are not paused, and logs why. */
export class StallWatch {
  readonly #cluster: Cluster;
  readonly #settings: ConsumerSettings;
  readonly #source: PartitionSource;
  readonly #loggedCauses = new Set<Cause["cause"]>();
  #seen = new Map<Partition, Seen>();
  #timer: Timer | null = null;

  constructor(cluster: Cluster, settings: ConsumerSettings, source: PartitionSource) {
    this.#cluster = cluster;
    this.#settings = settings;
    this.#source = source;
  }

  get stalls(): ConsumerStall[] {
    const nowMs = this.#cluster.host.clock.monotonicMs();
    return [...this.#seen].flatMap(([{ topic, partition, processed }, { cause, sinceMs, processed: before }]) =>
      cause === null || processed !== before ? [] : { topic: topic.name, partition, stalledMs: Math.round(nowMs - sinceMs), ...cause },
    );
  }

  /** Whether the partition waits only for records that are on their way, or for its turn on the link. */
  isReceiving({ topic, partition }: TopicPartition): boolean {
    if (!this.#source.hasStarted) return false;
    const found = this.#source.partitions.all.find((each) => each.topic.name === topic && each.partition === partition);
    return found !== undefined && causeOf(found, false) === TRANSFER;
  }

  start(): void {
    this.#timer?.cancel();
    this.#timer = this.#cluster.host.clock.after(CHECK_EVERY_MS, () => {
      this.start();
      if (this.#source.hasStarted) this.#check();
    });
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#seen.clear();
  }

  #check(): void {
    const nowMs = this.#cluster.host.clock.monotonicMs();
    const before = this.#seen;
    this.#seen = new Map();
    const news = new Map<Cause["cause"], { readonly partition: Partition; readonly reason: string; count: number }>();
    const all = [...this.#source.partitions.all, ...this.#source.partitions.lostInProgress];
    const isReaderBusy = all.some(({ processing, ready }) => processing.isActive || ready);
    for (const partition of all) {
      const cause = causeOf(partition, isReaderBusy);
      if (cause === null) continue;
      const { processed, fetchState, highWatermark, fetchOffset } = partition;
      const fetches = cause.cause === "fetch" && highWatermark <= fetchOffset ? fetchState.successes : null;
      const last = before.get(partition);
      const awaitsTurn = cause === TURN;
      const isSame = last?.processed === processed && last.fetches === fetches && last.awaitsTurn === awaitsTurn;
      const seen = isSame ? last : { processed, fetches, awaitsTurn, sinceMs: nowMs, cause: null };
      this.#seen.set(partition, seen);
      if (cause === TRANSFER) {
        seen.cause = null;
        continue;
      }
      // A long poll may be longer than that.
      if (nowMs - seen.sinceMs < STALLED_AFTER_MS + (fetches === null ? 0 : this.#settings.maxWaitMs)) continue;
      if (seen.cause?.cause !== cause.cause) {
        const first = news.get(cause.cause) ?? { partition, reason: cause.reason, count: 0 };
        news.set(cause.cause, { ...first, count: first.count + 1 });
      }
      seen.cause = cause;
    }
    for (const [cause, { partition, reason, count }] of news) this.#log(cause, partition, reason, count);
  }

  #log(cause: Cause["cause"], { topic, partition, label }: Partition, reason: string, count: number): void {
    // The default logger shows only errors. An application whose records all take that long needs to hear it only once.
    const level = this.#loggedCauses.has(cause) ? "warn" : "error";
    this.#loggedCauses.add(cause);
    const more = count === 1 ? "" : ` and ${count - 1} more`;
    this.#cluster.logger[level](
      { group: this.#settings.group, topic: topic.name, partition, code: "STALLED", cause },
      `the consumer has made no progress in ${label}${more} for ${STALLED_AFTER_MS / 1000} s: ${reason}`,
    );
  }
}

/** What a partition waits for; null if that is the application's choice, or it has nothing to read. */
function causeOf(partition: Partition, isReaderBusy: boolean): Cause | null {
  const { processed, fetchOffset, fetchState, highWatermark } = partition;
  if (partition.processing.isActive || (partition.openBatch.isAtRedelivered && !partition.paused))
    return { cause: "processing", reason: `the record at offset ${processed} is still being processed or retried` };
  if (partition.paused || partition.isFilling || partition.failure !== null || (partition.finished && !partition.heldBack)) return null;
  if (partition.ready || partition.heldBack) return partition.suspended ? null : TURN;
  if (partition.offsets.unstableSinceMs !== null)
    return { cause: "transaction", reason: "an open transaction has yet to commit the offset at which it starts" };
  if (partition.suspended) return { cause: "rebalance", reason: "a rebalance has not ended; onAssigned or onRevoked may still be running" };
  if (!partition.hasFetchOffset) return { cause: "fetch", reason: "no broker has said at which offset it starts" };
  if (partition.codecWait !== null)
    return { cause: "codec", reason: `the record at offset ${processed} waits for its codec or schema registry` };
  if (fetchState.lastError === null && highWatermark <= fetchOffset && fetchOffset < fetchState.logEndOffset)
    return {
      cause: "transaction",
      reason: `a transaction is open from offset ${highWatermark} on; ottla transaction list --open shows it`,
    };
  // It waits for room in the buffer, which the reader is making.
  if (fetchState.lastError === null && fetchState.node === null && isReaderBusy) return highWatermark === fetchOffset ? null : TURN;
  if (fetchState.lastError === null && !fetchState.wasLastResponseEmpty) return TRANSFER;
  return { cause: "fetch", reason: `offset ${fetchOffset} cannot be fetched: ${fetchState.lastError ?? "the broker sends no records"}` };
}
