import { errorName, errors, type pb, uuidFromBytes, uuidToText } from "@ottla/protocol";
import { ANY_BROKER_ATTEMPT_MS, type CallLimits, type Cluster } from "../../connection/cluster.ts";
import type { Failure } from "../../errors.ts";
import { listReassignments as listKafkaReassignments } from "../../kafka/calls/admin/replicas.ts";
import type { TopicPartition } from "../../records.ts";
import { detailsOf } from "../../response-error.ts";
import { requireSuccess, throwFailures } from "../results.ts";
import { resolvedTopic, topicNames, withTopics } from "../topics/resolve.ts";
import type { DrainProgress, ElectedPartition, Move, Reassignment } from "./api.ts";
import { type MovingPartition, withHindrances } from "./hindrances.ts";

/** Starts reassignments of partitions ("moves").
 * @param rate here and below, the bytes per second that a leader may send to each new replica; 0 for no limit */
export function reassign(cluster: Cluster, moves: readonly Move[], rate: number, limits: CallLimits): Promise<void> {
  return withTopics(cluster, "reassign", moves, limits, async (topics) => {
    const partitions = moves.map(({ topic, partition, replicas, isRepair = false }) => ({
      topicId: resolvedTopic(topics, topic).idBytes,
      partition,
      replicas: [...replicas],
      cancel: false,
      isRepair,
    }));
    await sendReassignments(cluster, "reassign", moves, { partitions, rate }, limits);
  });
}

/** @param chosen the partitions whose reassignments ("moves") are cancelled; undefined for all
 * @returns the partitions whose moves were cancelled */
export async function cancelReassignments(
  cluster: Cluster,
  chosen: readonly TopicPartition[] | undefined,
  limits: CallLimits,
): Promise<TopicPartition[]> {
  const wanted = chosen ?? (await listMoves(cluster, limits)).map(({ topic, partition }) => ({ topic, partition }));
  if (wanted.length === 0) return [];
  const action = "cancel the reassignment of";
  return await withTopics(cluster, action, wanted, limits, async (topics) => {
    const partitions = wanted.map(({ topic, partition }) => ({
      topicId: resolvedTopic(topics, topic).idBytes,
      partition,
      replicas: [],
      cancel: true,
      isRepair: false,
    }));
    await sendReassignments(cluster, action, wanted, { partitions, rate: 0 }, limits);
    return wanted.map(({ topic, partition }) => ({ topic, partition }));
  });
}

/**
 * Lists the moves in progress, each with its hindrances: the reasons, such as a full disk, why a new replica cannot catch up at present.
 */
export async function listReassignments(cluster: Cluster, limits: CallLimits): Promise<Reassignment[]> {
  const moves = await listMoves(cluster, limits);
  if (!cluster.traits.hasExtensions) return moves.map(({ topicId: _, ...move }) => ({ ...move, hindered: [] }));
  return await withHindrances(cluster, moves, limits);
}

async function listMoves(cluster: Cluster, limits: CallLimits): Promise<MovingPartition[]> {
  const topics = (await cluster.detectTraits(limits)).metadataHasMoves
    ? await allTopics(cluster, limits)
    : await cluster.callKafka("listReassignments", listKafkaReassignments, limits);
  return topics.flatMap(({ name, topicId, partitions }) =>
    partitions
      .filter(({ adding, removing }) => adding.length + removing.length > 0)
      .map(({ partition, replicas, isr, offline, adding, removing }) => ({
        topic: name,
        topicId: uuidToText(uuidFromBytes(topicId)),
        partition,
        replicas,
        inSyncReplicas: isr,
        adding,
        removing,
        waitingFor: adding.filter((nodeId) => offline.includes(nodeId)),
      })),
  );
}

async function allTopics(cluster: Cluster, limits: CallLimits): Promise<pb.TopicMetadata[]> {
  const value = { names: [], topicIds: [], allTopics: true, allowAutoCreation: false };
  return (await cluster.call("metadata", { case: "metadata", value }, { ...limits, attemptMs: ANY_BROKER_ATTEMPT_MS })).topics;
}

/** @param chosen the partitions that get an election; if empty, all partitions whose preferred replica is not the leader */
export function electLeaders(
  cluster: Cluster,
  chosen: readonly TopicPartition[],
  election: Pick<pb.ElectLeadersCall, "unclean" | "leader">,
  limits: CallLimits,
): Promise<ElectedPartition[]> {
  const action = "elect a leader of";
  return withTopics(cluster, action, chosen, limits, async (topics) => {
    const partitions = chosen.map(({ topic, partition }) => ({ topicId: resolvedTopic(topics, topic).idBytes, partition }));
    const answer = await cluster.call("electLeaders", { case: "electLeaders", value: { partitions, ...election } }, limits);
    const label = await partitionLabeler(cluster, answer.partitions, limits);
    const isFailure = ({ errorCode }: pb.PartitionOutcome): boolean => errorCode !== 0 && errorName(errorCode) !== "ELECTION_NOT_NEEDED";
    // In an election for all partitions, failures are returned rather than thrown, because often some partitions wait for an offline
    // broker.
    if (chosen.length > 0) requireSuccess(action, answer.partitions.filter(isFailure), (outcome) => label(outcome).item);
    return answer.partitions.map((outcome) => ({
      topic: label(outcome).topic,
      partition: outcome.partition,
      changed: outcome.errorCode === 0,
      failure: isFailure(outcome) ? failureOf(outcome, label(outcome).item).message : null,
    }));
  });
}

/**
 * Starts to move all replicas off the broker, unless that has started already, and returns the progress. In it, `stuck` lists the replicas
 * that have no broker to go to, and `hindered` the moves whose new replica cannot catch up at present.
 * @param options.cancel ends the drain instead; replicas that have moved stay where they are
 */
export async function drain(
  cluster: Cluster,
  { nodeId, rate, cancel }: { nodeId: number; rate: number; cancel: boolean },
  limits: CallLimits,
): Promise<DrainProgress> {
  const value = { nodeId, rate, cancel };
  const { replicasLeft, stuck } = await cluster.call("drainBroker", { case: "drainBroker", value }, limits);
  const label = await partitionLabeler(cluster, stuck, limits);
  const movesOffBroker = (await listMoves(cluster, limits)).filter(({ removing }) => removing.includes(nodeId));
  const hindered = (await withHindrances(cluster, movesOffBroker, limits)).flatMap((move) =>
    move.hindered.map((each): Failure => ({
      item: `${move.topic}-${move.partition}`,
      error: "REPLICA_NOT_AVAILABLE",
      message: `broker ${each.nodeId} cannot replicate it at present: ${each.why}`,
    })),
  );
  return { replicasLeft, stuck: stuck.map((outcome) => failureOf(outcome, label(outcome).item)), hindered };
}

export function alterReplicationFactor(
  cluster: Cluster,
  name: string,
  wanted: { readonly factor: number; readonly rate: number; readonly validateOnly: boolean },
  limits: CallLimits,
): Promise<void> {
  const action = "change the replication factor of";
  return withTopics(cluster, action, [{ topic: name, partition: null }], limits, async (topics) => {
    const value = { topicId: resolvedTopic(topics, name).idBytes, ...wanted };
    const answer = await cluster.call("alterReplicationFactor", { case: "alterReplicationFactor", value }, limits);
    requireSuccess(action, answer.partitions, ({ partition }) => `${name}-${partition}`);
  });
}

async function sendReassignments(
  cluster: Cluster,
  action: string,
  requested: readonly TopicPartition[],
  value: pb.ReassignPartitionsCall,
  limits: CallLimits,
): Promise<void> {
  const answer = await cluster.call("reassignPartitions", { case: "reassignPartitions", value }, limits);
  const names = new Map(value.partitions.map(({ topicId }, at) => [uuidFromBytes(topicId), requested[at]?.topic]));
  throwFailures(
    action,
    answer.partitions
      .filter(({ errorCode }) => errorCode !== 0)
      .map((outcome) => failureOf(outcome, `${names.get(uuidFromBytes(outcome.topicId)) ?? "?"}-${outcome.partition}`)),
  );
}

function failureOf(outcome: pb.PartitionOutcome, item: string): Failure {
  const { errorCode, errorMessage } = outcome;
  const error = errorName(errorCode);
  return { item, error, message: errorMessage === "" ? errors[error].meaning : errorMessage, ...detailsOf(outcome) };
}

/** Returns a function that gives the topic name of an outcome, and as `item` a label such as "orders-3". Brokers only send the topic id. */
async function partitionLabeler(
  cluster: Cluster,
  outcomes: readonly pb.PartitionOutcome[],
  limits: CallLimits,
): Promise<(outcome: pb.PartitionOutcome) => { topic: string; item: string }> {
  const ids = outcomes.map(({ topicId }) => uuidFromBytes(topicId));
  const names = await topicNames(cluster, ids, limits);
  return ({ topicId, partition }) => {
    const id = uuidFromBytes(topicId);
    const topic = names.get(id) ?? uuidToText(id);
    return { topic, item: `${topic}-${partition}` };
  };
}
