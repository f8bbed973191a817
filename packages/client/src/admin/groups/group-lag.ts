import { originalTopicOf, type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { listOffsets } from "../../connection/list-offsets.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import type { TopicPartition } from "../../records.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import { byTopicAndPartition, resolvedTopic, topicNames, withTopics } from "../topics/resolve.ts";
import type { PartitionLag, PartitionOwner } from "./api.ts";
import { findCaughtUp } from "./caught-up.ts";
import { withMaxSilence } from "../call-options.ts";
import { describeGroups } from "./groups.ts";
import { withHints } from "./lag-hints.ts";

/** The offsets of a partition whose leader is silent for this long are shown as unknown. */
const LEADER_SILENCE_MS = 5_000;
/** The most requests for committed offsets in flight at a time. */
const GROUPS_AT_ONCE = 16;
/** The isolation levels of `listOffsets`. */
const READ_UNCOMMITTED = 0;
const READ_COMMITTED = 1;

/** A group's committed offset in one partition, and the member to which the partition is assigned. */
interface Position extends TopicPartition {
  readonly group: string;
  readonly committed: number | null;
  /** Without a commit, only the records from this time on are a lag. It is when the group began to read the topic, or -1 if unknown. */
  readonly beganMs: number;
  readonly owner: PartitionOwner | null;
}

interface Committed extends TopicPartition {
  readonly offset: number;
  readonly commitTimeMs: number;
}

/** Computes the lag of groups from their committed offsets and the end offsets of the partitions.
 * @param ages whether to find the lag in time too, which is the age of the oldest unread record
 * @returns a row for each partition that a group reads, sorted by group, topic and partition */
export async function computeGroupLag(
  cluster: Cluster,
  groups: readonly string[],
  ages: boolean,
  limits: CallLimits,
): Promise<PartitionLag[]> {
  const positions = new Map<string, Position>();
  const [described, committed] = await Promise.all([describeGroups(cluster, groups, limits), committedOffsets(cluster, groups, limits)]);
  for (const [group, offsets] of committed)
    for (const { topic, partition, offset, commitTimeMs } of offsets) {
      const progress = offset < 0 ? { committed: null, beganMs: commitTimeMs } : { committed: offset, beganMs: -1 };
      positions.set(keyOf({ group, topic, partition }), { group, topic, partition, ...progress, owner: null });
    }
  for (const { group, members } of described)
    for (const { memberId, instanceId, clientId, clientHost, assigned } of members)
      for (const topicPartition of assigned) {
        const owner = { memberId, instanceId, clientId, clientHost };
        const key = keyOf({ group, ...topicPartition });
        positions.set(key, { group, ...topicPartition, committed: null, beganMs: -1, ...positions.get(key), owner });
      }
  // Dead letters that were sent back are assigned to nobody. The member that has the original partition reads them.
  for (const [key, position] of positions) {
    const topic = position.owner === null ? originalTopicOf(position.topic) : null;
    if (topic !== null) positions.set(key, { ...position, owner: positions.get(keyOf({ ...position, topic }))?.owner ?? null });
  }
  // `withTopics` fetches the metadata of the topics. The string names the action in its error for a topic or partition that does not exist.
  return await withTopics(cluster, "read the lag on", [...positions.values()], limits, async (topics) => {
    const order = new Map(groups.map((group, at) => [group, at]));
    const sorted = [...positions.values()].sort(
      (one, other) => (order.get(one.group) ?? 0) - (order.get(other.group) ?? 0) || byTopicAndPartition(one, other),
    );
    return withHints(await withLag(cluster, topics, sorted, ages, limits), described, committed);
  });
}

async function committedOffsets(cluster: Cluster, groups: readonly string[], limits: CallLimits): Promise<Map<string, Committed[]>> {
  const found: { group: string; offset: pb.FetchedOffset }[] = [];
  for (let from = 0; from < groups.length; from += GROUPS_AT_ONCE)
    await Promise.all(
      groups.slice(from, from + GROUPS_AT_ONCE).map(async (group) => {
        const call = { case: "fetchOffsets" as const, value: { group, partitions: [], forLag: {} } };
        const { offsets } = await cluster.call("fetchOffsets", call, { ...limits, native: true }).catch((error: unknown) => {
          // An earlier release of Ottla gives only Kafka's facts over a Kafka listener.
          if (!(error instanceof ProtocolError) || error.error !== "UNSUPPORTED_VERSION") throw error;
          return cluster.call("fetchOffsets", call, limits);
        });
        for (const offset of offsets) found.push({ group, offset });
      }),
    );
  const ids = found.map(({ offset: { topicId } }) => uuidFromBytes(topicId));
  const names = await topicNames(cluster, ids, limits);
  const committed = new Map<string, Committed[]>(groups.map((group) => [group, []]));
  for (const { group, offset: fetched } of found) {
    const { topicId, partition, offset, commitTimeMs } = fetched;
    const topic = names.get(uuidFromBytes(topicId));
    if (topic !== undefined) committed.get(group)?.push({ topic, partition, offset, commitTimeMs });
  }
  return committed;
}

/** Adds the end offset and the lag, in offsets and in time, to each position. */
async function withLag(
  cluster: Cluster,
  topics: ReadonlyMap<string, TopicInfo>,
  positions: readonly Position[],
  ages: boolean,
  limits: CallLimits,
): Promise<PartitionLag[]> {
  const limitsOfLeaders = withMaxSilence(limits, LEADER_SILENCE_MS);
  const distinct = new Map(positions.map(({ topic, partition }) => [`${topic}-${partition}`, { topic, partition }]));
  const requests = [...distinct.values()].map(({ topic, partition }) => ({
    topic: resolvedTopic(topics, topic),
    partition,
  }));
  const offsetsAt = async (timestamp: number): Promise<Map<string, number>> => {
    const answers = await listOffsets(
      cluster,
      requests.map((request) => ({ ...request, timestamp })),
      READ_UNCOMMITTED,
      limitsOfLeaders,
    );
    const offsets = new Map<string, number>();
    for (const [{ topic, partition }, answer] of answers)
      if (!(answer instanceof ProtocolError)) offsets.set(`${topic.name}-${partition}`, answer.offset);
    return offsets;
  };
  const [starts, ends] = await Promise.all([offsetsAt(EARLIEST_TIMESTAMP), offsetsAt(LATEST_TIMESTAMP)]);
  const uncommitted = positions.flatMap(({ topic, partition, beganMs }, at) =>
    beganMs >= 0 && (ends.get(`${topic}-${partition}`) ?? 0) > 0
      ? { topic: resolvedTopic(topics, topic), partition, timestamp: beganMs, at }
      : [],
  );
  /** For the index of a position without a commit, the offset of the first record that came after its group began. */
  const firstOffsets = new Map<number, number>();
  for (const [{ at }, found] of await listOffsets(cluster, uncommitted, READ_UNCOMMITTED, limitsOfLeaders))
    if (!(found instanceof ProtocolError) && found.offset >= 0) firstOffsets.set(at, found.offset);
  const rows = positions.map(({ beganMs: _, ...position }, at) => {
    const partitionKey = `${position.topic}-${position.partition}`;
    const start = starts.get(partitionKey) ?? 0;
    const end = ends.get(partitionKey) ?? null;
    // Nobody knows whether the group reads or skips the records from before it began, so their lag is unknown and not 0.
    const from = position.committed ?? firstOffsets.get(at) ?? (start === end ? start : null);
    const next = Math.max(from ?? start, start);
    return { ...position, end, next, lag: end === null || from === null ? null : Math.max(0, end - next) };
  });
  // A lag may consist only of transaction markers and aborted records. So build a lookup of each lagging row's first unread record: the
  // result tells whether there is one, and its timestamp gives the lag in time. `atOffset` asks for the first record at or after an
  // offset; `timestamp` is then ignored.
  const unread = rows.flatMap(({ topic, partition, next, lag, ...row }) =>
    lag !== null && lag > 0
      ? {
          topic: resolvedTopic(topics, topic),
          partition,
          timestamp: LATEST_TIMESTAMP,
          atOffset: next,
          rowKey: keyOf({ ...row, topic, partition }),
        }
      : [],
  );
  const nowMs = cluster.host.clock.wallMs();
  const agesMs = new Map<string, number>();
  /** The keys of the rows that have only transaction markers and aborted records left to read. Their lag is reported as 0. */
  const caughtUp = new Set<string>();
  // With `ages` (the lag in time is wanted), run all lookups. Offset -1 means no unread record, timestamp -1 a record without a
  // timestamp. Without `ages`, only `caughtUp` is needed, and `findCaughtUp` finds that with fewer lookups.
  if (ages) {
    for (const [{ rowKey }, found] of await listOffsets(cluster, unread, READ_COMMITTED, limitsOfLeaders))
      if (found instanceof ProtocolError) continue;
      else if (found.offset < 0) caughtUp.add(rowKey);
      else if (found.timestamp >= 0) agesMs.set(rowKey, Math.max(0, nowMs - found.timestamp));
  } else for (const { rowKey } of await findCaughtUp(cluster, unread, limitsOfLeaders)) caughtUp.add(rowKey);
  return rows.map(({ owner, next: _, ...row }) => {
    const lag = caughtUp.has(keyOf(row)) ? 0 : row.lag;
    return { ...row, lag, lagMs: lag === 0 ? 0 : (agesMs.get(keyOf(row)) ?? null), owner };
  });
}

function keyOf({ group, topic, partition }: TopicPartition & { readonly group: string }): string {
  return `${topic}-${partition}/${group}`;
}
