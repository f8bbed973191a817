import { errorName, kafka, pb } from "@ottla/protocol";
import type { RequestOptions } from "../../transport/pending-requests.ts";
import type { FetchRequest } from "../../transport/transport.ts";
import { errorText } from "../attempt.ts";
import { byTopic, UNKNOWN_TOPIC } from "../by-topic.ts";
import type { KafkaCluster } from "../kafka-cluster.ts";
import type { KafkaTransport } from "../kafka-transport.ts";
import { leaderHint } from "./leader-hint.ts";

/** The first version with transactions, and the last one that names topics. */
const MIN_VERSION = 4;
const BY_NAME_VERSION = 12;
/** The bytes of a batch before the part that its length field counts: base offset and length. */
const BATCH_PREFIX_BYTES = 12;
const NO_RECORDS = new Uint8Array(0);

/** Sends a fetch without a session. Kafka's response has no leader epoch: the broker rejects a request with another one instead. */
export async function fetchFromKafka(
  broker: KafkaTransport,
  cluster: KafkaCluster,
  request: FetchRequest,
  options: RequestOptions,
): Promise<pb.FetchResponse> {
  const { topics, unknown } = byTopic(cluster.topicIds, request.partitions);
  const partitions = unknown.map(({ topicId, partition }) => pb.FetchedPartition.create({ topicId, partition, ...UNKNOWN_TOPIC }));
  if (topics.size === 0) return pb.FetchResponse.create({ partitions });
  const groups = [...topics.values()];
  const body = {
    maxWaitMs: request.maxWaitMs,
    minBytes: request.minBytes,
    maxBytes: request.maxBytes,
    isolationLevel: request.isolation,
    // Without a rack the leader names no other replica.
    rackId: request.partitions.some(({ fromLeader }) => fromLeader) ? "" : request.rack,
    topics: groups.map(({ name, id, partitions: wanted }) => ({
      topic: name,
      topicId: id,
      partitions: wanted.map(({ partition, leaderEpoch, fetchOffset, lastEpoch, maxBytes }) => ({
        partition,
        currentLeaderEpoch: leaderEpoch,
        fetchOffset,
        lastFetchedEpoch: lastEpoch ?? -1,
        partitionMaxBytes: maxBytes,
      })),
    })),
  };
  const maxVersion = groups.some(({ isMadeUp }) => isMadeUp) ? BY_NAME_VERSION : undefined;
  const response = await broker.request("parked", kafka.apis.fetch, body, { ...options, minVersion: MIN_VERSION, maxVersion });
  const byId = new Map(groups.map((group) => [group.id, group]));
  for (const { topic, topicId, partitions: answers } of response.responses) {
    const group = topics.get(topic) ?? byId.get(topicId);
    if (group === undefined) continue;
    const epochs = new Map(group.partitions.map(({ partition, leaderEpoch }) => [partition, leaderEpoch]));
    for (const answer of answers)
      partitions.push({
        topicId: group.topicId,
        partition: answer.partitionIndex,
        errorCode: answer.errorCode,
        errorMessage:
          errorName(answer.errorCode) === "TOPIC_AUTHORIZATION_FAILED"
            ? "this user lacks the permission Read on the topic"
            : errorText(answer.errorCode),
        errorDetails: undefined,
        highWatermark: answer.highWatermark,
        lastStableOffset: answer.lastStableOffset,
        logStartOffset: answer.logStartOffset,
        tombstonesRemovedTo: answer.tombstonesRemovedTo,
        compactedTo: answer.compactedTo,
        leaderEpoch: epochs.get(answer.partitionIndex) ?? -1,
        leader: leaderHint(answer.currentLeader),
        records: wholeBatches(answer.records ?? NO_RECORDS, cluster.producerIds),
        aborted: [...(answer.abortedTransactions ?? [])],
        divergesAt: answer.divergingEpoch.endOffset < 0 ? undefined : answer.divergingEpoch.endOffset,
        preferredReplica: answer.preferredReadReplica < 0 ? undefined : answer.preferredReadReplica,
      });
  }
  return { correlationId: 0, errorCode: response.errorCode, errorMessage: errorText(response.errorCode), partitions };
}

/** Kafka cuts its response at a number of bytes, usually within a batch. The whole ones get their aliases of producer ids. */
function wholeBatches(records: Uint8Array, producerIds: kafka.ProducerIdAliases): Uint8Array {
  const view = new DataView(records.buffer, records.byteOffset, records.byteLength);
  let end = 0;
  while (end + BATCH_PREFIX_BYTES <= records.length) {
    const length = view.getInt32(end + 8);
    // The reader of the batches reports this as corruption.
    if (length < 0) return records;
    if (end + BATCH_PREFIX_BYTES + length > records.length) break;
    producerIds.aliasFetchedBatch(records, view, end, end + BATCH_PREFIX_BYTES + length);
    end += BATCH_PREFIX_BYTES + length;
  }
  return records.subarray(0, end);
}
