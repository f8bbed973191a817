import { type pb, ProtocolError, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { listOffsets } from "../../connection/list-offsets.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import { LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import { byTopicAndPartition, resolvedTopic, topicNames, withTopics } from "../topics/resolve.ts";
import type { ShareProgress } from "./api.ts";

/** Returns the progress of share groups in each partition, including the live counters of the partition leaders. */
export async function fetchShareProgress(cluster: Cluster, groups: readonly string[], limits: CallLimits): Promise<ShareProgress[]> {
  const rows: ShareProgress[] = [];
  for (const group of groups) rows.push(...(await progressOf(cluster, group, limits)));
  return rows;
}

async function progressOf(cluster: Cluster, group: string, limits: CallLimits): Promise<ShareProgress[]> {
  // Without `node` the request is retried as usual. With `node` it goes to that broker, in a single attempt.
  const ask = (partitions: pb.TopicPartition[], node?: number): Promise<pb.DescribeShareOffsetsAnswer> =>
    cluster.call(
      "describeShareOffsets",
      { case: "describeShareOffsets", value: { group, partitions, withBlocks: false } },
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
    const endRequests = started.map((one) => ({
      topic: resolvedTopic(topics, one.topic),
      partition: one.partition,
      timestamp: LATEST_TIMESTAMP,
      stored: one,
    }));
    // These ask for the oldest unfinished record, to learn its age. `atOffset` replaces `timestamp`, and finds the first record at or after
    // that offset.
    const oldestRequests = endRequests.map((request) => ({ ...request, atOffset: request.stored.startOffset }));
    // The third argument of `listOffsets` is the isolation level: 0 is read_uncommitted, 1 is read_committed.
    const [ends, oldestRecords, activities] = await Promise.all([
      listOffsets(cluster, endRequests, 0, limits),
      listOffsets(cluster, oldestRequests, 1, limits),
      activityOf(endRequests, ask),
    ]);
    const nowMs = cluster.host.clock.wallMs();
    return endRequests
      .map((request, at): ShareProgress => {
        const { topic, partition, stored } = request;
        const answer = ends.get(request);
        const end = answer === undefined || answer instanceof ProtocolError ? null : answer.offset;
        const oldest = oldestRequests[at] && oldestRecords.get(oldestRequests[at]);
        const timestamp = oldest === undefined || oldest instanceof ProtocolError ? -1 : oldest.timestamp;
        const activity = activities.get(`${topic.id}-${partition}`);
        // Offset -1 means that the leader has found no readable record from the group's start offset on. The log may still have transaction
        // markers or aborted records there, but those do not count as records left.
        const hasNoRecord = oldest !== undefined && !(oldest instanceof ProtocolError) && oldest.offset < 0;
        // The records left are the `stored.unfinished` ones below `stored.endOffset`, plus all from that offset to the end of the log.
        const left = end === null ? null : stored.unfinished + (hasNoRecord ? 0 : Math.max(0, end - stored.endOffset));
        // The numbers of records that members have locked, that wait for a later delivery, that were redelivered, and that are dead.
        const {
          taken = null,
          waiting = null,
          repeated = null,
          givenUp = null,
          sinceDeadMs = null,
          failing = null,
          blockedReason,
        } = activity ?? {};
        const oldestMs = left === 0 ? 0 : timestamp < 0 ? null : Math.max(0, nowMs - timestamp);
        const row = {
          group,
          topic: topic.name,
          partition,
          start: stored.startOffset,
          end,
          left,
          taken,
          waiting,
          oldestMs,
          repeated,
          givenUp,
          sinceDeadMs,
          failing,
        };
        return blockedReason === undefined ? row : { ...row, blockedReason };
      })
      .toSorted(byTopicAndPartition);
  });
}

/**
 * Asks the leader of each partition for the share group's counters (locked, waiting, redelivered, dead). Leaders that do not answer are
 * left out.
 * @returns the answers by `topicId-partition`
 */
async function activityOf(
  topicPartitions: readonly { readonly topic: TopicInfo; readonly partition: number }[],
  ask: (partitions: pb.TopicPartition[], node: number) => Promise<pb.DescribeShareOffsetsAnswer>,
): Promise<Map<string, pb.ShareActivity>> {
  const byLeader = new Map<number, pb.TopicPartition[]>();
  for (const { topic, partition } of topicPartitions) {
    const leader = topic.partitions[partition]?.leader ?? -1;
    if (leader >= 0 && !byLeader.has(leader)) byLeader.set(leader, []);
    byLeader.get(leader)?.push({ topicId: uuidToBytes(topic.id), partition });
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
