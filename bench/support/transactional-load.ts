import { encodeBatchSync, errorName, kafka } from "@ottla/protocol";
import { KafkaWire } from "../../test/compat/rig/wire.ts";

const { endTxn, findCoordinator, initProducerId, metadata, produce } = kafka.apis;

/** Errors that pass, so the request is repeated: the topic is new, the coordinator moves, or the last transaction is still ending. */
const passing = new Set([
  "UNKNOWN_TOPIC_OR_PARTITION",
  "LEADER_NOT_AVAILABLE",
  "NOT_LEADER_OR_FOLLOWER",
  "NOT_COORDINATOR",
  "COORDINATOR_NOT_AVAILABLE",
  "COORDINATOR_LOAD_IN_PROGRESS",
  "CONCURRENT_TRANSACTIONS",
]);
/** The pause before a repeated request. Java's producer waits as long while its last transaction is still ending. */
const retryMs = 20;
const maxAttempts = 6000;

export interface TransactionalProducerOptions {
  readonly bootstrap: string;
  readonly topic: string;
  /** Null for a producer that is idempotent only. */
  readonly transactionalId: string | null;
}

/**
 * A minimal producer that speaks Kafka's protocol as clients since 4.0 do. It does little work of its own, so that a benchmark measures the
 * brokers.
 */
export class TransactionalProducer {
  readonly #options: TransactionalProducerOptions;
  readonly #wires = new Map<number, KafkaWire>();
  readonly #sequences = new Map<number, number>();
  #leaders: readonly number[] = [];
  #coordinator = -1;
  #identity = { producerId: -1, producerEpoch: -1 };

  private constructor(options: TransactionalProducerOptions) {
    this.#options = options;
  }

  static async start(options: TransactionalProducerOptions): Promise<TransactionalProducer> {
    const producer = new TransactionalProducer(options);
    await producer.#findBrokers();
    const { transactionalId } = options;
    await repeat(async () => {
      const answer = await producer.#wire(producer.#coordinator).ask(initProducerId, 4, { transactionalId, transactionTimeoutMs: 60_000 });
      producer.#identity = answer;
      return answer.errorCode;
    });
    return producer;
  }

  /** Sends records to a partition; resolves when they are acknowledged. */
  async send(partition: number, records: number, bytesEach: number): Promise<void> {
    const baseSequence = this.#sequences.get(partition) ?? 0;
    const value = Buffer.alloc(bytesEach, "x");
    const timestamp = Date.now();
    const encoded = encodeBatchSync(
      Array.from({ length: records }, () => ({ timestamp, key: null, value })),
      { ...this.#identity, baseSequence, isTransactional: this.#options.transactionalId !== null },
    );
    await repeat(async () => {
      const { responses } = await this.#wire(this.#leaders[partition] ?? -1).ask(produce, 12, {
        transactionalId: this.#options.transactionalId,
        acks: -1,
        timeoutMs: 30_000,
        topicData: [{ name: this.#options.topic, partitionData: [{ index: partition, records: encoded }] }],
      });
      return responses[0]?.partitionResponses[0]?.errorCode ?? -1;
    });
    this.#sequences.set(partition, baseSequence + records);
  }

  async commit(): Promise<void> {
    await repeat(async () => {
      const request = { transactionalId: this.#options.transactionalId ?? "", ...this.#identity, committed: true };
      const answer = await this.#wire(this.#coordinator).ask(endTxn, 5, request);
      if (answer.errorCode === 0) this.#identity = answer;
      return answer.errorCode;
    });
    this.#sequences.clear();
  }

  async close(): Promise<void> {
    for (const wire of this.#wires.values()) await wire[Symbol.asyncDispose]();
  }

  async #findBrokers(): Promise<void> {
    await using first = await KafkaWire.connect(this.#options.bootstrap.split(",")[0] ?? "");
    await repeat(async () => {
      const { topics } = await first.ask(metadata, 9, { topics: [{ name: this.#options.topic }] });
      const partitions = topics[0]?.partitions ?? [];
      this.#leaders = partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex).map(({ leaderId }) => leaderId);
      return [...topics, ...partitions].find(({ errorCode }) => errorCode !== 0)?.errorCode ?? 0;
    });
    const { brokers } = await first.ask(metadata, 9, { topics: [] });
    for (const { nodeId, host, port } of brokers) this.#wires.set(nodeId, await KafkaWire.connect(`${host}:${port}`));
    this.#coordinator = brokers[0]?.nodeId ?? -1;
    const key = this.#options.transactionalId;
    if (key === null) return;
    await repeat(async () => {
      const { coordinators } = await first.ask(findCoordinator, 4, { keyType: 1, coordinatorKeys: [key] });
      this.#coordinator = coordinators[0]?.nodeId ?? -1;
      return coordinators[0]?.errorCode ?? -1;
    });
  }

  #wire(node: number): KafkaWire {
    const wire = this.#wires.get(node);
    if (!wire) throw new Error(`There is no broker ${node}`);
    return wire;
  }
}

async function repeat(attempt: () => Promise<number>): Promise<void> {
  for (let attempts = 1; ; attempts++) {
    const error = errorName(await attempt());
    if (error === "NONE") return;
    if (!passing.has(error) || attempts === maxAttempts) throw new Error(`A broker answered ${error}`);
    await new Promise((resolve) => setTimeout(resolve, retryMs));
  }
}
