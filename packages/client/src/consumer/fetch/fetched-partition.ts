import { messageOf } from "@ottla/runtime";
import { batches, errorName, errors, type ErrorName, type pb } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import { ConsumeError } from "../../errors.ts";
import { AbortedRecords } from "../../transport/aborted-records.ts";
import type { Partition } from "../partitions/partition.ts";
import { errorOfResponse } from "../../response-error.ts";

const NO_LEADER_EPOCH = -1;

/** Errors that are not retriable in general, but are for a fetch: the broker may not know the topic yet. */
const retriedForFetch: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
  "INCONSISTENT_TOPIC_ID",
]);

/**
 * Adds the batches of a fetch response to the partition's buffer, up to the first corrupt one. Control, aborted and empty batches are
 * skipped.
 * @param isolation 1 for `read_committed`, 0 for `read_uncommitted`
 */
export function bufferBatches(
  partition: Partition,
  answer: pb.FetchedPartition,
  isolation: 0 | 1,
  receivedMs: number,
): { bytes: number; error: ConsumeError | null } {
  const before = partition.bufferedBytes;
  let error: ConsumeError | null = null;
  partition.fetchState.succeeded(answer.highWatermark);
  partition.highWatermark = isolation === 1 ? answer.lastStableOffset : answer.highWatermark;
  const aborted = new AbortedRecords(answer.aborted);
  try {
    for (const { header, bytes } of batches(answer.records)) {
      const isAborted = aborted.has(header);
      if (partition.logIdentity !== null) partition.logIdentity.batch = header;
      if (header.lastOffset < partition.fetchOffset) continue;
      // Batches past the end offset are not buffered: they would count as processed without being delivered.
      if (partition.endOffset !== null && header.baseOffset >= partition.endOffset) {
        partition.skipGap(partition.endOffset, NO_LEADER_EPOCH);
        break;
      }
      if (isAborted || header.isControl || header.recordCount === 0) {
        partition.skipGap(header.lastOffset + 1, header.leaderEpoch);
        continue;
      }
      partition.advanceFetchOffset(header.lastOffset + 1, header.leaderEpoch);
      partition.batches.push({ header, bytes, receivedMs });
      partition.bufferedBytes += bytes.length;
    }
  } catch (cause) {
    const why = `Cannot read ${partition.label} from offset ${partition.fetchOffset}: ${messageOf(cause)}`;
    error = new ConsumeError("CORRUPT_MESSAGE", partition.topic.name, partition.partition, why, cause);
  }
  return { bytes: partition.bufferedBytes - before, error };
}

/** Decides how to react to the error of a fetched partition.
 * @returns the error with which the partition fails, or how it continues */
export function reactionToFetchError(
  partition: Partition,
  response: pb.FetchedPartition,
  nowMs: number,
  { logger, traits }: Pick<Cluster, "logger" | "traits">,
): ConsumeError | "out-of-range" | "retry" {
  const cause = errorOfResponse(response, errors[errorName(response.errorCode)].meaning);
  const { error, message: why } = cause;
  const failed = (text: string): ConsumeError =>
    new ConsumeError(
      error,
      partition.topic.name,
      partition.partition,
      `Cannot fetch ${partition.label} from offset ${partition.fetchOffset}: ${text}`,
      cause,
    );
  const { fetchState } = partition;
  if (traits.storageErrors.includes(error)) {
    if (fetchState.storageErrorsSinceMs === null) {
      fetchState.storageErrorsSinceMs = nowMs;
      const { topic, partition: number, fetchOffset: offset } = partition;
      const fields = { topic: topic.name, partition: number, offset, code: error, error: why };
      logger.warn(fields, "the broker cannot read the partition; trying again");
    }
    const retryMs = traits.storageRetryMs;
    if (nowMs - fetchState.storageErrorsSinceMs < retryMs) return "retry";
    const damaged = cause.details?.damagedOffsets;
    const advice = damaged
      ? `you can seek to offset ${damaged.untilOffset}, but that skips every unread record before it`
      : "see the log of the broker";
    return failed(`${why} (this error has lasted ${retryMs / 1000} s; ${advice})`);
  }
  fetchState.storageErrorsSinceMs = null;
  if (error === "OFFSET_OUT_OF_RANGE") return "out-of-range";
  return (errors[error].retriable && error !== "CORRUPT_MESSAGE") || retriedForFetch.has(error) ? "retry" : failed(why);
}
