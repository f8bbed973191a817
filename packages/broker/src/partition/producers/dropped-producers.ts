// What a replica remembers of the producers that it has dropped too early, so that it rejects their retries instead of storing them twice.

/**
 * How long after its last batch a producer is expected to retry: librdkafka's default of message.timeout.ms. Java's producer and Ottla's
 * stop retrying after two minutes.
 */
export const RETRY_WINDOW_MS = 300_000;

/** The highest producer id and times among the dropped producers. A batch with a higher id or a later timestamp cannot be their retry. */
export interface DroppedProducers {
  readonly producerId: number;
  readonly lastActiveMs: number;
  /** The latest timestamp that a record in one of their retries can have. */
  readonly timestamp: number;
}

/** Adds one producer, which was active within the retry window. */
export function withDropped(dropped: DroppedProducers | null, one: DroppedProducers, nowMs: number): DroppedProducers {
  if (dropped === null || !isRecent(dropped.lastActiveMs, nowMs)) return one;
  return {
    producerId: Math.max(dropped.producerId, one.producerId),
    lastActiveMs: Math.max(dropped.lastActiveMs, one.lastActiveMs),
    timestamp: Math.max(dropped.timestamp, one.timestamp),
  };
}

/** Whether a batch of a producer without a state may be in the log already.
 * @param timestamp the latest of its records */
export function mayBeRetry(dropped: DroppedProducers | null, producerId: number, timestamp: number, nowMs: number): boolean {
  return dropped !== null && producerId <= dropped.producerId && timestamp <= dropped.timestamp && isRecent(dropped.lastActiveMs, nowMs);
}

/** Whether a time is within the retry window. One far in the future comes from a wrong clock, and must not keep producers out until then. */
export function isRecent(timeMs: number, nowMs: number): boolean {
  return Math.abs(nowMs - timeMs) < RETRY_WINDOW_MS;
}
