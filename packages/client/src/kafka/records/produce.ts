import { kafka, pb } from "@ottla/protocol";
import type { RequestOptions } from "../../connection/pending-requests.ts";
import type { ProduceChannel, ProduceRequest } from "../../connection/transport.ts";
import { byTopic, type TopicGroup, UNKNOWN_TOPIC } from "../by-topic.ts";
import type { KafkaCluster } from "../kafka-cluster.ts";
import type { KafkaStream } from "../kafka-stream.ts";
import { leaderHint } from "./leader-hint.ts";

/** Version 3 brought record batches. From version 12 on, a request adds its partitions to the transaction (KIP-890). */
const VERSIONS = { minVersion: 3, maxVersion: 11 };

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

  async request(request: ProduceRequest, options: RequestOptions): Promise<pb.ProduceResponse> {
    const { topics, unknown } = byTopic(this.#cluster.topicIds, request.partitions);
    const response = await this.#stream.request(kafka.apis.produce, toKafka(request, topics.values()), { ...options, ...VERSIONS });
    const partitions = unknown.map(({ topicId, partition }) =>
      pb.ProducedPartition.create({ topicId, partition, ...UNKNOWN_TOPIC, notAppended: true }),
    );
    for (const { name, partitionResponses } of response.responses) {
      const topicId = topics.get(name)?.topicId;
      if (topicId === undefined) continue;
      for (const { index, errorCode, errorMessage, baseOffset, logAppendTimeMs, logStartOffset, currentLeader } of partitionResponses)
        partitions.push({
          topicId,
          partition: index,
          errorCode,
          errorMessage: errorMessage ?? "",
          errorDetails: undefined,
          notAppended: false,
          baseOffset,
          logAppendTimeMs,
          logStartOffset,
          leader: leaderHint(currentLeader),
        });
    }
    return { correlationId: 0, partitions };
  }

  post(request: ProduceRequest): Promise<void> {
    const { topics } = byTopic(this.#cluster.topicIds, request.partitions);
    return this.#stream.post(kafka.apis.produce, toKafka(request, topics.values()), VERSIONS);
  }
}

function toKafka({ acks, timeoutMs, transactionalId }: ProduceRequest, topics: Iterable<TopicGroup<pb.ProducePartition>>) {
  return {
    transactionalId: transactionalId === "" ? null : transactionalId,
    acks,
    timeoutMs,
    topicData: Array.from(topics, ({ name, id, partitions }) => ({
      name,
      topicId: id,
      partitionData: partitions.map(({ partition, records }) => ({ index: partition, records })),
    })),
  };
}
