import { type BatchHeader, pb, ProtocolError, type Uuid, uuidFromBytes } from "@ottla/protocol";
import type { RequestContext } from "../../../operations/context.ts";
import type { ProducePartition, ProduceRequest } from "../../../operations/records/produce.ts";
import type { KafkaComponents } from "../api.ts";
import { transactionContext } from "../apis/transactions/transaction-error.ts";
import { leaderOf, partitionIdOf } from "./leader-requests.ts";

/** By partition: the checksum of the first record of the producer's last batch. A retry of that batch would contain this record. */
type Checksums = ReadonlyMap<number, number>;

/** A kafkajs transaction in which the client may have missed a response. It stands for the transaction that is open when
 * {@link findMovedBatch} is first called. */
export class InterruptedTransaction {
  readonly #broker: KafkaComponents;
  readonly #producer: Pick<BatchHeader, "producerId" | "producerEpoch">;
  /** By topic id. The leaders are asked only once, so that records which are stored after the interruption may be equal to each other. */
  readonly #checksums = new Map<Uuid, Checksums>();
  /** The transaction's number, which tells it from the producer's next one. */
  #number: number | undefined;
  #hasEnded = false;
  #startedMs = Infinity;

  constructor(broker: KafkaComponents, { producerId, producerEpoch }: BatchHeader) {
    this.#broker = broker;
    this.#producer = { producerId, producerEpoch };
  }

  /** Whether the last call of {@link findMovedBatch} has found another transaction open, or none. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** For how long it has been open, by the wall clocks of this broker and the controller; negative if that is unknown. */
  get ageMs(): number {
    return this.#broker.components.clock.wallMs() - this.#startedMs;
  }

  /** The first of a request's batches that repeats a record which the transaction has stored in another partition.
   * @throws ProtocolError if the controllers or a leader cannot be asked */
  async findMovedBatch(context: RequestContext, request: ProduceRequest): Promise<ProducePartition | undefined> {
    const open = await this.#describeOpen(context, request.producer.transactionalId);
    this.#number ??= open?.number;
    this.#hasEnded = open === undefined || open.number !== this.#number;
    if (open === undefined || this.#hasEnded) return undefined;
    this.#startedMs = open.startedMs;
    const byTopic = Map.groupBy(request.partitions, ({ topicId }) => topicId);
    for (const { topicId: idBytes, partitions } of open.partitions) {
      const topicId = uuidFromBytes(idBytes);
      const batches = byTopic.get(topicId);
      if (batches === undefined) continue;
      // In a partition for which the request has a batch, the leader recognizes a retry by its sequence number.
      const inRequest = new Set(batches.map(({ partition }) => partition));
      const others = partitions.filter((partition) => !inRequest.has(partition));
      const checksums = this.#checksums.get(topicId) ?? (await this.#askLeaders(context, idBytes, others));
      this.#checksums.set(topicId, checksums);
      const elsewhere = new Set(others.flatMap((partition) => checksums.get(partition) ?? []));
      if (elsewhere.size === 0) continue;
      for (const batch of batches) if (await this.#hasRecordAmong(batch, elsewhere)) return batch;
    }
    return undefined;
  }

  /** False also for a batch that cannot be read. If it is corrupt, the append reports that as clients expect. */
  async #hasRecordAmong({ records }: ProducePartition, checksums: ReadonlySet<number>): Promise<boolean> {
    try {
      return await this.#broker.components.batchPreparation.run((checker) => checker.hasRecordAmong(records, checksums));
    } catch (error) {
      if (error instanceof ProtocolError) return false;
      throw error;
    }
  }

  async #describeOpen(context: RequestContext, transactionalId: string): Promise<pb.TransactionDescription | undefined> {
    const { operations, components } = this.#broker;
    const { producerId, producerEpoch } = this.#producer;
    const call = { transactionalIds: [transactionalId], onlyUnfinished: false };
    const { transactions } = await operations.call("describeTransactions", transactionContext(components, context), call);
    return transactions.find(
      (each) => each.producerId === producerId && each.producerEpoch === producerEpoch && each.state === pb.TransactionState.ONGOING,
    );
  }

  /** @throws ProtocolError LEADER_NOT_AVAILABLE */
  async #askLeaders({ signal }: RequestContext, topicId: Uint8Array, partitions: readonly number[]): Promise<Checksums> {
    const { components, leaderRequests } = this.#broker;
    const { producerId } = this.#producer;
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
        throw new ProtocolError(
          "LEADER_NOT_AVAILABLE",
          last?.errorMessage ?? `The leader of partition ${place.partition} has not answered`,
        );
      // A client that knows the real leaders opens a connection to each, and may send them equal records on purpose.
      const isIgnored = last.isDirect && leaderOf(components, partitionIdOf(place)) !== components.nodeId;
      if (last.firstRecordChecksum !== undefined && !isIgnored) checksums.set(place.partition, last.firstRecordChecksum);
    }
    return checksums;
  }
}
