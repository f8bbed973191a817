import { errorName, errors, kafka, pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../../connection/cluster.ts";
import { ConnectionError } from "../../../errors.ts";
import { errorText } from "../../../kafka/attempt.ts";
import { byTopic, UNKNOWN_TOPIC } from "../../../kafka/by-topic.ts";
import type { VersionLimits } from "../../../kafka/kafka-stream.ts";
import type { OffsetsToCommit } from "../coordinator.ts";
import type { CoordinatorCalls } from "./coordinator-calls.ts";

interface TxnOffsetCommitOptions {
  readonly calls: CoordinatorCalls;
  readonly producer: pb.TransactionalProducer;
  readonly versions: VersionLimits;
  readonly onUnanswered?: (() => void) | undefined;
}

/**
 * Sends offsets to the coordinator of their group, as part of a transaction. It rejects those of a member that the group has removed, or
 * whose generation is over (KIP-447).
 * @param consumerCluster knows the names of the topics
 */
export function txnOffsetCommit(
  { calls, producer, versions, onUnanswered }: TxnOffsetCommitOptions,
  consumerCluster: Cluster,
  { group, member, offsets }: OffsetsToCommit,
  limits: CallLimits,
): Promise<pb.CommitOffsetsAnswer> {
  const { topics, unknown } = byTopic(consumerCluster.topicIds, offsets);
  const request = {
    ...producer,
    groupId: group,
    generationId: member?.generation ?? -1,
    memberId: member?.memberId ?? "",
    groupInstanceId: member?.instanceId ?? null,
    topics: Array.from(topics.values(), ({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partition, offset, leaderEpoch, metadata }) => ({
        partitionIndex: partition,
        committedOffset: offset,
        committedLeaderEpoch: leaderEpoch,
        committedMetadata: metadata,
      })),
    })),
  };
  return calls.call("TxnOffsetCommit", limits, async (attempt) => {
    const send = () =>
      attempt.request(kafka.apis.txnOffsetCommit, request, { to: { group }, lane: "transaction", ...versions }).catch((error: unknown) => {
        if (error instanceof ConnectionError && !error.sent) throw error;
        calls.unansweredOffsets.set(group, { atMs: attempt.cluster.host.clock.monotonicMs(), mayBeWaiting: true });
        onUnanswered?.();
        throw error;
      });
    // An earlier TxnOffsetCommit that got no response may still be waiting for replicas on the broker. If it times out there, Kafka 3 drops
    // all pending offsets of the producer, including those of our retry, and still reports the retry as successful. The transaction would
    // then commit without its offsets. Once a retry has succeeded, all requests that reached the broker before it have ended, so we send
    // the offsets once more. The caller deals with requests that reach the broker later still.
    let response = await send();
    const isStored = response.topics.some(({ partitions }) => partitions.some(({ errorCode }) => errorCode === 0));
    const unanswered = calls.unansweredOffsets.get(group);
    if (isStored && unanswered?.mayBeWaiting === true) {
      unanswered.mayBeWaiting = false;
      response = await send();
    }
    const outcomes = unknown.map(({ topicId, partition }) => pb.OffsetOutcome.create({ topicId, partition, ...UNKNOWN_TOPIC }));
    for (const { name, partitions } of response.topics) {
      const topicId = topics.get(name)?.topicId;
      if (topicId === undefined) continue;
      for (const { partitionIndex: partition, errorCode } of partitions) {
        // Kafka repeats an error of the coordinator for each partition.
        if (isWorthRetrying(errorCode)) attempt.check(errorCode, `Cannot commit offsets of group "${group}"`, { from: { group } });
        outcomes.push(pb.OffsetOutcome.create({ topicId, partition, errorCode, errorMessage: errorText(errorCode) }));
      }
    }
    return { offsets: outcomes };
  });
}

/** The consumer has read from the partition, so one that is unknown has been deleted. */
function isWorthRetrying(errorCode: number): boolean {
  const error = errorName(errorCode);
  return errors[error].retriable && error !== "UNKNOWN_TOPIC_OR_PARTITION";
}
