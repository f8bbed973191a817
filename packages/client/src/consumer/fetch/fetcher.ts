import type { Timer, Transfer } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";
import { SUSPECT_AFTER_MS } from "../../transport/pending-requests.ts";
import type { FetchRequest } from "../../transport/transport.ts";
import type { ConsumeError } from "../../errors.ts";
import { FetchResponseHandler, type SentPartition } from "./fetch-response-handler.ts";
import { fetchRequest } from "./fetch-request.ts";
import { type FetchSize, FetchWindow } from "./fetch-window.ts";
import type { LogChange } from "./log-identity.ts";
import type { MissedTombstones } from "./missed-tombstones.ts";
import type { Partition } from "../partitions/partition.ts";
import { BLOCKED_AFTER_MS, PrefetchBudget } from "./prefetch-budget.ts";
import type { ConsumerSettings } from "../settings.ts";

/**
 * The limit of concurrent fetches to one broker for partitions with a backlog. Several let one response travel while the broker reads the
 * next.
 */
const MAX_BACKLOG_FETCHES = 3;
/** The limit of concurrent long polls to one broker for idle partitions: those that are fetched up to their high watermark. */
const MAX_IDLE_FETCHES = 5;
/** An upper bound of the size of one partition in a request, with its share of the other fields. */
const PARTITION_REQUEST_BYTES = 72;

/** A fetch in flight. */
interface Fetch {
  readonly kind: "backlog" | "idle";
  readonly node: number;
  readonly maxBytes: number;
  readonly sentMs: number;
  /** Its part of the broker's window; null for a long poll. */
  readonly transfer: Transfer | null;
  /** Whether the leader must answer itself. */
  readonly isFromLeader: boolean;
  readonly sent: readonly SentPartition[];
}

export interface FetcherOptions {
  readonly cluster: Cluster;
  readonly settings: ConsumerSettings;
  readonly missedTombstones: MissedTombstones;
  /** Called when the partition has records to deliver, or has reached its end. */
  readonly onPartitionReady: (partition: Partition) => void;
  readonly onOutOfRange: (partition: Partition) => void;
  /** Called when the log was truncated at `offset`, and has lost records that this consumer had read (KIP-320). */
  readonly onDiverged: (partition: Partition, offset: number) => void;
  /** Called when a topic without an id has other records at offsets that this consumer had read. */
  readonly onLogChanged: (partition: Partition, change: LogChange, logStartOffset: number) => void;
  readonly onFailed: (partition: Partition, error: ConsumeError) => void;
  /** Whether the reader wants more records of the partition for its next batch than are buffered. */
  readonly needsMore: (partition: Partition) => boolean;
}

/**
 * Prefetches the records of a consumer's partitions, up to `prefetchBytes`. The caught-up partitions of a broker share a few long polls.
 */
export class Fetcher {
  readonly #options: FetcherOptions;
  readonly #responses: FetchResponseHandler;
  #partitions: Partition[] = [];
  readonly #inFlight = new Set<Fetch>();
  readonly #budget: PrefetchBudget;
  readonly #windows = new Map<number, FetchWindow>();
  #scheduled = false;
  #timer: Timer | null = null;
  readonly #closing = new AbortController();

  constructor(options: FetcherOptions) {
    this.#options = options;
    this.#budget = new PrefetchBudget(options.settings.prefetchBytes);
    this.#responses = new FetchResponseHandler({ ...options, onBuffered: (bytes) => (this.#budget.bufferedBytes += bytes) });
  }

  add(partitions: readonly Partition[]): void {
    this.#partitions.push(...partitions);
    this.schedule();
  }

  remove(partitions: ReadonlySet<Partition>): void {
    this.#partitions = this.#partitions.filter((partition) => !partitions.has(partition));
  }

  /** Called when bytes have left the buffer. */
  onBufferFreed(bytes: number): void {
    this.#budget.bufferedBytes -= bytes;
    this.schedule();
  }

  /**
   * Called after each change of the metadata. Drops the fetches in flight to former leaders, and ends the backoff of partitions with a new
   * leader.
   */
  leadersMayHaveMoved(): void {
    const { metadata } = this.#options.cluster;
    const nowMs = this.#options.cluster.host.clock.monotonicMs();
    for (const partition of this.#partitions) {
      const { node, readReplica, leadershipAtFailure } = partition.fetchState;
      const leader = metadata.partition(partition.topic.id, partition.partition)?.leader ?? -1;
      // A fetch from a preferred read replica (KIP-392) is obsolete when that replica is down. A fetch from the leader is obsolete when
      // another broker leads.
      const isObsolete = node === readReplica.node ? this.#isUnavailable(node) : leader >= 0 && leader !== node;
      if (node !== null && isObsolete) {
        partition.fetchState.drop(); // the response will be ignored
        readReplica.fallBackToLeader(nowMs); // the next fetch goes to the leader
      }
      const leadership = metadata.leadership(partition.topic.id, partition.partition);
      // The backoff ends at once if the leader or its epoch has changed since the last failure.
      if (leadership !== null && leadership !== leadershipAtFailure) partition.fetchState.retryAtMs = Number.NEGATIVE_INFINITY;
    }
    // Fetches that hang at a frozen broker must not keep their share of the buffer from the new leaders until they time out.
    for (const fetch of this.#inFlight) if (this.#isUnavailable(fetch.node) && awaited(fetch).length === 0) this.#abandon(fetch);
    this.schedule();
  }

  /** Sends the fetches that are due, in the next turn of the event loop. */
  schedule(): void {
    if (this.#scheduled || this.#closing.signal.aborted) return;
    this.#scheduled = true;
    this.#options.cluster.host.clock.soon(() => {
      this.#scheduled = false;
      if (!this.#closing.signal.aborted) this.#sendFetches();
    });
  }

  close(): void {
    this.#timer?.cancel();
    this.#closing.abort(new Error("the consumer is closed"));
  }

  #sendFetches(): void {
    const { cluster } = this.#options;
    const nowMs = cluster.host.clock.monotonicMs();
    const byNode = new Map<number, Partition[]>();
    let nextRetryMs = Number.POSITIVE_INFINITY;
    const blocked = this.#budget.update(this.#partitions, nowMs);
    let laggingPartitions = 0;
    for (const partition of this.#partitions) {
      const { readReplica, retryAtMs, limitBytes } = partition.fetchState;
      if (partition.highWatermark > partition.fetchOffset && !partition.isFullyFetched) laggingPartitions++;
      const isFetchInFlight = partition.fetchState.node !== null;
      if (!partition.hasFetchOffset || blocked.has(partition) || isFetchInFlight || partition.isFullyFetched) continue;
      // A partition is fetched at most about two responses ahead of the reader, or as far as its next batch needs.
      if (partition.bufferedBytes >= 2 * limitBytes && !this.#options.needsMore(partition)) continue;
      if (retryAtMs > nowMs) {
        nextRetryMs = Math.min(nextRetryMs, retryAtMs);
        continue;
      }
      // Go back to the leader if the choice of a preferred read replica has expired, or that replica is down.
      readReplica.expire(nowMs);
      if (this.#isUnavailable(readReplica.node)) readReplica.fallBackToLeader(nowMs);
      const leader = cluster.metadata.partition(partition.topic.id, partition.partition)?.leader ?? -1;
      const node = readReplica.node ?? leader;
      if (node < 0 || cluster.connection(node) === undefined) {
        cluster.metadata.requestRefresh();
        nextRetryMs = Math.min(nextRetryMs, this.#responses.backOff(partition, "the partition has no leader"));
      } else if (byNode.get(node)?.push(partition) === undefined) byNode.set(node, [partition]);
    }
    const groups = [...byNode].flatMap(([node, all]) => this.#apart(all, nowMs).map((partitions) => ({ node, partitions })));
    // Long polls go first, because a backlog takes all the room that there is.
    for (const { node, partitions } of groups) this.#fetchIdle(node, partitions);
    for (const { node, partitions } of groups) this.#fetchBacklog(node, partitions, laggingPartitions);
    // Partitions that use up the budget may turn out to be blocked.
    if (byNode.size > 0 && this.#budget.roomBytes <= 0) nextRetryMs = Math.min(nextRetryMs, nowMs + BLOCKED_AFTER_MS);
    this.#timer?.cancel();
    this.#timer = nextRetryMs === Number.POSITIVE_INFINITY ? null : cluster.host.clock.after(nextRetryMs - nowMs, () => this.schedule());
  }

  /** Whether a broker is missing from the metadata, or seems to be down. */
  #isUnavailable(node: number | null): boolean {
    return node !== null && this.#options.cluster.connection(node)?.suspect !== false;
  }

  #apart(partitions: readonly Partition[], nowMs: number): (readonly Partition[])[] {
    const { cluster, settings } = this.#options;
    if (settings.rack === "" || !cluster.traits.hasOneRackPerFetch) return [partitions];
    return [true, false].map((wanted) => partitions.filter((each) => each.fetchState.readReplica.mustFetchFromLeader(nowMs) === wanted));
  }

  get #partitionsPerRequest(): number {
    return Math.floor(this.#options.cluster.maxRequestBytes / PARTITION_REQUEST_BYTES);
  }

  #fetchBacklog(node: number, partitions: readonly Partition[], laggingPartitions: number): void {
    const backlog = partitions.filter(({ highWatermark, fetchOffset }) => highWatermark > fetchOffset);
    if (backlog.length === 0) return;
    const window = this.#windowOf(node);
    const fetches = Math.min(MAX_BACKLOG_FETCHES, this.#fetchesAt(node, "backlog").length + backlog.length);
    const size = window.backlogSize({ fetches, laggingPartitions });
    // The backlog is spread over `MAX_BACKLOG_FETCHES` requests, or more if fewer partitions fill one.
    const count = Math.min(this.#partitionsPerRequest, window.partitionsToFill(size), Math.ceil(backlog.length / MAX_BACKLOG_FETCHES));
    for (let from = 0; from < backlog.length && window.hasRoom; from += count)
      this.#fetch("backlog", node, backlog.slice(from, from + count), size);
  }

  #fetchIdle(node: number, partitions: readonly Partition[]): void {
    const idle = partitions.filter(({ highWatermark, fetchOffset }) => highWatermark <= fetchOffset);
    const count = this.#partitionsPerRequest;
    for (let from = 0; from < idle.length; from += count)
      this.#fetch("idle", node, idle.slice(from, from + count), this.#windowOf(node).longPollSize);
  }

  #fetch(kind: Fetch["kind"], node: number, partitions: readonly Partition[], size: FetchSize): void {
    const { cluster, settings } = this.#options;
    const connection = cluster.connection(node);
    const window = this.#windowOf(node);
    // Long polls have their own limit. Each is followed by the next at once, so with a shared limit they could starve the backlog fetches.
    const count = this.#fetchesAt(node, kind).length;
    const { maxPartitionBytes } = size;
    // A fetch of a topic without an id may begin with a batch that was read before, and needs room for new batches behind it.
    const mayRepeatBatch = partitions.some(({ logIdentity }) => logIdentity !== null);
    const limitBytes = Math.max(size.maxBytes, mayRepeatBatch ? Math.min(settings.maxBytes, settings.maxPartitionBytes) : 0);
    const maxBytes = Math.min(limitBytes, partitions.length * maxPartitionBytes, this.#budget.roomBytes);
    if (connection === undefined || maxBytes <= 0 || count >= (kind === "idle" ? MAX_IDLE_FETCHES : MAX_BACKLOG_FETCHES)) return;
    // These partitions come last next time, so that all get their turn.
    const fetching = new Set(partitions);
    this.#partitions = [...this.#partitions.filter((each) => !fetching.has(each)), ...partitions];
    // `begin` marks a fetch as in flight. It returns a token, with which the response handler detects that the fetch was dropped meanwhile.
    const sent = partitions.map((partition) => ({ partition, token: partition.fetchState.begin(node, maxPartitionBytes) }));
    const request = (): FetchRequest => fetchRequest(cluster, settings, { maxBytes, maxPartitionBytes }, partitions);
    const sentMs = cluster.host.clock.monotonicMs();
    const busyBeforeMs = cluster.host.clock.busyMs?.() ?? 0;
    const isFromLeader = partitions.some(({ fetchState }) => fetchState.readReplica.mustFetchFromLeader(sentMs));
    const transfer = kind === "idle" ? null : window.begin(maxBytes, sentMs);
    const fetch = { kind, node, maxBytes, sentMs, transfer, isFromLeader, sent };
    this.#inFlight.add(fetch);
    if (kind === "backlog") this.#budget.expectedBytes += maxBytes;
    const report = settings.membership?.dropIn?.onFetch(node);
    connection.transport
      .fetch(request, {
        timeoutMs: settings.maxWaitMs + cluster.traits.fetchSlackMs + connection.backoffMs,
        // After this long without a response the broker is suspected to be down.
        suspectAfterMs: settings.maxWaitMs + SUSPECT_AFTER_MS,
        signal: this.#closing.signal,
        what: "Fetch",
      })
      .then(
        (response) => {
          const nowMs = cluster.host.clock.monotonicMs();
          const busyMs = (cluster.host.clock.busyMs?.() ?? 0) - busyBeforeMs;
          if (this.#release(fetch)) window.onResponse(fetch, response, nowMs, busyMs);
          report?.(response);
          const hasWaited = nowMs - sentMs >= settings.maxWaitMs / 2;
          const wasQuiet = kind === "idle" && hasWaited && response.partitions.every(({ records }) => records.length === 0);
          if (wasQuiet && cluster.traits.longPollOccupiesConnection && awaited(fetch).length > 0) this.#mergeLongPolls(fetch);
          // Only the first partition with records may exceed the limits of a fetch, so a large batch further back would never fit.
          const leftOut = this.#responses.onResponse(sent, response);
          if (leftOut.size > 0) this.#partitions = moveToFront(this.#partitions, leftOut);
          // The next fetch is sent at once, so that it is in flight while the reader processes these records.
          if (!this.#closing.signal.aborted) this.#sendFetches();
        },
        (error: unknown) => {
          this.#abandon(fetch);
          if (this.#closing.signal.aborted) return;
          this.#responses.onError(sent, error);
          this.schedule();
        },
      );
  }

  #fetchesAt(node: number, kind: Fetch["kind"]): Fetch[] {
    return [...this.#inFlight].filter((fetch) => fetch.node === node && fetch.kind === kind);
  }

  #windowOf(node: number): FetchWindow {
    const { cluster, settings } = this.#options;
    const window = this.#windows.get(node) ?? new FetchWindow(settings, cluster.traits.longPollOccupiesConnection);
    this.#windows.set(node, window);
    return window;
  }

  /** Makes room for other fetches.
   * @returns false if the fetch was abandoned before */
  #release(fetch: Fetch): boolean {
    if (!this.#inFlight.delete(fetch)) return false;
    if (fetch.kind === "backlog") this.#budget.expectedBytes -= fetch.maxBytes;
    return true;
  }

  #abandon(fetch: Fetch): void {
    if (this.#release(fetch) && fetch.transfer !== null) this.#windowOf(fetch.node).abandon(fetch.transfer);
  }

  /**
   * Abandons the long polls at a broker, so that the next one has all their partitions. On Kafka each needs a connection, and partitions
   * that have caught up at different times would stay apart forever. A partition that has just had records keeps its long poll, because
   * more are probably on their way and would be fetched twice.
   */
  #mergeLongPolls({ node, isFromLeader }: Fetch): void {
    const others = this.#fetchesAt(node, "idle").filter((fetch) => fetch.isFromLeader === isFromLeader);
    for (const { partition } of others.flatMap(awaited)) if (partition.fetchState.wasLastResponseEmpty) partition.fetchState.drop();
  }
}

/** The partitions that have not abandoned the fetch. */
function awaited({ sent }: Fetch): SentPartition[] {
  return sent.filter(({ partition, token }) => partition.fetchState.token === token);
}

function moveToFront(partitions: readonly Partition[], chosen: ReadonlySet<Partition>): Partition[] {
  return [...partitions.filter((each) => chosen.has(each)), ...partitions.filter((each) => !chosen.has(each))];
}
