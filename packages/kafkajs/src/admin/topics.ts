import { kafka, type pb } from "@ottla/protocol";
import type { ITopicConfig } from "../api/admin.ts";
import { KafkaJSCreateTopicError } from "../api/admin-errors.ts";
import { KafkaJSNumberOfRetriesExceeded } from "../api/errors.ts";
import { invalid, listOf, wholeNumber } from "../session/options.ts";
import { configsOf, distinctTopics, filledListOf, idsOf, textOf } from "./arguments.ts";
import { aggregate, type Call, errorOf, type Given, hasFailed, isUnknownTopic, send, throwFirst, withTimeout } from "./call.ts";

const TOPIC_OPTIONS = ["topic", "numPartitions", "replicationFactor", "replicaAssignment", "configEntries"];
const LAGGING_BROKER_MS = 5_000;

export async function createTopics(call: Call, change: Given<"createTopics">): Promise<boolean> {
  const { topics, timeout, validateOnly = false, waitForLeaders = true } = change;
  const value = { topics: distinctTopics(topics).map(toNewTopic), validateOnly };
  for (const topic of topics) call.session.shared.ignored.check(topic, TOPIC_OPTIONS);
  const response = await call.cluster.call("createTopics", { case: "createTopics", value }, withTimeout(call, timeout).limits);
  const failed = response.topics.filter(hasFailed).toSorted((one, other) => one.name.localeCompare(other.name));
  const failures = failed.map((each) => new KafkaJSCreateTopicError(errorOf(each, `create topic "${each.name}"`), each.name));
  if (failures.some(({ type }) => type !== "TOPIC_ALREADY_EXISTS")) throw aggregate(failures);
  const created = response.topics.filter((each) => !hasFailed(each)).map(({ name }) => ({ name }));
  if (waitForLeaders && !validateOnly && created.length > 0) {
    const brokers = await untilLed(call, created);
    // The program's next request may go to any broker. One that is down must not fail this call.
    await Promise.allSettled(
      brokers.map((node) => untilLed({ ...call, limits: { ...call.limits, node, silenceMs: LAGGING_BROKER_MS } }, created)),
    );
  }
  return failures.length === 0;
}

function toNewTopic({ topic, numPartitions, replicationFactor, replicaAssignment, configEntries }: ITopicConfig): pb.NewTopic {
  const assigned = listOf("replicaAssignment", replicaAssignment ?? []).toSorted((one, other) => one.partition - other.partition);
  const numbers = assigned.map(({ partition }) => wholeNumber("partition", partition));
  if (numbers.some((number, at) => number !== at)) throw invalid("partitions of replicaAssignment", numbers, "0, 1, 2 and so on");
  return {
    name: topic,
    partitions: wholeNumber("numPartitions", numPartitions ?? -1, -1),
    replicationFactor: wholeNumber("replicationFactor", replicationFactor ?? -1, -1),
    assignments: assigned.map(({ replicas }) => ({ nodes: idsOf("replicas", replicas) })),
    configs: configsOf(configEntries ?? []),
  };
}

/** Waits until a broker knows the leaders of these topics, and returns the ids of all brokers. */
function untilLed(call: Call, topics: { name: string }[]): Promise<number[]> {
  return send(call, "Metadata", async (attempt) => {
    const response = await attempt.request(kafka.apis.metadata, { topics, allowAutoTopicCreation: false });
    for (const topic of response.topics)
      for (const { errorCode } of [topic, ...topic.partitions]) attempt.check(errorCode, `The new topic "${topic.name}" is not ready`);
    return response.brokers.map(({ nodeId }) => nodeId);
  });
}

export async function createPartitions(call: Call, change: Given<"createPartitions">): Promise<void> {
  const topics = distinctTopics(filledListOf("topicPartitions", change.topicPartitions)).map(({ topic, count, assignments }) => ({
    name: topic,
    total: wholeNumber("count", count),
    force: false,
    assignments: listOf("assignments", assignments ?? []).map((nodes) => ({ nodes: idsOf("assignments", nodes) })),
  }));
  const value = { topics, validateOnly: change.validateOnly ?? false };
  const { cluster, limits } = withTimeout(call, change.timeout);
  const response = await cluster.call("createPartitions", { case: "createPartitions", value }, limits);
  throwFirst(response.topics, ({ name }) => `add partitions to topic "${name}"`);
}

export async function deleteTopics(call: Call, { topics, timeout }: Given<"deleteTopics">): Promise<void> {
  const value = { names: listOf("topics", topics).map((topic) => textOf("topic", topic)), topicIds: [] };
  const response = await call.cluster.call("deleteTopics", { case: "deleteTopics", value }, withTimeout(call, timeout).limits);
  const [error] = response.topics.filter(hasFailed).map((each) => errorOf(each, `delete topic "${each.name}"`));
  // kafkajs retries first. Programs get the class that they expect, but the controller's response is final.
  if (error) throw isUnknownTopic(error) ? new KafkaJSNumberOfRetriesExceeded(error) : error;
}
