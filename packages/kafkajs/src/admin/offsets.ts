import { AdminError } from "@ottla/client";
import { delay } from "@ottla/runtime";
import { KafkaJSDeleteTopicRecordsError } from "../api/admin-errors.ts";
import { KafkaJSBrokerNotFound, KafkaJSNonRetriableError, KafkaJSNumberOfRetriesExceeded } from "../api/errors.ts";
import { wholeNumber } from "../session/options.ts";
import { protocolError } from "../session/translate-error.ts";
import { filledListOf } from "./arguments.ts";
import { type Call, type Given, isUnknownTopic, type Result } from "./call.ts";
import { partitionsOf } from "./metadata.ts";

/** These stand for the ends of a partition, in place of an offset or a time. */
export const EARLIEST = -2;
export const LATEST = -1;

export function fetchTopicOffsets(call: Call, topic: string): Result<"fetchTopicOffsets"> {
  return rangesFrom(call, topic, EARLIEST);
}

export async function fetchTopicOffsetsByTimestamp(call: Call, topic: string, atMs?: number): Result<"fetchTopicOffsetsByTimestamp"> {
  const ranges = await rangesFrom(call, topic, wholeNumber("timestamp", Math.trunc(atMs ?? LATEST), EARLIEST));
  return ranges.map(({ partition, low, high }) => ({ partition, offset: Number(low) < 0 ? high : low }));
}

async function rangesFrom(call: Call, topic: string, timestamp: number): Result<"fetchTopicOffsets"> {
  const partitions = await waitForPartitions(call, topic);
  const offsetsAt = async (at: number): Promise<Map<number, number>> => {
    const queries = partitions.map((partition) => ({ topic, partition, at }));
    const listed = await call.ottla.admin().listOffsets(queries, { ...call.limits, isolation: "read_committed" });
    return new Map(listed.map(({ partition, offset }) => [partition, offset]));
  };
  // The ends come first. An end that was fetched after a search without result could skip records that arrived in between.
  const ends = await offsetsAt(LATEST);
  const starts = await offsetsAt(timestamp);
  return partitions.map((partition) => {
    const high = String(ends.get(partition));
    return { partition, offset: high, high, low: String(starts.get(partition)) };
  });
}

export async function deleteTopicRecords(call: Call, { topic, partitions }: Given<"deleteTopicRecords">): Promise<void> {
  const wanted = filledListOf("partitions", partitions).map(({ partition, offset }) => {
    return { topic, partition: wholeNumber("partition", partition), offset, before: wholeNumber("offset", offset, LATEST) };
  });
  const { length: count } = await waitForPartitions(call, topic);
  const error = new KafkaJSBrokerNotFound(`the topic has partitions 0 to ${count - 1}`, { retriable: false });
  const missing = wanted.filter(({ partition }) => partition >= count).map(({ partition, offset }) => ({ partition, offset, error }));
  if (missing.length > 0) throw new KafkaJSDeleteTopicRecordsError({ topic, partitions: missing });
  try {
    await call.ottla.admin().deleteRecords(wanted, call.limits);
  } catch (thrown) {
    const failures = new Map(thrown instanceof AdminError ? thrown.failures.map((each) => [each.item, each]) : []);
    const failed = wanted.flatMap(({ partition, offset }) => {
      const failure = failures.get(`${topic}-${partition}`);
      return failure ? { partition, offset, error: protocolError(failure.error, failure.message) } : [];
    });
    if (failed.length === 0) throw thrown;
    const cause = new KafkaJSDeleteTopicRecordsError({ topic, partitions: failed });
    throw cause.retriable ? new KafkaJSNumberOfRetriesExceeded(cause) : new KafkaJSNonRetriableError(cause, { cause });
  }
}

/** In these calls kafkajs retries for an unknown topic, which programs rely on just after they have created it. */
async function waitForPartitions(call: Call, topic: string): Promise<number[]> {
  const { retry } = call.session;
  for (let retryCount = 0; ; retryCount++)
    try {
      return await partitionsOf(call, topic);
    } catch (error) {
      if (!isUnknownTopic(error)) throw error;
      const retryTime = retry.waitMs(retryCount);
      if (retryCount >= retry.retries) throw new KafkaJSNumberOfRetriesExceeded(error, { retryCount, retryTime });
      await delay(call.cluster.host.clock, retryTime, call.cluster.closing);
    }
}
