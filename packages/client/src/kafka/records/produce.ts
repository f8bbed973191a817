import { type ErrorName, errorName, kafka, pb } from "@ottla/protocol";
import type { RequestOptions } from "../../transport/pending-requests.ts";
import type { ProduceChannel, ProduceRequest } from "../../transport/transport.ts";
import { byTopic, type TopicGroup, UNKNOWN_TOPIC } from "../by-topic.ts";
import type { KafkaCluster } from "../kafka-cluster.ts";
import type { KafkaStream } from "../kafka-stream.ts";
import { leaderHint } from "./leader-hint.ts";

/** Version 3 brought record batches. From version 12 on, a request adds its partitions to the transaction (KIP-890). */
const VERSIONS = { minVersion: 3, maxVersion: 11 };
const VERSIONS_THAT_ADD_PARTITIONS = { minVersion: 12, maxVersion: 12 };

/**
 * The errors that a broker finds before it appends. Any other may also come while it waits for the replicas, even NOT_LEADER_OR_FOLLOWER
 * and UNKNOWN_TOPIC_OR_PARTITION.
 */
const beforeAppend: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "CLUSTER_AUTHORIZATION_FAILED",
  "CONCURRENT_TRANSACTIONS",
  "CORRUPT_MESSAGE",
  "INVALID_PRODUCER_EPOCH",
  "INVALID_PRODUCER_ID_MAPPING",
  "INVALID_RECORD",
  "INVALID_REQUIRED_ACKS",
  "INVALID_TIMESTAMP",
  "INVALID_TOPIC_EXCEPTION",
  "INVALID_TXN_STATE",
  "MESSAGE_TOO_LARGE",
  "NOT_ENOUGH_REPLICAS",
  "OUT_OF_ORDER_SEQUENCE_NUMBER",
  "PRODUCER_FENCED",
  "RECORD_LIST_TOO_LARGE",
  "TOPIC_AUTHORIZATION_FAILED",
  "TRANSACTION_ABORTABLE",
  "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
  "UNKNOWN_PRODUCER_ID",
  "UNSUPPORTED_COMPRESSION_TYPE",
  "UNSUPPORTED_FOR_MESSAGE_FORMAT",
]);

export class KafkaProduceChannel implements ProduceChannel {
  readonly maxRequestBytes = Number.POSITIVE_INFINITY;
  readonly #stream: KafkaStream;
  readonly #cluster: KafkaCluster;

  constructor(stream: KafkaStream, cluster: KafkaCluster) {
    this.#stream = stream;
    this.#cluster = cluster;
  }

  get isOpen(): boolean {
    return this.#stream.isOpen;
  }

  connect(): Promise<void> {
    return this.#stream.connect();
  }

  probeIfIdle(): Promise<void> | null {
    return this.#stream.probeIfIdle();
  }

  async request(request: ProduceRequest, options: RequestOptions): Promise<pb.ProduceResponse> {
    const { topics, unknown } = byTopic(this.#cluster.topicIds, request.partitions);
    const { minVersion, maxVersion } = request.addsPartitions ? VERSIONS_THAT_ADD_PARTITIONS : VERSIONS;
    const response = await this.#stream.request(kafka.apis.produce, toKafka(request, topics.values(), this.#cluster.producerIds), {
      minVersion,
      maxVersion,
      ...options,
    });
    for (const { nodeId, host, port } of response.nodeEndpoints) this.#cluster.onBroker(nodeId, { host, port });
    const partitions = unknown.map(({ topicId, partition }) =>
      pb.ProducedPartition.create({ topicId, partition, ...UNKNOWN_TOPIC, notAppended: true }),
    );
    for (const { name, partitionResponses } of response.responses) {
      const topicId = topics.get(name)?.topicId;
      if (topicId === undefined) continue;
      for (const {
        index,
        errorCode,
        errorMessage,
        recordErrors,
        baseOffset,
        logAppendTimeMs,
        logStartOffset,
        currentLeader,
      } of partitionResponses)
        partitions.push({
          topicId,
          partition: index,
          errorCode,
          // The message of a batch says only that records were rejected; that of a record says why.
          errorMessage:
            recordErrors[0]?.batchIndexErrorMessage ??
            errorMessage ??
            (errorName(errorCode) === "TOPIC_AUTHORIZATION_FAILED" ? "this user lacks the permission Write on the topic" : ""),
          errorDetails: undefined,
          notAppended: errorCode !== 0 && beforeAppend.has(errorName(errorCode)),
          baseOffset,
          logAppendTimeMs,
          logStartOffset,
          leader: leaderHint(currentLeader),
        });
    }
    return { correlationId: 0, partitions, heldMs: response.heldMs };
  }

  post(request: ProduceRequest): Promise<void> {
    const { topics } = byTopic(this.#cluster.topicIds, request.partitions);
    return this.#stream.post(kafka.apis.produce, toKafka(request, topics.values(), this.#cluster.producerIds), VERSIONS);
  }
}

function toKafka(
  { acks, timeoutMs, transactionalId }: ProduceRequest,
  topics: Iterable<TopicGroup<pb.ProducePartition>>,
  producerIds: kafka.ProducerIdAliases,
) {
  return {
    transactionalId: transactionalId === "" ? null : transactionalId,
    acks,
    timeoutMs,
    topicData: [...topics].map(({ name, id, partitions }) => ({
      name,
      topicId: id,
      partitionData: partitions.map(({ partition, records }) => ({ index: partition, records: producerIds.withRealId(records) })),
    })),
  };
}
