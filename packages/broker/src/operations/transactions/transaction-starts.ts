import { type BatchHeader, type pb, ProtocolError, tryReadBatchHeader, uuidToBytes } from "@ottla/protocol";
import type { Partition } from "../../partition/partition.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { AddPartitionsBatcher } from "./add-partitions-batcher.ts";

/** The position of the byte with the transactional bit in a batch. */
const ATTRIBUTES_AT = 22;
const TRANSACTIONAL = 0x10;

/** The transactional producer that sends a batch. */
export interface ProducerOfBatch {
  /** Empty if the request has no transactional id. */
  readonly transactionalId: string;
  /** Whether the partition becomes part of the transaction with its first batch. Otherwise it must have been added before. */
  readonly addsPartitions: boolean;
  /** Whether the batch is known to have new records, although its sequence number is that of a duplicate. */
  readonly reusesSequence?: boolean;
}

interface TransactionStart {
  /** The number of the producer's open transaction (they are numbered within each epoch); null if the controllers were not asked. */
  readonly transaction: number | null;
  /** Why the batch must not be appended; null if it may be. */
  readonly refusal: ProtocolError | null;
}

/**
 * Verifies the first batch of a transaction in a partition: before it is appended, the controllers are asked which transaction of the
 * producer is open. Otherwise a batch that arrives after its transaction has ended would begin a hanging transaction, which is never ended
 * (KIP-890). The batches of one producer for one partition keep their order.
 */
export class TransactionStarts {
  /** For each partition and producer, the last queued append, which the next batch waits for. */
  readonly #queues = new Map<string, Promise<unknown>>();
  readonly #addPartitions = new AddPartitionsBatcher();

  /** Queues a transactional batch behind its producer's earlier ones, verifies it if necessary, and then calls `append`.
   * @param append called with the result of the verification, which may be a refusal
   * @returns null when the batch need not wait; `append` is then not called, and the caller appends the batch itself */
  appendInOrder<T>(
    components: Components<"access" | "clock" | "controllerLink" | "image">,
    context: RequestContext,
    partition: Partition,
    batch: Uint8Array,
    producer: ProducerOfBatch,
    timeoutMs: number,
    append: (start: TransactionStart) => T | Promise<T>,
  ): Promise<T> | null {
    const header = transactionalHeader(batch);
    if (header === null) return null;
    const key = `${partition.topicId}-${partition.index} ${header.producerId}`;
    const previousAppend = this.#queues.get(key);
    // No verification is needed if the batch continues a transaction that is already open in this partition. But a new leader's log may
    // lack the end marker of a transaction that has ended.
    const needsNoVerification = (): boolean =>
      !partition.producers.beginsTransaction(header, producer.reusesSequence) && !partition.leader?.mayHaveEnded(header.producerId);
    if (previousAppend === undefined && needsNoVerification()) return null;
    const appended = (previousAppend ?? Promise.resolve()).then(async () => {
      // Check again: a batch ahead in the queue may have begun the transaction meanwhile.
      if (needsNoVerification()) return append({ transaction: null, refusal: null });
      const deadlineMs = components.clock.monotonicMs() + timeoutMs;
      return append(await findTransaction(this.#addPartitions, components, { ...context, deadlineMs }, partition, header, producer));
    });
    const queueTail = appended
      .catch(() => {})
      .then(() => {
        if (this.#queues.get(key) === queueTail) this.#queues.delete(key);
      });
    this.#queues.set(key, queueTail);
    return appended;
  }
}

export function isTransactional(batch: Uint8Array): boolean {
  return ((batch[ATTRIBUTES_AT] ?? 0) & TRANSACTIONAL) !== 0;
}

/** The header of a transactional batch; null if the batch is not transactional or its header cannot be read. */
function transactionalHeader(batch: Uint8Array): BatchHeader | null {
  return isTransactional(batch) ? tryReadBatchHeader(batch) : null;
}

/** Asks the controllers for the producer's open transaction, and adds the partition to it if `addsPartitions` is set. */
async function findTransaction(
  batcher: AddPartitionsBatcher,
  components: Components<"access" | "clock" | "controllerLink" | "image">,
  context: RequestContext,
  partition: Partition,
  header: BatchHeader,
  { transactionalId, addsPartitions, reusesSequence }: ProducerOfBatch,
): Promise<TransactionStart> {
  const { topicId, index, topicName, leader, producers } = partition;
  const { producerId, producerEpoch } = header;
  const refuse = (refusal: ProtocolError): TransactionStart => ({ transaction: null, refusal });
  if (transactionalId === "")
    return refuse(
      new ProtocolError("INVALID_TXN_STATE", "The batch is transactional, but the request names no transactional id", {
        notAppended: true,
      }),
    );
  const producer: pb.TransactionalProducer = { transactionalId, producerId, producerEpoch };
  const topicPartition = { topicId: uuidToBytes(topicId), partitions: [index] };
  try {
    // A new leader is still asking the controllers whether the transaction that is open in its log has ended. Wait for the answer.
    // If the transaction is still open, the batch continues it and needs no verification.
    if (leader?.mayHaveEnded(producerId)) {
      await leader.inheritedTransactions.whenAnswered(context.deadlineMs - components.clock.monotonicMs());
      if (!producers.beginsTransaction(header, reusesSequence)) return { transaction: null, refusal: null };
    }
    // Joining would begin a transaction, whose timeout would hide this error from the producer.
    leader?.requireNotInDoubt(producerId);
    const verifyOnly = !addsPartitions;
    const transaction = await batcher.join(components, context, producer, topicPartition, verifyOnly);
    return { transaction, refusal: null };
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    const text = `Cannot append to partition ${index} of topic ${topicName} in a transaction: ${error.message}`;
    // In a produce response, clients expect INVALID_PRODUCER_EPOCH when a newer instance has taken over. PRODUCER_FENCED is for calls about
    // transactions.
    if (error.error === "PRODUCER_FENCED") return refuse(new ProtocolError("INVALID_PRODUCER_EPOCH", text, { notAppended: true }));
    // INVALID_TXN_STATE means that the partition was not added to the transaction. TRANSACTION_ABORTABLE lets the producer abort and
    // continue.
    const name = error.error === "INVALID_TXN_STATE" ? "TRANSACTION_ABORTABLE" : error.error;
    // Any retriable error becomes NOT_ENOUGH_REPLICAS, because all Kafka producers react to that by resending the batch, in order.
    return refuse(new ProtocolError(error.retriable ? "NOT_ENOUGH_REPLICAS" : name, text, { cause: error, notAppended: true }));
  }
}
