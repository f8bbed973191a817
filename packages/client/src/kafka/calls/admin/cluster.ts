import { kafka, pb, ProtocolError, uuidFromBytes, uuidToBytes, version } from "@ottla/protocol";
import type { KafkaAttempt } from "../../attempt.ts";
import { NO_TOPIC_ID } from "../../topic-ids.ts";
import { needsExtensionsError } from "../../../transport/unsupported.ts";
import { metadata } from "../metadata.ts";
import { idsOf, metadataOf, toController } from "./lookups.ts";

/** The partition of KRaft's log. */
const METADATA_LOG = { topicName: "__cluster_metadata", partitions: [{ partitionIndex: 0 }] };

export async function describeCluster(attempt: KafkaAttempt): Promise<pb.DescribeClusterAnswer> {
  const { clusterId, brokers } = await metadataOf(attempt);
  const [fenced, features, quorum] = await Promise.all([fencedBrokers(attempt), featuresOf(attempt), quorumIfTold(attempt)]);
  const voters = new Set(quorum?.members.filter(({ voter }) => voter).map(({ nodeId }) => nodeId));
  const isFenced = new Set(fenced.map(({ nodeId }) => nodeId));
  const nodes = [...brokers.filter(({ nodeId }) => !isFenced.has(nodeId)), ...fenced].map((broker) =>
    pb.ClusterNode.create({
      ...broker,
      broker: true,
      voter: voters.has(broker.nodeId),
      fenced: isFenced.has(broker.nodeId),
      brokerEpoch: -1,
    }),
  );
  return {
    clusterId,
    // With KRaft, the controller in the metadata is a random broker.
    controllerId: quorum?.leaderId ?? -1,
    controllerTerm: quorum?.term ?? -1,
    nodes: nodes.sort((one, other) => one.nodeId - other.nodeId),
    features,
    metadataIndex: -1,
  };
}

async function fencedBrokers(attempt: KafkaAttempt): Promise<pb.BrokerEndpoint[]> {
  if (!attempt.cluster.supports(kafka.apis.describeCluster, 2)) return [];
  const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: true };
  const { errorCode, errorMessage: message, brokers } = await attempt.request(kafka.apis.describeCluster, request);
  attempt.check(errorCode, "Cannot describe the cluster", { message });
  return brokers
    .filter(({ isFenced }) => isFenced)
    .map(({ brokerId, host, port, rack }) => ({ nodeId: brokerId, host, port, rack: rack ?? "" }));
}

async function featuresOf(attempt: KafkaAttempt): Promise<pb.Feature[]> {
  const request = { clientSoftwareName: "ottla", clientSoftwareVersion: version };
  const { errorCode, supportedFeatures, finalizedFeatures } = await attempt.request(kafka.apis.apiVersions, request);
  attempt.check(errorCode, "Cannot describe the features of the cluster");
  return supportedFeatures.map(({ name, minVersion, maxVersion }) => ({
    name,
    level: finalizedFeatures.find((feature) => feature.name === name)?.maxVersionLevel ?? 0,
    supportedMin: minVersion,
    supportedMax: maxVersion,
  }));
}

/** Null for a cluster with ZooKeeper, for a client without the permission, and while the controllers have no leader. */
async function quorumIfTold(attempt: KafkaAttempt): Promise<pb.DescribeQuorumAnswer | null> {
  if (!attempt.cluster.supports(kafka.apis.describeQuorum)) return null;
  try {
    return await describeQuorum(attempt);
  } catch (error) {
    if (error instanceof ProtocolError && !attempt.limits.signal?.aborted) return null;
    throw error;
  }
}

export async function describeQuorum(attempt: KafkaAttempt): Promise<pb.DescribeQuorumAnswer> {
  const response = await attempt.request(kafka.apis.describeQuorum, { topics: [METADATA_LOG] }, { lane: "admin" });
  attempt.check(response.errorCode, "Cannot describe the quorum", { message: response.errorMessage });
  const log = response.topics[0]?.partitions[0];
  if (log === undefined) throw new ProtocolError("UNKNOWN_SERVER_ERROR", "Cannot describe the quorum: the broker's response is empty");
  attempt.check(log.errorCode, "Cannot describe the quorum", { message: log.errorMessage });
  // The times are by the leader's clock, and its own entry has the present time.
  const nowMs = log.currentVoters.find(({ replicaId }) => replicaId === log.leaderId)?.lastFetchTimestamp ?? -1;
  const members = [...log.currentVoters, ...log.observers].map((replica, at) => {
    const { replicaId, replicaDirectoryId, logEndOffset, lastFetchTimestamp } = replica;
    const [listener] = response.nodes.find(({ nodeId }) => nodeId === replicaId)?.listeners ?? [];
    return {
      nodeId: replicaId,
      directoryId: replicaDirectoryId === NO_TOPIC_ID ? new Uint8Array() : uuidToBytes(replicaDirectoryId),
      voter: at < log.currentVoters.length,
      host: listener?.host ?? "",
      port: listener?.port ?? -1,
      matchIndex: Math.max(-1, logEndOffset - 1),
      silentMs: nowMs < 0 || lastFetchTimestamp < 0 ? -1 : Math.max(0, nowMs - lastFetchTimestamp),
    };
  });
  return {
    leaderId: log.leaderId,
    term: log.leaderEpoch,
    commitIndex: Math.max(-1, log.highWatermark - 1),
    firstIndex: -1,
    members,
    laggingIds: [],
    limits: [],
    nearLimits: [],
  };
}

export async function changeVoters(attempt: KafkaAttempt, { change, nodeId }: pb.ChangeVotersCall): Promise<pb.ChangeVotersAnswer> {
  // Kafka needs the listeners of a new voter, which no request tells.
  if (change !== pb.ChangeVotersCall_Change.REMOVE)
    throw needsExtensionsError(change === pb.ChangeVotersCall_Change.ADD ? "addVoter" : "replaceVoter");
  const what = `Cannot remove voter ${nodeId}`;
  const removed = (await describeQuorum(attempt)).members.find((member) => member.voter && member.nodeId === nodeId);
  if (removed === undefined) throw new ProtocolError("VOTER_NOT_FOUND", `${what}: it is not a voter`);
  if (removed.directoryId.length === 0)
    throw new ProtocolError("UNSUPPORTED_VERSION", `${what}: the cluster has a static quorum (controller.quorum.voters)`);
  const request = { clusterId: null, voterId: nodeId, voterDirectoryId: uuidFromBytes(removed.directoryId) };
  const { errorCode, errorMessage: message } = await attempt.request(kafka.apis.removeRaftVoter, request, { lane: "admin" });
  attempt.check(errorCode, what, { message });
  return { members: (await describeQuorum(attempt)).members };
}

export async function updateFeatures(attempt: KafkaAttempt, call: pb.UpdateFeaturesCall): Promise<pb.UpdateFeaturesAnswer> {
  const { name, level, validateOnly } = call;
  const route = { ...(await toController(attempt)), minVersion: validateOnly ? 1 : 0 };
  const request = { timeoutMs: attempt.brokerTimeoutMs, featureUpdates: [{ feature: name, maxVersionLevel: level }], validateOnly };
  const response = await attempt.request(kafka.apis.updateFeatures, request, route);
  for (const { errorCode, errorMessage: message } of [response, ...response.results])
    attempt.check(errorCode, `Cannot set feature "${name}" to level ${level}`, { message });
  const feature = (await featuresOf(attempt)).find((one) => one.name === name);
  return { feature: { supportedMin: -1, supportedMax: -1, ...feature, name, level } };
}

/** Kafka removes any broker that it is asked to, so the client checks that this loses nothing. */
export async function removeBroker(attempt: KafkaAttempt, { nodeId }: pb.RemoveBrokerCall): Promise<pb.RemoveBrokerAnswer> {
  const what = `Cannot remove broker ${nodeId}`;
  const { brokers, topics } = await metadata(attempt, pb.MetadataCall.create({ allTopics: true }));
  const isAmong = (listed: readonly pb.BrokerEndpoint[]): boolean => listed.some((broker) => broker.nodeId === nodeId);
  if (isAmong(brokers) && !isAmong(await fencedBrokers(attempt)))
    throw new ProtocolError("INVALID_REQUEST", `${what}: it is running; stop it first`);
  const held = topics.find(({ partitions }) => partitions.some(({ replicas }) => replicas.includes(nodeId)));
  if (held !== undefined)
    throw new ProtocolError("INVALID_REQUEST", `${what}: it holds replicas of topic "${held.name}"; move them with reassignPartitions`);
  const { errorCode, errorMessage: message } = await attempt.request(kafka.apis.unregisterBroker, { brokerId: nodeId }, { lane: "admin" });
  attempt.check(errorCode, what, { message });
  return {};
}

/** Describes the log directories of the attempt's broker, which may have several. Kafka tells only the sizes of their partitions. */
export async function describeLogDirs(attempt: KafkaAttempt): Promise<pb.DescribeLogDirsAnswer[]> {
  const { errorCode, results } = await attempt.request(kafka.apis.describeLogDirs, { topics: null }, { lane: "admin" });
  attempt.check(errorCode, `Cannot describe the log directories of ${attempt.broker.link.label}`);
  const ids = await idsOf(
    attempt,
    results.flatMap(({ topics }) => topics.map(({ name }) => name)),
  );
  const offsets = { logStartOffset: -1, highWatermark: -1, logEndOffset: -1 };
  return results.map(({ logDir, totalBytes, usableBytes, topics }) => ({
    directory: logDir,
    totalBytes,
    freeBytes: usableBytes,
    certificateEndsMs: undefined,
    lastScrubMs: undefined,
    diskWaitMs: undefined,
    failedLogs: undefined,
    shareGroupHolds: [],
    nearLimits: [],
    partitions: topics.flatMap(({ name, partitions }) => {
      const topicId = ids.get(name);
      if (topicId === undefined) return [];
      return partitions.map((one) =>
        pb.LogDirPartition.create({ topicId, partition: one.partitionIndex, sizeBytes: one.partitionSize, ...offsets }),
      );
    }),
  }));
}
