import type { TopicPartitionOffset } from "@ottla/client";
import { kafka, withoutOnlyForMark } from "@ottla/protocol";
import type { FetchOffsetsPartition } from "../api/admin.ts";
import { KafkaJSDeleteGroupsError } from "../api/admin-errors.ts";
import { KafkaJSNonRetriableError } from "../api/errors.ts";
import { describeGroup } from "../session/describe-group.ts";
import { listOf, nameOf, wholeNumber } from "../session/options.ts";
import { filledListOf, textOf } from "./arguments.ts";
import { type Call, errorOf, type Given, hasFailed, type Result, send } from "./call.ts";
import { metadataOf, partitionsOf } from "./metadata.ts";
import { EARLIEST, fetchTopicOffsets, LATEST } from "./offsets.ts";

export async function listGroups({ ottla, limits }: Call): Result<"listGroups"> {
  return { groups: (await ottla.admin().listGroups(limits)).map(({ group, protocolType }) => ({ groupId: group, protocolType })) };
}

export async function describeGroups({ session }: Call, ids: string[]): Result<"describeGroups"> {
  return { groups: await Promise.all(groupIdsOf(ids).map((id) => describeGroup(session, id))) };
}

export async function deleteGroups({ cluster, limits }: Call, ids: string[]): Result<"deleteGroups"> {
  const { groups } = await cluster.call("deleteGroups", { case: "deleteGroups", value: { groups: groupIdsOf(ids) } }, limits);
  const results = groups.map(({ group, errorCode }) => ({ groupId: group, errorCode }));
  const failed = results.filter(hasFailed).map((each) => ({ ...each, error: errorOf(each, `delete group "${each.groupId}"`) }));
  if (failed.length > 0) throw new KafkaJSDeleteGroupsError(failed.map(({ error }) => error.detail).join("; "), failed);
  return results;
}

function groupIdsOf(ids: string[]): string[] {
  return [...new Set(listOf("groupIds", ids))].map((id) => textOf("groupId", id));
}

/** The client's own call leaves out negative offsets. */
export async function fetchOffsets(call: Call, { groupId, topics, resolveOffsets }: Given<"fetchOffsets">): Result<"fetchOffsets"> {
  const to = { group: nameOf("groupId", groupId) };
  const known = (await metadataOf(call, listOf("topics", topics ?? []))).topics;
  const wanted = known.map(({ name, partitions }) => ({ name, partitionIndexes: partitions.map(({ partition }) => partition) }));
  const committed = await send(call, "OffsetFetch", async (attempt) => {
    const request = { groupId, topics: wanted.length > 0 ? wanted : null };
    const response = await attempt.request(kafka.apis.offsetFetch, request, { to, maxVersion: 7 });
    for (const { errorCode } of [response, ...response.topics.flatMap(({ partitions }) => partitions)])
      attempt.check(errorCode, `Cannot fetch the offsets of group "${groupId}"`, { from: to });
    return response.topics.map(({ name, partitions }) => ({
      topic: name,
      partitions: partitions.map((at) => ({
        partition: at.partitionIndex,
        offset: `${at.committedOffset}`,
        metadata: withoutOnlyForMark(at.metadata ?? "") || null,
      })),
    }));
  });
  if (resolveOffsets && committed.length > 0)
    await commit(call, groupId, (await Promise.all(committed.map((each) => resolveInPlace(call, each.topic, each.partitions)))).flat());
  return committed;
}

/** @returns the offsets that have changed */
async function resolveInPlace(call: Call, topic: string, committed: FetchOffsetsPartition[]): Promise<TopicPartitionOffset[]> {
  const ranges = await fetchTopicOffsets(call, topic);
  return committed.flatMap((each) => {
    const range = ranges[each.partition];
    if (range === undefined || Number(each.offset) >= 0) return [];
    each.offset = Number(each.offset) === EARLIEST ? range.low : range.high;
    return { topic, partition: each.partition, offset: Number(each.offset) };
  });
}

export function setOffsets(call: Call, { groupId, topic, partitions }: Given<"setOffsets">): Promise<void> {
  const offsets = filledListOf("partitions", partitions).map(({ partition, offset }) => ({
    topic: nameOf("topic", topic),
    partition: wholeNumber("partition", partition),
    offset: wholeNumber("offset", offset, EARLIEST),
  }));
  return commit(call, nameOf("groupId", groupId), offsets);
}

export async function resetOffsets(call: Call, { groupId, topic, earliest }: Given<"resetOffsets">): Promise<void> {
  const group = nameOf("groupId", groupId);
  const offsets = (await partitionsOf(call, topic)).map((partition) => ({ topic, partition, offset: earliest ? EARLIEST : LATEST }));
  await commit(call, group, offsets);
}

async function commit({ session, cluster, ottla, limits }: Call, groupId: string, offsets: TopicPartitionOffset[]): Promise<void> {
  // After `disconnect`, the session would open another client.
  cluster.closing.throwIfAborted();
  const { state } = await describeGroup(session, groupId);
  if (state !== "Empty" && state !== "Dead")
    throw new KafkaJSNonRetriableError(`Cannot set the offsets of group "${groupId}" in the state ${state}: stop its consumers first`);
  await ottla.admin().commitGroupOffsets(groupId, offsets, limits);
}
