import { AdaptiveWindow, type Transfer } from "@ottla/runtime";
import type { pb } from "@ottla/protocol";
import type { ConsumerSettings } from "../settings.ts";

/** The size of the first fetches. A smaller response would waste most of its round trip on any link. */
const MIN_FETCH_BYTES = 64 << 10;
/**
 * A partition has one fetch in flight, so its link is idle for a round trip after each response. Its limit therefore grows by this much
 * for each millisecond of the round trip, which keeps a link of 10 MB/s nine tenths busy. Responses of a nearby broker stay small.
 */
const BYTES_PER_ROUND_TRIP_MS = 100_000;

type Limits = Pick<ConsumerSettings, "minBytes" | "maxBytes" | "maxPartitionBytes" | "maxGrownBytes" | "prefetchBytes">;

/** The limits of one fetch. */
export interface FetchSize {
  readonly maxBytes: number;
  readonly maxPartitionBytes: number;
}

/** Sizes a consumer's fetches from one broker, so that they keep the link busy and do not queue in it. */
export class FetchWindow {
  readonly #limits: Limits;
  readonly #window: AdaptiveWindow;
  /** The duration of the quickest fetch, which is at least the round trip. */
  #quickestMs = Number.POSITIVE_INFINITY;
  /** What the last response with records had for each partition that it served, on average. */
  #bytesPerPartition = 0;
  /** The size of the last response with records, if it exceeded its limit. A broker always returns the first batch whole. */
  #oversizeBytes = 0;

  /** @param travelsSideBySide whether each fetch has a connection of its own */
  constructor(limits: Limits, travelsSideBySide: boolean) {
    this.#limits = limits;
    this.#window = new AdaptiveWindow({ minBytes: MIN_FETCH_BYTES, maxBytes: limits.prefetchBytes, travelsSideBySide });
  }

  /** Whether another fetch of a backlog may be sent. */
  get hasRoom(): boolean {
    return this.#window.roomBytes > 0;
  }

  /** A long poll mostly returns nothing, so it takes no room in the window. But when records come, they must cross the link too. */
  get longPollSize(): FetchSize {
    const { maxBytes, maxPartitionBytes } = this.#limits;
    return { maxBytes: Math.min(maxBytes, maxPartitionBytes, this.#shareBytes(1)), maxPartitionBytes };
  }

  /**
   * @param options.fetches how many fetches share the window
   * @param options.laggingPartitions how many of the consumer's partitions have a backlog, at all brokers
   */
  backlogSize({ fetches, laggingPartitions }: { readonly fetches: number; readonly laggingPartitions: number }): FetchSize {
    const { maxBytes, maxPartitionBytes, maxGrownBytes } = this.#limits;
    const grownBytes = Math.floor(Math.min(this.#quickestMs * BYTES_PER_ROUND_TRIP_MS, maxGrownBytes / laggingPartitions));
    return {
      maxBytes: Math.min(Math.max(maxBytes, grownBytes), this.#shareBytes(fetches)),
      maxPartitionBytes: Math.max(maxPartitionBytes, grownBytes),
    };
  }

  /** How many partitions it takes to fill a fetch. It takes many if each has only a small backlog. */
  partitionsToFill({ maxBytes }: FetchSize): number {
    const atTheirLimit = this.#limits.maxBytes / this.#limits.maxPartitionBytes;
    return Math.max(1, Math.floor(Math.max(atTheirLimit, maxBytes / (this.#bytesPerPartition || maxBytes))));
  }

  /** Called when a fetch of a backlog is sent. */
  begin(maxBytes: number, nowMs: number): Transfer {
    return this.#window.begin(Math.max(maxBytes, this.#oversizeBytes), nowMs);
  }

  /** Called for a fetch of a backlog that has failed, or whose response is no longer awaited. */
  abandon(transfer: Transfer): void {
    this.#window.abandon(transfer);
  }

  /**
   * @param fetch.transfer null for a long poll
   * @param busyMs how long this thread has worked since the fetch was sent, as in a handler. The response may have waited for it that long
   */
  onResponse(
    fetch: { readonly transfer: Transfer | null; readonly maxBytes: number; readonly sentMs: number },
    { partitions }: pb.FetchResponse,
    nowMs: number,
    busyMs: number,
  ): void {
    const served = partitions.filter(({ records }) => records.length > 0);
    const bytes = served.reduce((sum, { records }) => sum + records.length, 0);
    this.#quickestMs = Math.min(this.#quickestMs, nowMs - fetch.sentMs);
    if (bytes > 0) {
      this.#bytesPerPartition = bytes / served.length;
      this.#oversizeBytes = bytes > fetch.maxBytes ? bytes : 0;
    }
    if (fetch.transfer === null) return;
    // The broker has waited for more records, so the duration says nothing about the link.
    const hasWaited = bytes === 0 || bytes < Math.min(this.#limits.minBytes, fetch.maxBytes / 2);
    if (hasWaited) this.#window.abandon(fetch.transfer);
    else this.#window.complete(fetch.transfer, nowMs, bytes, busyMs);
  }

  /** A broker holds a fetch for `maxWaitMs` while it has less than `minBytes`. Whole batches seldom fill a limit, so it is twice that. */
  #shareBytes(fetches: number): number {
    return Math.max(MIN_FETCH_BYTES, 2 * this.#limits.minBytes, Math.ceil(this.#window.limitBytes / fetches));
  }
}
