import { batches, errorName, openBatch, pb, uuidFromBytes } from "@ottla/protocol";
import { AbortedRecords } from "../../transport/aborted-records.ts";
import { EARLIEST_TIMESTAMP } from "../../transport/timestamps.ts";
import type { KafkaAttempt } from "../attempt.ts";
import { findTimes } from "./offset-at-time.ts";

/** Most searches end in the first batch. Each further fetch of a partition asks for more. */
const PARTITION_BYTES = { first: 16 << 10, factor: 8, max: 1 << 20 };
const RESPONSE_BYTES = 16 << 20;
const NOT_FOUND = { offset: -1, timestamp: -1, leaderEpoch: -1 };

interface Search {
  readonly wanted: pb.ListOffsetsPartition;
  offset: number;
  maxBytes: number;
  /** Falls to 0 at the last stable offset, because the records of open transactions count. */
  isolation: number;
}

/**
 * Finds the first record at or after each `atOffset`. Kafka has no request for that, so the records are fetched. Markers are skipped, and
 * with isolation 1 aborted records, as far as Kafka tells which they are: below the last stable offset.
 */
export async function findRecordsAt(
  attempt: KafkaAttempt,
  isolation: number,
  partitions: readonly pb.ListOffsetsPartition[],
): Promise<pb.ListedOffset[]> {
  const listed: pb.ListedOffset[] = [];
  let searches: Search[] = partitions.map((wanted) => ({
    wanted,
    offset: wanted.atOffset ?? 0,
    maxBytes: PARTITION_BYTES.first,
    isolation,
  }));
  while (searches.length > 0) {
    const level = Math.max(...new Set(searches.map((search) => search.isolation)));
    const round = searches.filter((search) => search.isolation === level);
    const answers = await fetch(attempt, level, round);
    const ended = new Set<Search>();
    for (const search of round) {
      const { topicId, partition } = search.wanted;
      const answer = answers.get(keyOf(search.wanted));
      const result = answer === undefined ? NOT_FOUND : await advance(attempt, search, answer);
      if (result === null) continue;
      ended.add(search);
      listed.push(pb.ListedOffset.create({ topicId, partition, ...result }));
    }
    searches = searches.filter((search) => !ended.has(search));
  }
  return listed;
}

async function fetch(attempt: KafkaAttempt, isolation: number, searches: readonly Search[]): Promise<Map<string, pb.FetchedPartition>> {
  const partitions = searches.map(({ wanted: { topicId, partition, leaderEpoch }, offset, maxBytes }) =>
    pb.FetchPartition.create({ topicId, partition, leaderEpoch, fetchOffset: offset, maxBytes }),
  );
  const request = pb.FetchRequest.create({ isolation, maxBytes: RESPONSE_BYTES, partitions });
  const response = await attempt.broker.fetch(() => request, { ...attempt.limits, what: "Fetch" });
  attempt.check(response.errorCode, "Cannot fetch records");
  return new Map(response.partitions.map((answer) => [keyOf(answer), answer]));
}

/** @returns the result, or null if the search continues at its new offset */
async function advance(attempt: KafkaAttempt, search: Search, answer: pb.FetchedPartition): Promise<Partial<pb.ListedOffset> | null> {
  const { errorCode, errorMessage, leader } = answer;
  if (errorName(errorCode) === "OFFSET_OUT_OF_RANGE") return moveToLogStart(attempt, search);
  if (errorCode !== 0) return { errorCode, errorMessage, leader };
  const aborted = new AbortedRecords(answer.aborted);
  for (const { header, bytes } of batches(answer.records)) {
    if (!aborted.has(header) && !header.isControl && header.recordCount > 0 && header.lastOffset >= search.offset) {
      const cursor = await openBatch(bytes, 0, attempt.cluster.host.codecs);
      while (cursor.next())
        if (cursor.offset >= search.offset) return { offset: cursor.offset, timestamp: cursor.timestamp, leaderEpoch: header.leaderEpoch };
    }
    search.offset = Math.max(search.offset, header.lastOffset + 1);
  }
  if (search.offset >= answer.highWatermark) return NOT_FOUND;
  if (search.offset >= answer.lastStableOffset) search.isolation = 0;
  search.maxBytes = Math.min(PARTITION_BYTES.max, search.maxBytes * PARTITION_BYTES.factor);
  return null;
}

/** Kafka does not say at which end an offset is out of range. */
async function moveToLogStart(attempt: KafkaAttempt, search: Search): Promise<Partial<pb.ListedOffset> | null> {
  const [start] = await findTimes(attempt, 0, [{ ...search.wanted, timestamp: EARLIEST_TIMESTAMP }]);
  if (start !== undefined && start.errorCode !== 0) return start;
  if (start === undefined || start.offset <= search.offset) return NOT_FOUND;
  search.offset = start.offset;
  return null;
}

function keyOf({ topicId, partition }: { topicId: Uint8Array; partition: number }): string {
  return `${uuidFromBytes(topicId)}-${partition}`;
}
