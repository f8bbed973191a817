import { kafka, pb } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";
import { byTopic } from "../../by-topic.ts";
import { idsOf } from "../admin/lookups.ts";

/** Kafka tells only the start offsets, so all later records count as not yet seen. */
export async function describeShareOffsets(
  attempt: KafkaAttempt,
  call: pb.DescribeShareOffsetsCall,
): Promise<pb.DescribeShareOffsetsAnswer> {
  const to = { group: call.group };
  const what = `Cannot describe the offsets of share group "${call.group}"`;
  const wanted = Array.from(byTopic(attempt.cluster.topicIds, call.partitions).topics.values(), ({ name, partitions }) => ({
    topicName: name,
    partitions: partitions.map(({ partition }) => partition),
  }));
  const request = { groups: [{ groupId: call.group, topics: call.partitions.length === 0 ? null : wanted }] };
  const { groups } = await attempt.request(kafka.apis.describeShareGroupOffsets, request, { to });
  for (const { errorCode, errorMessage: message } of groups) attempt.check(errorCode, what, { message, from: to });
  const topics = groups.flatMap((group) => group.topics);
  const ids = await idsOf(
    attempt,
    topics.map(({ topicName }) => topicName),
  );
  const described = topics.flatMap(({ topicName, partitions }) => {
    const topicId = ids.get(topicName);
    if (topicId === undefined) return [];
    return partitions.map(({ partitionIndex: partition, startOffset, lag, errorCode, errorMessage: message }) => {
      attempt.check(errorCode, `${what} for ${topicName}-${partition}`, { message, from: to });
      return pb.ShareOffset.create({ topicId, partition, startOffset, endOffset: startOffset, drained: lag === 0 });
    });
  });
  return { partitions: described, supportsCopies: false };
}
