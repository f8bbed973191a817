import type { Topic } from "@ottla/metadata";
import { type ErrorName, errorName, errors, kafka, type pb, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import { isInternalTopic } from "@ottla/settings";
import type { Components } from "../../../../operations/components.ts";
import { type RequestContext, withTimeout } from "../../../../operations/context.ts";
import { addressOf, controllerAmong } from "../../../../operations/cluster/addresses.ts";
import { defineApi, type KafkaComponents, type KafkaRequest } from "../../api.ts";
import { wireCode } from "../../wire-error.ts";
import { checkItemCount } from "../limits.ts";
import { authorizedOnCluster } from "../cluster/authorized-operations.ts";
import { NO_TOPIC_ID } from "../topic-names.ts";

/** Time limit for creating missing topics. The request has no timeout of its own; clients wait for 30 s or longer. */
const CREATE_TIMEOUT_MS = 10_000;
const NO_LEADER = -1;
/** Approximate sizes in a response, without names. */
const TOPIC_BYTES = 32;
const PARTITION_BYTES = 32;
/** A replica is listed twice: among all replicas and among those in sync. */
const REPLICA_BYTES = 8;

/** Handles Kafka's Metadata request: calls the protocol-independent `metadata` operation and converts its result to Kafka's response. */
export const metadata = defineApi({ api: kafka.apis.metadata, versions: [0, 13], handle });

async function handle(broker: KafkaComponents, request: KafkaRequest<kafka.MetadataRequest>): Promise<kafka.MetadataResponse> {
  const { version, context, body } = request;
  const { operations, components, metrics } = broker;
  checkItemCount("Metadata", body.topics ?? []);
  const call = metadataCallOf(version, body);
  const reservation = request.pending.reserveMemory(estimateResponseBytes(components, call));
  if (reservation !== null) await reservation;
  const answer = await operations.call("metadata", withTimeout(components, context, CREATE_TIMEOUT_MS), {
    ...call,
    hidesSentBack: true,
    whenSendable: () => request.pending.whenEarlierAnswered(),
  });
  // Clients consider the cluster down when a response contains no brokers. If the list would be empty, this broker lists itself.
  const brokers = answer.brokers.length > 0 ? answer.brokers : ownEndpoint(components, context);
  const leaders = new LeaderAvailability(components, brokers);
  const response: kafka.MetadataResponse = {
    throttleTimeMs: 0,
    brokers: [...brokers, ...recentlyFencedBrokers(components, context)].map(({ nodeId, host, port, rack }) => ({
      nodeId,
      host,
      port,
      rack: rack === "" ? null : rack,
    })),
    clusterId: answer.clusterId,
    // Kafka's tools send admin requests to the node `controllerId`. So name one of the listed brokers, which relays them to the real
    // controllers.
    controllerId: controllerAmong(brokers, components),
    topics: answer.topics.map((topic) => {
      if (topic.errorCode !== 0) metrics.countError("Metadata", topic.errorCode);
      return {
        ...describe(topic, version, leaders),
        ...(body.includeTopicAuthorizedOperations && topic.errorCode !== errors.TOPIC_AUTHORIZATION_FAILED.code
          ? { topicAuthorizedOperations: components.access.authorizedOperations(context, "topic", topic.name) }
          : {}),
      };
    }),
    ...(body.includeClusterAuthorizedOperations ? { clusterAuthorizedOperations: authorizedOnCluster(components, context) } : {}),
    errorCode: 0,
  };
  return broker.kafkajs.recognize("metadata", request)?.metadata(request, response) ?? response;
}

/** In version 0 an empty list asks for all topics. In later versions null does, and an empty list asks only for the brokers. */
function metadataCallOf(version: number, { topics, allowAutoTopicCreation }: kafka.MetadataRequest): pb.MetadataCall {
  const allTopics = topics === null || (version === 0 && topics.length === 0);
  const names: string[] = [];
  const topicIds: Uint8Array[] = [];
  for (const { name, topicId } of topics ?? []) {
    // Java's clients that ask by id leave the name empty, not null.
    if (topicId !== NO_TOPIC_ID || name === null) topicIds.push(uuidToBytes(topicId));
    else names.push(name);
  }
  return { names, topicIds, allTopics, allowAutoCreation: allowAutoTopicCreation };
}

function estimateResponseBytes({ image }: Components<"image">, { allTopics, names, topicIds }: pb.MetadataCall): number {
  const bytesOf = (topic: Topic | undefined): number => {
    const replicas = topic?.partitions[0]?.replicas.length ?? 0;
    return TOPIC_BYTES + (topic?.name.length ?? 0) + (topic?.partitions.length ?? 0) * (PARTITION_BYTES + replicas * REPLICA_BYTES);
  };
  let bytes = 0;
  if (allTopics) for (const topic of image.topics()) bytes += bytesOf(topic);
  else {
    for (const name of new Set(names)) bytes += name.length + bytesOf(image.topicByName(name));
    for (const id of new Set(topicIds.map(uuidFromBytes))) bytes += bytesOf(image.topic(id));
  }
  return bytes;
}

/**
 * Retriable errors from auto-creating a topic. They are sent as LEADER_NOT_AVAILABLE, because librdkafka retries only on that code: on any
 * other it drops the records for the topic at once.
 */
const temporaryErrors: ReadonlySet<ErrorName> = new Set([
  "REQUEST_TIMED_OUT",
  "NOT_CONTROLLER",
  "BROKER_NOT_AVAILABLE",
  "TOPIC_ALREADY_EXISTS",
]);

function errorForClient(error: ErrorName): ErrorName {
  return temporaryErrors.has(error) ? "LEADER_NOT_AVAILABLE" : error;
}

function describe(topic: pb.TopicMetadata, version: number, leaders: LeaderAvailability): Topics[number] {
  const idField = topic.topicId.length > 0 ? { topicId: uuidFromBytes(topic.topicId) } : {};
  return {
    errorCode: metadataErrorCode(version, errorForClient(errorName(topic.errorCode))),
    // A topic that was asked for by an unknown id has no name; only versions 12 and later can send null for it.
    name: topic.name === "" && version >= 12 ? null : topic.name,
    ...idField,
    isInternal: isInternalTopic(topic.name),
    partitions: topic.partitions.map(({ partition, leader, leaderEpoch, replicas, isr, offline }) => ({
      errorCode: metadataErrorCode(version, leaders.error(leader)),
      partitionIndex: partition,
      leaderId: leaders.error(leader) === "NONE" ? leader : NO_LEADER,
      leaderEpoch,
      replicaNodes: replicas,
      isrNodes: isr,
      offlineReplicas: offline,
    })),
  };
}

type Topics = kafka.MetadataResponse["topics"];

/** Decides which leaders a response contains. As in Kafka, a leader that the client cannot reach is left out. */
class LeaderAvailability {
  readonly #components: Components<"image">;
  readonly #listed: ReadonlySet<number>;

  constructor(components: Components<"image">, brokers: readonly pb.BrokerEndpoint[]) {
    this.#components = components;
    this.#listed = new Set(brokers.map(({ nodeId }) => nodeId));
  }

  /**
   * Why a leader is left out: LISTENER_NOT_FOUND if it is live but has no address for this client, else LEADER_NOT_AVAILABLE. NONE if it is
   * listed.
   */
  error(leader: number): ErrorName {
    if (this.#listed.has(leader)) return "NONE";
    const live = this.#components.image.brokers.get(leader)?.fenced === false;
    return live ? "LISTENER_NOT_FOUND" : "LEADER_NOT_AVAILABLE";
  }
}

/**
 * Other brokers that were fenced a moment ago. librdkafka drops the records queued for a broker as soon as a response no longer lists that
 * broker. So responses list a fenced broker for a while longer, which gives librdkafka time to learn the new leaders.
 */
function recentlyFencedBrokers(
  components: Components<"config" | "image" | "lostBrokers" | "nodeId">,
  context: RequestContext,
): pb.BrokerEndpoint[] {
  return [...components.image.brokers.values()].flatMap((broker) => {
    const { nodeId, fenced, rack } = broker;
    const address =
      fenced && nodeId !== components.nodeId && components.lostBrokers.wasJustFenced(nodeId)
        ? addressOf(components, context, broker)
        : null;
    return address === null ? [] : [{ nodeId, ...address, rack }];
  });
}

function ownEndpoint(components: Components<"config" | "image" | "nodeId">, context: RequestContext): pb.BrokerEndpoint[] {
  const own = components.image.brokers.get(components.nodeId);
  const address = own === undefined ? null : addressOf(components, context, own);
  return own === undefined || address === null ? [] : [{ nodeId: own.nodeId, ...address, rack: own.rack }];
}

function metadataErrorCode(version: number, error: ErrorName): number {
  return wireCode("Metadata", version, error);
}
