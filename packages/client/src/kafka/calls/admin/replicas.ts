import { kafka, type pb } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";
import { byTopic, UNKNOWN_TOPIC } from "../../by-topic.ts";
import { needsExtensionsError } from "../../../transport/unsupported.ts";
import { idsOf, metadataOf, toController } from "./lookups.ts";
import { outcomeOf } from "./outcomes.ts";

const ELECTION_TYPE = { preferred: 0, unclean: 1 };

export async function reassignPartitions(attempt: KafkaAttempt, call: pb.ReassignPartitionsCall): Promise<pb.ReassignPartitionsAnswer> {
  if (call.rate > 0) throw needsExtensionsError("the option rate of reassignPartitions");
  const route = await toController(attempt);
  const { topics, unknown } = byTopic(attempt.cluster.topicIds, call.partitions);
  const request = {
    timeoutMs: attempt.brokerTimeoutMs,
    topics: Array.from(topics.values(), ({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partition, replicas, cancel }) => ({ partitionIndex: partition, replicas: cancel ? null : replicas })),
    })),
  };
  const { errorCode, errorMessage: message, responses } = await attempt.request(kafka.apis.alterPartitionReassignments, request, route);
  attempt.check(errorCode, "Cannot reassign partitions", { message });
  const outcomes = responses.flatMap(({ name, partitions }) => {
    const topicId = topics.get(name)?.topicId;
    return topicId === undefined ? [] : partitions.map((one) => ({ topicId, partition: one.partitionIndex, ...outcomeOf(one) }));
  });
  return { partitions: [...outcomes, ...unknown.map(({ topicId, partition }) => ({ topicId, partition, ...UNKNOWN_TOPIC }))] };
}

/** Returns the partitions that are being reassigned. Kafka's metadata does not tell which replicas are added and removed. */
export async function listReassignments(attempt: KafkaAttempt): Promise<pb.TopicMetadata[]> {
  const route = await toController(attempt);
  const response = await attempt.request(kafka.apis.listPartitionReassignments, { timeoutMs: attempt.brokerTimeoutMs }, route);
  attempt.check(response.errorCode, "Cannot list reassignments", { message: response.errorMessage });
  const moves = new Map(response.topics.map(({ name, partitions }) => [name, partitions]));
  if (moves.size === 0) return [];
  const { brokers, topics } = await metadataOf(attempt, [...moves.keys()]);
  const live = new Set(brokers.map(({ nodeId }) => nodeId));
  return topics.map((topic) => ({
    ...topic,
    partitions: (moves.get(topic.name) ?? []).flatMap(({ partitionIndex, replicas, addingReplicas, removingReplicas }) => {
      const partition = topic.partitions[partitionIndex];
      if (partition === undefined) return [];
      const offline = replicas.filter((nodeId) => !live.has(nodeId) || partition.offline.includes(nodeId));
      return { ...partition, replicas: [...replicas], offline, adding: [...addingReplicas], removing: [...removingReplicas] };
    }),
  }));
}

export async function electLeaders(attempt: KafkaAttempt, call: pb.ElectLeadersCall): Promise<pb.ElectLeadersAnswer> {
  if (call.leader !== undefined) throw needsExtensionsError("the option broker of electLeaders");
  const route = { ...(await toController(attempt)), minVersion: 1 };
  const { topics, unknown } = byTopic(attempt.cluster.topicIds, call.partitions);
  const chosen = Array.from(topics.values(), ({ name, partitions }) => ({
    topic: name,
    partitions: partitions.map((one) => one.partition),
  }));
  const request = {
    electionType: call.unclean ? ELECTION_TYPE.unclean : ELECTION_TYPE.preferred,
    topicPartitions: call.partitions.length === 0 ? null : chosen,
    timeoutMs: attempt.brokerTimeoutMs,
  };
  const response = await attempt.request(kafka.apis.electLeaders, request, route);
  attempt.check(response.errorCode, "Cannot elect leaders");
  const results = response.replicaElectionResults.filter(({ partitionResult }) => partitionResult.length > 0);
  const ids = await idsOf(
    attempt,
    results.map(({ topic }) => topic),
  );
  const outcomes = results.flatMap(({ topic, partitionResult }) => {
    const topicId = topics.get(topic)?.topicId ?? ids.get(topic);
    return topicId === undefined ? [] : partitionResult.map((one) => ({ topicId, partition: one.partitionId, ...outcomeOf(one) }));
  });
  return { partitions: [...outcomes, ...unknown.map((one) => ({ ...one, ...UNKNOWN_TOPIC }))] };
}
