import { errorName, kafka, type pb, type Uuid, uuidToBytes } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";
import { byTopic, UNKNOWN_TOPIC } from "../../by-topic.ts";
import { NO_TOPIC_ID } from "../../topic-ids.ts";
import { toController } from "./lookups.ts";
import { changeEach, outcomeOf } from "./outcomes.ts";

export async function createTopics(attempt: KafkaAttempt, { topics, validateOnly }: pb.CreateTopicsCall): Promise<pb.CreateTopicsAnswer> {
  const wanted = new Map(topics.map((topic) => [topic.name, topic]));
  const created = await changeEach(attempt, [...wanted.keys()], async (left) => {
    // Version 4 brought the cluster's defaults for partitions and replicas.
    const route = { ...(await toController(attempt)), minVersion: 4 };
    const request = {
      topics: topics.filter(({ name }) => left.has(name)).map(toCreatable),
      timeoutMs: attempt.brokerTimeoutMs,
      validateOnly,
    };
    return (await attempt.request(kafka.apis.createTopics, request, route)).topics.map((topic) => [topic.name, topic] as const);
  });
  return {
    topics: created.map((topic) => ({
      name: topic.name,
      topicId: idBytes(validateOnly ? NO_TOPIC_ID : topic.topicId),
      ...withNeededPermission(outcomeOf(topic)),
      // Kafka withholds both numbers from a client that may not describe the topic's settings.
      partitions: topic.numPartitions > 0 ? topic.numPartitions : (wanted.get(topic.name)?.partitions ?? -1),
      replicationFactor: topic.replicationFactor > 0 ? topic.replicationFactor : (wanted.get(topic.name)?.replicationFactor ?? -1),
    })),
  };
}

/** Kafka says only "Authorization failed". */
function withNeededPermission<T extends Pick<pb.TopicOutcome, "errorCode" | "errorMessage">>(outcome: T): T {
  if (!errorName(outcome.errorCode).endsWith("_AUTHORIZATION_FAILED") || /\bcreate\b/i.test(outcome.errorMessage)) return outcome;
  return { ...outcome, errorMessage: `${outcome.errorMessage} The user needs the permission Create on the topic or on the cluster`.trim() };
}

function toCreatable({ name, partitions, replicationFactor, assignments, configs }: pb.NewTopic): kafka.CreateTopicsRequest["topics"][0] {
  return {
    name,
    numPartitions: partitions,
    replicationFactor,
    assignments: assignments.map(({ nodes }, partitionIndex) => ({ partitionIndex, brokerIds: nodes })),
    configs: configs.map((config) => ({ name: config.name, value: config.value ?? null })),
  };
}

/** The version of DeleteTopics from which it takes topic ids. */
const DELETE_BY_ID_VERSION = 6;

export async function deleteTopics(attempt: KafkaAttempt, { names, topicIds }: pb.DeleteTopicsCall): Promise<pb.DeleteTopicsAnswer> {
  const { cluster } = attempt;
  const known = topicIds.flatMap((id) => cluster.topicIds.byId(id) ?? []);
  const replaced = topicIds.filter((id) => cluster.topicIds.byId(id) === undefined);
  const takesIds = known.length > 0 && cluster.supports(kafka.apis.deleteTopics, DELETE_BY_ID_VERSION);
  const ids = new Map(known.filter(({ isMadeUp }) => takesIds && !isMadeUp).map(({ name, id }) => [name, id]));
  const namesById = new Map(Array.from(ids, ([name, id]) => [id, name]));
  const deleted = await changeEach(attempt, [...names, ...known.map(({ name }) => name)], async (left) => {
    const route = await toController(attempt);
    const topicNames = [...left];
    const topics = topicNames.map((name) => ({ name: ids.has(name) ? null : name, topicId: ids.get(name) ?? NO_TOPIC_ID }));
    const { responses } = await attempt.request(kafka.apis.deleteTopics, { topicNames, topics, timeoutMs: attempt.brokerTimeoutMs }, route);
    return responses.map((topic) => [namesById.get(topic.topicId) ?? topic.name ?? "", topic] as const);
  });
  const outcomes = deleted.map((topic) => ({ name: topic.name ?? "", topicId: idBytes(topic.topicId), ...outcomeOf(topic) }));
  return { topics: [...outcomes, ...replaced.map((topicId) => ({ name: "", topicId, ...UNKNOWN_TOPIC }))] };
}

export async function createPartitions(attempt: KafkaAttempt, call: pb.CreatePartitionsCall): Promise<pb.CreatePartitionsAnswer> {
  const topics = call.topics.map(({ name, total, assignments }) => ({
    name,
    count: total,
    assignments: assignments.length === 0 ? null : assignments.map(({ nodes }) => ({ brokerIds: nodes })),
  }));
  const names = topics.map(({ name }) => name);
  const changed = await changeEach(attempt, names, async (left) => {
    const route = await toController(attempt);
    const request = { ...call, topics: topics.filter(({ name }) => left.has(name)), timeoutMs: attempt.brokerTimeoutMs };
    return (await attempt.request(kafka.apis.createPartitions, request, route)).results.map((topic) => [topic.name, topic] as const);
  });
  return { topics: changed.map((topic) => ({ name: topic.name, topicId: idBytes(NO_TOPIC_ID), ...outcomeOf(topic) })) };
}

export async function deleteRecords(attempt: KafkaAttempt, call: pb.DeleteRecordsCall): Promise<pb.DeleteRecordsAnswer> {
  const { topics, unknown } = byTopic(attempt.cluster.topicIds, call.partitions);
  const request = {
    topics: Array.from(topics.values(), ({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partition, beforeOffset }) => ({ partitionIndex: partition, offset: beforeOffset })),
    })),
    timeoutMs: attempt.brokerTimeoutMs,
  };
  // The leader holds the request until its followers have deleted the records too.
  const response = await attempt.request(kafka.apis.deleteRecords, request, { lane: "admin" });
  const deleted = response.topics.flatMap(({ name, partitions }) => {
    const topicId = topics.get(name)?.topicId;
    if (topicId === undefined) return [];
    return partitions.map((one) => ({ topicId, partition: one.partitionIndex, ...outcomeOf(one), logStartOffset: one.lowWatermark }));
  });
  const missing = unknown.map(({ topicId, partition }) => ({ topicId, partition, ...UNKNOWN_TOPIC, logStartOffset: -1 }));
  return { partitions: [...deleted, ...missing].map((one) => ({ ...one, leader: undefined })) };
}

function idBytes(id: Uuid): Uint8Array {
  return id === NO_TOPIC_ID ? new Uint8Array() : uuidToBytes(id);
}
