/**
 * How brokers recognize kafkajs. It does not name itself, and sends ApiVersions on only one of its connections, so each request has to
 * show what it is. Some other clients send the same requests. They may get another route for that, but never another result (ADR 0036).
 */
import { type BatchHeader, type kafka, tryReadBatchHeader } from "@ottla/protocol";
import type { KafkaRequest } from "../kafka/api.ts";

export const PRODUCE_VERSION = 7;
const API_VERSIONS_VERSION = 2;

/** The requests that kafkajs sends to its entry broker, or with which it finds that broker. */
export interface Requests {
  readonly metadata: kafka.MetadataRequest;
  readonly findCoordinator: unknown;
  readonly produce: kafka.ProduceRequest;
  readonly fetch: kafka.FetchRequest;
  readonly listOffsets: unknown;
  readonly deleteRecords: unknown;
}

/**
 * What each request of kafkajs looks like. A client for Kafka 2.0 sends the same Metadata request, and is told of an entry broker too. So
 * the comparisons with `<=` accept the versions that such a client goes on to send.
 */
const EVIDENCE: { readonly [Name in keyof Requests]: (version: number, body: Requests[Name]) => boolean } = {
  metadata: (version) => version === 6,
  findCoordinator: (version) => version === 2,
  produce: (version, { topicData }) =>
    version <= 6 || (version === PRODUCE_VERSION && isWrittenAsByKafkajs(topicData[0]?.partitionData[0]?.records ?? null)),
  // kafkajs uses neither fetch sessions nor leader epochs.
  fetch: (version, { sessionEpoch, topics }) =>
    version <= 8 ||
    (version === 11 &&
      sessionEpoch === -1 &&
      topics.every(({ partitions }) => partitions.every(({ currentLeaderEpoch }) => currentLeaderEpoch === -1))),
  listOffsets: (version) => version <= 3,
  deleteRecords: (version) => version <= 1,
};

export function looksLikeKafkajs<Name extends keyof Requests>(name: Name, request: KafkaRequest<Requests[Name]>): boolean {
  const { apiVersionsVersion } = request.pending.connection;
  return (apiVersionsVersion === null || apiVersionsVersion === API_VERSIONS_VERSION) && EVIDENCE[name](request.version, request.body);
}

function isWrittenAsByKafkajs(batch: Uint8Array | null): boolean {
  const header = batch === null ? null : tryReadBatchHeader(batch);
  return header !== null && hasHeaderOfKafkajs(header);
}

/**
 * kafkajs writes 0 where most clients write -1: as the leader epoch (Java's client and aiokafka), and as the epoch of a producer without an
 * id (kafka-python and Sarama). Older versions of Sarama write -1 as the largest timestamp.
 */
function hasHeaderOfKafkajs({ leaderEpoch, maxTimestamp, producerId, producerEpoch }: BatchHeader): boolean {
  return leaderEpoch === 0 && maxTimestamp !== -1 && (producerId >= 0 || producerEpoch === 0);
}

/**
 * Whether the batch's producer may give new records the sequence numbers of earlier ones, as only kafkajs does. Without transactions,
 * kafkajs stays in the epoch that it got from {@link firstIdempotentEpoch}.
 */
export function mayReuseSequences(header: BatchHeader): boolean {
  return hasHeaderOfKafkajs(header) && (header.isTransactional || header.producerEpoch === 0);
}

/**
 * The first epoch of a producer without transactions, which Kafka always makes 0.
 *
 * Sarama's Produce requests can be the same as those of kafkajs, byte for byte. The two differ in InitProducerId, where Sarama sends 0 as
 * the transaction timeout. Starting Sarama in epoch 1 puts that difference into each of its batches, so no leader has to remember it.
 */
export function firstIdempotentEpoch(softwareName: string, transactionTimeoutMs: number): number {
  const mayBeSarama = transactionTimeoutMs === 0 && (softwareName === "" || softwareName === "sarama");
  return mayBeSarama ? 1 : 0;
}
