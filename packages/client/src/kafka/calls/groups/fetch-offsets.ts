import { delay } from "@ottla/runtime";
import { errorName, kafka, uuidToBytes, type pb } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";
import { byTopic } from "../../by-topic.ts";
import { metadata } from "../metadata.ts";

/** From the first version with `requireStable` to the last one that names topics by name. */
const VERSIONS = { minVersion: 7, maxVersion: 9 };
/** Kafka confirms the commit of a transaction before its offsets take effect, which usually follows within these pauses. */
const UNSTABLE_PAUSES_MS = [10, 40, 150];
const UNSTABLE_MS = UNSTABLE_PAUSES_MS.reduce((sum, pauseMs) => sum + pauseMs);
/** Kafka does not tell when an offset was committed. */
const UNKNOWN_TIME = -1;

type Wanted = { name: string; partitionIndexes: number[] }[] | null;
const NO_OFFSET = { offset: -1, leaderEpoch: -1, metadata: "", commitTimeMs: UNKNOWN_TIME, pending: false, copied: false };

type NamedOffset = Omit<pb.FetchedOffset, "topicId"> & { readonly name: string };

/** A partition with an offset in an open transaction is `pending`, and has its last committed offset. */
export async function fetchOffsets(attempt: KafkaAttempt, { group, partitions }: pb.FetchOffsetsCall): Promise<pb.FetchOffsetsAnswer> {
  const { topicIds, host } = attempt.cluster;
  const { topics, unknown } = byTopic(topicIds, partitions);
  const wanted = Array.from(topics.values(), ({ name, partitions }) => ({
    name,
    partitionIndexes: partitions.map((one) => one.partition),
  }));
  const fetch = (requireStable: boolean): Promise<NamedOffset[]> =>
    request(attempt, group, partitions.length === 0 ? null : wanted, requireStable);
  const untilMs = host.clock.monotonicMs() + UNSTABLE_MS;
  let found = await fetch(true);
  for (const pauseMs of UNSTABLE_PAUSES_MS) {
    if (!found.some(({ pending }) => pending)) break;
    await delay(host.clock, pauseMs, attempt.limits.signal);
    // On a slow link the requests themselves outlast the pauses. Further ones would only hold up a member's next heartbeat or its commit.
    const isLast = host.clock.monotonicMs() >= untilMs;
    found = await fetch(true);
    if (isLast) break;
  }
  if (found.some(({ pending }) => pending)) {
    const last = new Map((await fetch(false)).map((one) => [`${one.name}-${one.partition}`, one]));
    found = found.map((one) => (one.pending ? { ...(last.get(`${one.name}-${one.partition}`) ?? one), pending: true } : one));
  }
  if (partitions.length === 0 && found.length > 0) {
    const names = [...new Set(found.map(({ name }) => name))];
    await metadata(attempt, { names, topicIds: [], allTopics: false, allowAutoCreation: false });
  }
  const offsets = found.flatMap(({ name, ...offset }) => {
    const id = topics.get(name)?.id ?? topicIds.byName(name)?.id;
    return id === undefined ? [] : { ...offset, topicId: uuidToBytes(id) };
  });
  return { offsets: [...offsets, ...unknown.map(({ topicId, partition }) => ({ topicId, partition, ...NO_OFFSET }))] };
}

async function request(attempt: KafkaAttempt, groupId: string, topics: Wanted, requireStable: boolean): Promise<NamedOffset[]> {
  const to = { group: groupId };
  const what = `Cannot fetch the offsets of group "${groupId}"`;
  const body = { groupId, topics, groups: [{ groupId, topics }], requireStable };
  const response = await attempt.request(kafka.apis.offsetFetch, body, { to, ...VERSIONS });
  // From version 8 on the response is a list.
  const answer = response.groups[0] ?? response;
  // Apache Kafka reports no offsets for a group that does not exist, and some other implementations this error.
  if (errorName(answer.errorCode) === "GROUP_ID_NOT_FOUND")
    return (topics ?? []).flatMap(({ name, partitionIndexes }) => partitionIndexes.map((partition) => ({ name, partition, ...NO_OFFSET })));
  attempt.check(answer.errorCode, what, { from: to });
  return answer.topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex: partition, errorCode, committedOffset: offset, committedLeaderEpoch: leaderEpoch, metadata }) => {
      const pending = errorName(errorCode) === "UNSTABLE_OFFSET_COMMIT";
      if (!pending) attempt.check(errorCode, `${what} for ${name}-${partition}`, { from: to });
      return { name, partition, offset, leaderEpoch, metadata: metadata ?? "", commitTimeMs: UNKNOWN_TIME, pending, copied: false };
    }),
  );
}
