/**
 * kafkajs runs its partitioner again for each retry, so the retry of a record without a key goes to another partition. Sequence numbers
 * cannot show that, and a transaction would commit the record twice. This check rejects such a retry, so that the program can abort.
 */
import { type BatchHeader, needsLevel16Forms, pb, ProtocolError, tryReadBatchHeader, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { RequestContext } from "../../../operations/context.ts";
import type { ProducedPartition, ProduceRequest } from "../../../operations/records/produce.ts";
import { mayBeFromKafkajs } from "../../../operations/records/reused-sequence.ts";
import type { KafkaComponents } from "../api.ts";
import { transactionContext } from "../apis/transactions/transaction-error.ts";
import { leaderOf, partitionIdOf } from "./leader-requests.ts";

/** If so much time has passed since the previous request, the client may have stopped waiting for the response to it. */
const CLIENT_TIMEOUT_MIN_MS = 3000;

type Results = ProducedPartition[] | Promise<ProducedPartition[]>;
type Batch = ProduceRequest["partitions"][number];

/** A transaction that has batches of which this connection cannot tell whether the client got the response. */
interface UncertainTransaction {
  readonly number: number | undefined;
  /** By topic id and partition: the checksum of the first record of the producer's last batch. A retry would contain that record. */
  readonly checksums: Map<Uuid, ReadonlyMap<number, number>>;
}

/** The header of a request's first batch, if the request may belong to a transaction of kafkajs; otherwise null. */
export function kafkajsTransactionOf({ partitions: [first] }: ProduceRequest): BatchHeader | null {
  const header = first === undefined ? null : tryReadBatchHeader(first.records);
  return header !== null && header.isTransactional && mayBeFromKafkajs(header) ? header : null;
}

/**
 * Checks the transactional requests of one connection. A request can only be a retry if it is the connection's first, or follows a failure
 * or a pause. From then until the transaction ends, each request is compared with what the transaction had in other partitions. All other
 * requests pass without a delay.
 */
export class MovedRetryCheck {
  readonly #broker: KafkaComponents;
  /** "unknown" until the controllers were asked; null if the client has got the response to every batch of its transaction. */
  #uncertain: UncertainTransaction | "unknown" | null = "unknown";
  /** Resolves when the previous request has its result; null if it already has. */
  #previous: Promise<void> | null = null;
  #previousArrivedMs = -Infinity;

  constructor(broker: KafkaComponents) {
    this.#broker = broker;
  }

  /** Calls `append`, unless the request repeats a record that its transaction has in another partition. */
  produce(context: RequestContext, request: ProduceRequest, header: BatchHeader, append: () => Results): Results {
    const nowMs = this.#broker.components.clock.monotonicMs();
    const previous = this.#previous;
    // kafkajs sends one request at a time, so one that arrives before the previous response also follows a timeout.
    const mayFollowTimeout = previous !== null || nowMs - this.#previousArrivedMs > CLIENT_TIMEOUT_MIN_MS;
    this.#previousArrivedMs = nowMs;
    let wasRefused = false;
    const checkThenAppend = async (): Promise<ProducedPartition[]> => {
      await previous;
      if (mayFollowTimeout) this.#uncertain = "unknown";
      const error = await this.#refusalOf(context, request, header);
      wasRefused = error !== null;
      return error === null ? append() : request.partitions.map(() => ({ error, outcome: "not-appended", leader: undefined }));
    };
    const results = this.#uncertain === null && !mayFollowTimeout ? append() : checkThenAppend();
    const done = areAllAcknowledged(results).then((isAcknowledged) => {
      if (!isAcknowledged && !wasRefused) this.#uncertain = "unknown";
      if (this.#previous === done) this.#previous = null;
    });
    this.#previous = done;
    return results;
  }

  /** Null if the request may be appended. */
  async #refusalOf(context: RequestContext, request: ProduceRequest, header: BatchHeader): Promise<ProtocolError | null> {
    const { components, clientWarnings } = this.#broker;
    // A leader that runs the last release cannot be asked.
    if (needsLevel16Forms(components.image.metadataVersion)) return null;
    try {
      const moved = await this.#findMovedBatch(context, request, header);
      if (moved === undefined) return null;
      const text = `Transactional id "${request.producer.transactionalId}" has sent a record to partition ${moved.partition} of topic ${moved.topic} that its transaction already has in another partition. kafkajs does that when it retries after a lost response. The request was rejected, so that the record is not committed twice: abort the transaction and repeat it`;
      // The responses that kafkajs understands have no field for a message.
      clientWarnings.warn("moved retry", { peer: context.peer, clientId: context.clientId }, text);
      return new ProtocolError("OUT_OF_ORDER_SEQUENCE_NUMBER", text, { notAppended: true });
    } catch (cause) {
      if (!(cause instanceof ProtocolError)) throw cause;
      // The append finds the same fault, such as a missing right or a corrupt batch, and reports it as clients expect.
      if (!cause.retriable || cause.error === "CORRUPT_MESSAGE") return null;
      return new ProtocolError("NOT_ENOUGH_REPLICAS", `Cannot check whether the request is a retry: ${cause.message}`, {
        cause,
        notAppended: true,
      });
    }
  }

  /** The first batch of the request that has such a record.
   * @throws ProtocolError */
  async #findMovedBatch(context: RequestContext, request: ProduceRequest, header: BatchHeader): Promise<Batch | undefined> {
    const open = await openTransactionOf(this.#broker, context, request.producer.transactionalId, header);
    if (open !== undefined && this.#uncertain === "unknown") this.#uncertain = { number: open.number, checksums: new Map() };
    const uncertain = this.#uncertain;
    if (open === undefined || uncertain === null || uncertain === "unknown" || uncertain.number !== open.number) {
      // Without an open transaction the append fails, which makes the state unknown again.
      this.#uncertain = null;
      return undefined;
    }
    for (const [topicId, batches] of Map.groupBy(request.partitions, (batch) => batch.topicId)) {
      // In a partition for which the request has a batch, the leader recognizes a retry by its sequence number.
      const inRequest = new Set(batches.map(({ partition }) => partition));
      const inTransaction = open.partitions.find((topic) => uuidFromBytes(topic.topicId) === topicId);
      if (inTransaction === undefined) continue;
      const others = { ...inTransaction, partitions: inTransaction.partitions.filter((partition) => !inRequest.has(partition)) };
      const checksums = uncertain.checksums.get(topicId) ?? (await askForChecksums(this.#broker, context, header.producerId, others));
      uncertain.checksums.set(topicId, checksums);
      const elsewhere = new Set(others.partitions.flatMap((partition) => checksums.get(partition) ?? []));
      if (elsewhere.size === 0) continue;
      for (const batch of batches)
        if (await this.#broker.components.batchPreparation.run((checker) => checker.hasRecordAmong(batch.records, elsewhere))) return batch;
    }
    return undefined;
  }
}

async function areAllAcknowledged(results: Results): Promise<boolean> {
  try {
    const errors = await Promise.all((await results).map(async (result) => ("error" in result ? result.error : result.acknowledged)));
    return errors.every((error) => error === null);
  } catch {
    // The handler of the request reports the failure.
    return false;
  }
}

async function openTransactionOf(
  { operations, components }: KafkaComponents,
  context: RequestContext,
  transactionalId: string,
  { producerId, producerEpoch }: BatchHeader,
): Promise<pb.TransactionDescription | undefined> {
  const call = { transactionalIds: [transactionalId], onlyUnfinished: false };
  const { transactions } = await operations.call("describeTransactions", transactionContext(components, context), call);
  return transactions.find(
    (each) => each.producerId === producerId && each.producerEpoch === producerEpoch && each.state === pb.TransactionState.ONGOING,
  );
}

/** Asks the leaders of these partitions for the checksum of the first record of the producer's last batch.
 * @throws ProtocolError LEADER_NOT_AVAILABLE */
async function askForChecksums(
  { components, leaderRequests }: KafkaComponents,
  { signal }: RequestContext,
  producerId: number,
  { topicId, partitions }: pb.TopicPartitions,
): Promise<Map<number, number>> {
  const places = partitions.map((partition) => ({ topicId, partition }));
  const lastBatches = await leaderRequests.callLeaders(places, {
    callFor: (led) => ({ case: "describeLastBatches", value: { producerId, partitions: led } }),
    resultsOf: (answer) => (answer.case === "describeLastBatches" ? answer.value.partitions : []),
    signal,
  });
  const checksums = new Map<number, number>();
  for (const place of places) {
    const last = lastBatches.get(place);
    if (last?.errorCode !== 0)
      throw new ProtocolError("LEADER_NOT_AVAILABLE", last?.errorMessage ?? `The leader of partition ${place.partition} has not answered`);
    // A client that knows the real leaders sends to all of them at once, and may send the same record to each.
    const isOtherPartOfSend = last.isFromClient && leaderOf(components, partitionIdOf(place)) !== components.nodeId;
    if (last.firstRecordChecksum !== undefined && !isOtherPartOfSend) checksums.set(place.partition, last.firstRecordChecksum);
  }
  return checksums;
}
