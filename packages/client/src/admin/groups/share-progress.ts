import { type pb, ProtocolError, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { LATEST, listOffsets } from "../../connection/list-offsets.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import type { TopicPartitionOffset } from "../../consumer/api.ts";
import { requireSuccess } from "../results.ts";
import { byTopicAndPartition, resolvedTopic, topicNames, withTopics } from "../topics/resolve.ts";
import type { ShareProgress } from "./api.ts";

/** Returns the progress of share groups in each partition, including the live counters of the partition leaders. */
export async function shareProgress(cluster: Cluster, groups: readonly string[], limits: CallLimits): Promise<ShareProgress[]> {
  const rows: ShareProgress[] = [];
  for (const group of groups) rows.push(...(await progressOf(cluster, group, limits)));
  return rows;
}

async function progressOf(cluster: Cluster, group: string, limits: CallLimits): Promise<ShareProgress[]> {
  const ask = (partitions: pb.TopicPartition[], node?: number): Promise<pb.DescribeShareOffsetsAnswer> =>
    cluster.call(
      "describeShareOffsets",
      { case: "describeShareOffsets", value: { group, partitions } },
      node === undefined ? limits : { ...limits, node, once: true },
    );
  // An empty list asks for all partitions of the group.
  const { partitions } = await ask([]);
  const names = await topicNames(
    cluster,
    partitions.map(({ topicId }) => uuidFromBytes(topicId)),
    limits,
  );
  // Leaves out deleted topics, and partitions in which the group has not begun (start offset -1).
  const started = partitions.flatMap((one) => {
    const topic = names.get(uuidFromBytes(one.topicId));
    return topic === undefined || one.startOffset < 0 ? [] : { ...one, topic };
  });
  // `withTopics` looks up the topics' metadata. Its second argument is the action that its error message names, before the topic.
  return withTopics(cluster, "describe the share group on", started, limits, async (topics) => {
    const requests = started.map((one) => ({
      topic: resolvedTopic(topics, one.topic),
      partition: one.partition,
      timestamp: LATEST,
      stored: one,
    }));
    // `atOffset` asks for the first record at or after the group's start offset, to learn its timestamp.
    const oldestRequests = requests.map((request) => ({ ...request, atOffset: request.stored.startOffset }));
    // The end offsets (isolation 0, read_uncommitted), the first unfinished records (isolation 1, read_committed), and the leaders' counters.
    const [ends, oldest, activities] = await Promise.all([
      listOffsets(cluster, requests, 0, limits),
      listOffsets(cluster, oldestRequests, 1, limits),
      activityOf(requests, ask),
    ]);
    const nowMs = cluster.host.clock.wallMs();
    return requests
      .map((request, at): ShareProgress => {
        const { topic, partition, stored } = request;
        const answer = ends.get(request);
        const end = answer === undefined || answer instanceof ProtocolError ? null : answer.offset;
        const first = oldestRequests[at] && oldest.get(oldestRequests[at]);
        const timestamp = first === undefined || first instanceof ProtocolError ? -1 : first.timestamp;
        const activity = activities.get(`${topic.id}-${partition}`);
        // Transaction markers and aborted records may follow the last record; they do not count as records left.
        const hasNoRecord = first !== undefined && !(first instanceof ProtocolError) && first.offset < 0;
        // The group's stored progress covers the offsets below `stored.endOffset`, of which `stored.unfinished` are left. All later records are left too.
        const left = end === null ? null : stored.unfinished + (hasNoRecord ? 0 : Math.max(0, end - stored.endOffset));
        // The numbers of records that members have locked, that wait for a later delivery, that were redelivered, and that were given up.
        const { taken = null, waiting = null, repeated = null, givenUp = null } = activity ?? {};
        const oldestMs = left === 0 ? 0 : timestamp < 0 ? null : Math.max(0, nowMs - timestamp);
        return { group, topic: topic.name, partition, start: stored.startOffset, end, left, taken, waiting, oldestMs, repeated, givenUp };
      })
      .toSorted(byTopicAndPartition);
  });
}

/** Asks the leader of each partition for the share group's counters (locked, waiting, redelivered, given up). Leaders that do not answer are left out.
 * @returns the answers by `topicId-partition` */
async function activityOf(
  topicPartitions: readonly { readonly topic: TopicInfo; readonly partition: number }[],
  ask: (partitions: pb.TopicPartition[], node: number) => Promise<pb.DescribeShareOffsetsAnswer>,
): Promise<Map<string, pb.ShareActivity>> {
  const byLeader = new Map<number, pb.TopicPartition[]>();
  for (const { topic, partition } of topicPartitions) {
    const leader = topic.partitions[partition]?.leader ?? -1;
    if (leader >= 0) byLeader.set(leader, [...(byLeader.get(leader) ?? []), { topicId: uuidToBytes(topic.id), partition }]);
  }
  const found = new Map<string, pb.ShareActivity>();
  await Promise.all(
    Array.from(byLeader, async ([node, partitions]) => {
      const answer = await ask(partitions, node).catch(() => null);
      for (const { topicId, partition, activity } of answer?.partitions ?? [])
        if (activity) found.set(`${uuidFromBytes(topicId)}-${partition}`, activity);
    }),
  );
  return found;
}

/** Resets the start offsets of a share group that has no members. */
export async function resetShareGroup(
  cluster: Cluster,
  group: string,
  offsets: readonly TopicPartitionOffset[],
  limits: CallLimits,
): Promise<void> {
  await withTopics(cluster, `reset share group "${group}" on`, offsets, limits, async (topics) => {
    const partitions = offsets.map(({ topic, partition, offset }) => ({
      topicId: uuidToBytes(resolvedTopic(topics, topic).id),
      partition,
      startOffset: offset,
    }));
    const names = new Map(offsets.map(({ topic }) => [resolvedTopic(topics, topic).id, topic]));
    const answer = await cluster.call("alterShareOffsets", { case: "alterShareOffsets", value: { group, partitions } }, limits);
    requireSuccess(
      `reset share group "${group}" on`,
      answer.partitions,
      ({ topicId, partition }) => `${names.get(uuidFromBytes(topicId)) ?? ""}-${partition}`,
    );
  });
}
