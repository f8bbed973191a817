import { errors, kafka, pb, ProtocolError, type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import { errorText, type KafkaAttempt } from "../attempt.ts";
import type { KafkaCluster } from "../kafka-cluster.ts";
import { NO_TOPIC_ID } from "../topic-ids.ts";

/** The first version that can ask for a topic by its id. */
const BY_ID_VERSION = 12;

type Wanted = { readonly name: string | null; readonly topicId: typeof NO_TOPIC_ID }[] | null;

/**
 * Kafka does not tell whether its metadata is current, nor a topic's size limit, cleanup policy and `min.insync.replicas`. Those fields
 * keep the values that mean "unknown".
 */
export async function metadata(attempt: KafkaAttempt, call: pb.MetadataCall): Promise<pb.MetadataAnswer> {
  if (call.allTopics) return request(attempt, null, false);
  const byName = call.names.map((name) => ({ name, topicId: NO_TOPIC_ID }));
  const answer = await request(attempt, byName, call.allowAutoCreation);
  // Kafka ignores the names in a request that also has ids.
  if (call.topicIds.length > 0) answer.topics.push(...(await topicsById(attempt, call.topicIds)));
  return answer;
}

async function topicsById(attempt: KafkaAttempt, ids: readonly Uint8Array[]): Promise<pb.TopicMetadata[]> {
  const hasIds = attempt.cluster.supports(kafka.apis.metadata, BY_ID_VERSION);
  const { topics } = await request(attempt, hasIds ? ids.map((id) => ({ name: null, topicId: uuidFromBytes(id) })) : null, false);
  const found = new Map(topics.map((topic) => [uuidFromBytes(topic.topicId), topic]));
  const errorCode = errors.UNKNOWN_TOPIC_ID.code;
  return ids.map(
    (topicId) => found.get(uuidFromBytes(topicId)) ?? pb.TopicMetadata.create({ topicId, errorCode, errorMessage: errorText(errorCode) }),
  );
}

async function request(attempt: KafkaAttempt, topics: Wanted, allowAutoTopicCreation: boolean): Promise<pb.MetadataAnswer> {
  const { cluster, broker } = attempt;
  const response = await attempt.request(kafka.apis.metadata, { topics, allowAutoTopicCreation }, { minVersion: 4 });
  if (response.errorCode === errors.REBOOTSTRAP_REQUIRED.code) cluster.onRebootstrapRequired();
  // A broker that is starting names no brokers. The request is retried elsewhere.
  if (response.errorCode !== 0 || response.brokers.length === 0)
    throw new ProtocolError("LEADER_NOT_AVAILABLE", `${broker.link.label} has no metadata of its cluster at the moment`);
  broker.link.checkCluster(response.clusterId ?? "");
  for (const { nodeId, host, port } of response.brokers) cluster.onBroker(nodeId, { host, port });
  // Kafka responds in the order of a hash table.
  const names = topics?.map(({ name }) => name) ?? response.topics.map(({ name }) => name ?? "").toSorted();
  const places = new Map(names.map((name, at) => [name, at]));
  const ordered = response.topics.toSorted((one, other) => (places.get(one.name) ?? 0) - (places.get(other.name) ?? 0));
  return pb.MetadataAnswer.create({
    clusterId: response.clusterId ?? "",
    controllerId: response.controllerId,
    brokers: response.brokers.map(({ nodeId, host, port, rack }) => ({ nodeId, host, port, rack: rack ?? "" })),
    topics: ordered.map(({ name, topicId, errorCode, partitions }) =>
      pb.TopicMetadata.create({
        name: name ?? "",
        topicId: uuidToBytes(errorCode === 0 && name !== null ? idOf(cluster, name, topicId, partitions) : topicId),
        errorCode,
        errorMessage: errorCode === 0 || name === null ? errorText(errorCode) : `topic "${name}": ${errorText(errorCode)}`,
        partitions: partitions
          .toSorted((one, other) => one.partitionIndex - other.partitionIndex)
          .map(({ partitionIndex, leaderId, leaderEpoch, replicaNodes, isrNodes, offlineReplicas }) =>
            pb.PartitionMetadata.create({
              partition: partitionIndex,
              leader: leaderId,
              leaderEpoch,
              replicas: [...replicaNodes],
              isr: [...isrNodes],
              offline: [...offlineReplicas],
              minInSync: -1,
            }),
          ),
      }),
    ),
  });
}

function idOf(
  { topicIds, host }: KafkaCluster,
  name: string,
  reportedId: Uuid,
  partitions: readonly { readonly partitionIndex: number; readonly leaderEpoch: number }[],
): Uuid {
  const topic = topicIds.note(name, reportedId);
  if (!topic.isMadeUp) return topic.id;
  const epochs = new Map(partitions.map(({ partitionIndex, leaderEpoch }) => [partitionIndex, leaderEpoch]));
  return topicIds.noteEpochs(topic, epochs, host.clock.monotonicMs()).id;
}
