import { delay, getOrCreate, NetworkError } from "@ottla/host";
import { batches, decodeBatchSync, encodeBatchSync, errorName, kafka, type pb, ProtocolError, setLeaderEpoch } from "@ottla/protocol";
import type { TransactionsV1Connection } from "@ottla/testbed";
import { RetryingConnection, type RetryingConnectionOptions } from "./retrying-connection.ts";

const { apis } = kafka;
const SEND_ATTEMPTS = 6;
const RETRY_PAUSE_MS = 300;
const PRODUCE_TIMEOUT_MS = 5_000;
const FETCH_WAIT_MS = 1_000;
/** A few batches, so that a reader that lags needs several fetches. */
const PARTITION_MAX_BYTES = 1024;
const LATEST = -1;
const TRANSACTION_KEY_TYPE = 1;
/** About as long as a Produce request takes on fast links, so that a connection breaks at any stage of the request. */
const BREAK_MAX_MS = 40;

export type KafkajsClientOptions = Omit<RetryingConnectionOptions, "isNamed" | "withFaults" | "requestTimeoutMs"> & {
  readonly topic: string;
  /** The connection breaks during one in this many Produce requests. By default only the faults of the cluster break it. */
  readonly breakOdds?: number;
  /** Counts, for each value, the Produce requests that have carried it. */
  readonly timesSent: Map<string, number>;
};

/** Brokers that forward batches must not store a record more often than its client has sent it (P27). */
export function extraCopies(stored: readonly string[], timesSent: ReadonlyMap<string, number>): string[] {
  return [...Map.groupBy(stored, (value) => value)]
    .filter(([value, copies]) => copies.length > (timesSent.get(value) ?? 0))
    .map(([value, copies]) => `the record ${value} is stored ${copies.length} times, but was sent ${timesSent.get(value) ?? 0} times`);
}

/** Sends the requests of a kafkajs producer or consumer for one topic, in kafkajs's versions, to the leaders that its metadata names. */
export class KafkajsClient {
  readonly #options: KafkajsClientOptions;
  /** By host name. */
  readonly #connections = new Map<string, RetryingConnection>();
  /** The host name of each partition's leader; null until the metadata is refreshed. */
  #leaders: readonly string[] | null = null;
  /** Null unless the client is a transactional producer. */
  #producer: pb.TransactionalProducer | null = null;
  /** The next sequence number of each partition. */
  readonly #sequences = new Map<number, number>();
  /** The partitions that the coordinator has confirmed for the open transaction. */
  readonly #added = new Set<number>();

  constructor(options: KafkajsClientOptions) {
    this.#options = options;
  }

  /** Makes the client a transactional producer. From then on, each send begins a transaction or joins the open one. */
  async initProducer(transactionalId: string, timeoutMs: number): Promise<void> {
    this.#producer = await this.#atCoordinator(transactionalId, (to) => to.initProducerId(transactionalId, timeoutMs));
  }

  /** kafkajs never retries EndTxn, and does not send it for a transaction without partitions. After a failure the producer is unusable. */
  async endTransaction(how: "commit" | "abort"): Promise<void> {
    const producer = this.#producer;
    if (producer === null || this.#added.size === 0) return;
    const request = { ...producer, committed: how === "commit" };
    requireSuccess([await this.#atCoordinator(producer.transactionalId, (to) => to.request(apis.endTxn, 1, request))]);
    this.#added.clear();
  }

  /** Sends values without keys, as kafkajs's `sendMessages` does: each attempt partitions them anew, and skips the brokers that have answered. */
  async send(values: readonly string[]): Promise<void> {
    const { host, random } = this.#options;
    const answered = new Set<string>();
    for (let attempt = 1; ; attempt++) {
      const partitionCount = (await this.#knownLeaders()).length;
      const byPartition = Map.groupBy(values, () => random.below(partitionCount));
      try {
        return await this.#atLeaders([...byPartition.keys()], async (leader, partitions) => {
          if (answered.has(leader)) return;
          await this.#addToTransaction(partitions);
          await this.#produce(
            leader,
            [...byPartition].filter(([partition]) => partitions.includes(partition)),
          );
          answered.add(leader);
        });
      } catch (error) {
        if (attempt === SEND_ATTEMPTS || (error instanceof ProtocolError && !error.retriable)) throw error;
        await delay(host.clock, RETRY_PAUSE_MS);
      }
    }
  }

  /** The end offset of each partition. */
  async listEnds(): Promise<number[]> {
    const ends: number[] = [];
    await this.#atLeaders([...(await this.#knownLeaders()).keys()], async (leader, asked) => {
      const topics = [{ name: this.#options.topic, partitions: asked.map((partitionIndex) => ({ partitionIndex, timestamp: LATEST })) }];
      const response = await this.#connectionTo(leader).attempt((to) =>
        to.request(apis.listOffsets, 3, { replicaId: -1, isolationLevel: 1, topics }),
      );
      for (const { partitionIndex, offset } of requireSuccess(response.topics.flatMap(({ partitions }) => partitions)))
        ends[partitionIndex] = offset;
    });
    return ends;
  }

  /**
   * Fetches once from `offsets`, which has the position in each partition. Calls `onRecord` for each record, and advances the positions.
   */
  fetch(offsets: number[], onRecord: (partition: number, value: string) => void): Promise<void> {
    return this.#atLeaders([...offsets.keys()], async (leader, asked) => {
      const wanted = asked.map((partition) => ({
        partition,
        fetchOffset: offsets[partition] as number,
        partitionMaxBytes: PARTITION_MAX_BYTES,
      }));
      const request = {
        maxWaitMs: FETCH_WAIT_MS,
        // With 0, a fetch does not wait.
        minBytes: this.#options.random.below(8) === 0 ? 0 : 1,
        isolationLevel: 1,
        topics: [{ topic: this.#options.topic, partitions: wanted }],
      };
      const { responses } = await this.#connectionTo(leader).attempt((to) => to.request(apis.fetch, 11, request));
      for (const { partitionIndex, records } of requireSuccess(responses.flatMap(({ partitions }) => partitions)))
        for (const { bytes } of batches(records ?? new Uint8Array()))
          for (const { offset, value } of decodeBatchSync(bytes)) {
            offsets[partitionIndex] = offset + 1;
            onRecord(partitionIndex, Buffer.from(value ?? "").toString());
          }
    });
  }

  [Symbol.dispose](): void {
    for (const connection of this.#connections.values()) connection.close();
  }

  async #addToTransaction(partitions: readonly number[]): Promise<void> {
    const producer = this.#producer;
    const missing = partitions.filter((partition) => !this.#added.has(partition));
    if (producer === null || missing.length === 0) return;
    const request = { ...producer, topics: [{ name: this.#options.topic, partitions: missing }] };
    const { resultsByTopic } = await this.#atCoordinator(producer.transactionalId, (to) => to.request(apis.addPartitionsToTxn, 1, request));
    requireSuccess(resultsByTopic.flatMap((topic) => topic.resultsByPartition).map((each) => ({ errorCode: each.partitionErrorCode })));
    for (const partition of missing) this.#added.add(partition);
  }

  /** Sends one request. If any part of it fails, kafkajs gives the sequence numbers of all its batches to the next records. */
  async #produce(leader: string, parts: readonly (readonly [partition: number, values: readonly string[]])[]): Promise<void> {
    const { host, random, topic, breakOdds, timesSent } = this.#options;
    for (const value of parts.flatMap(([, values]) => values)) timesSent.set(value, (timesSent.get(value) ?? 0) + 1);
    const partitionData = parts.map(([index, values]) => ({ index, records: this.#batchOf(index, values) }));
    const transactionalId = this.#producer?.transactionalId ?? null;
    const request = { transactionalId, acks: -1, timeoutMs: PRODUCE_TIMEOUT_MS, topicData: [{ name: topic, partitionData }] };
    const connection = this.#connectionTo(leader);
    const { responses } = await connection.attempt(async (to) => {
      const response = to.request(apis.produce, 7, request);
      if (breakOdds === undefined || random.below(breakOdds) > 0) return response;
      await Promise.race([response, delay(host.clock, random.below(BREAK_MAX_MS))]);
      throw new NetworkError({ kind: "reset", message: "the connection broke before the response arrived" });
    });
    requireSuccess(responses.flatMap(({ partitionResponses }) => partitionResponses));
    for (const [partition, values] of parts) this.#sequences.set(partition, (this.#sequences.get(partition) ?? 0) + values.length);
  }

  #batchOf(partition: number, values: readonly string[]): Uint8Array {
    const timestamp = this.#options.host.clock.wallMs();
    const batch = encodeBatchSync(
      values.map((value) => ({ key: null, value: Buffer.from(value), timestamp })),
      this.#producer === null
        ? { producerEpoch: 0 }
        : { ...this.#producer, baseSequence: this.#sequences.get(partition) ?? 0, isTransactional: true },
    );
    // Brokers recognize the batches of kafkajs by its two epochs of 0.
    setLeaderEpoch(batch, 0);
    return batch;
  }

  /** kafkajs looks for the coordinator before each request to it. */
  async #atCoordinator<T>(transactionalId: string, request: (to: TransactionsV1Connection) => Promise<T>): Promise<T> {
    const { host } = await this.#atAnyBroker(async (to) => {
      const found = await to.request(apis.findCoordinator, 2, { key: transactionalId, keyType: TRANSACTION_KEY_TYPE });
      requireSuccess([found]);
      return found;
    });
    return this.#connectionTo(host).attempt(request);
  }

  /** Calls `request` once for each leader, in parallel. After a failure the next call refreshes the metadata. */
  async #atLeaders(partitions: readonly number[], request: (leader: string, led: readonly number[]) => Promise<void>): Promise<void> {
    const leaders = await this.#knownLeaders();
    const byLeader = Map.groupBy(partitions, (partition) => leaders[partition] as string);
    const results = await Promise.allSettled(Array.from(byLeader, ([leader, led]) => request(leader, led)));
    const failure = results.find((result) => result.status === "rejected");
    if (failure === undefined) return;
    this.#leaders = null;
    throw failure.reason;
  }

  async #knownLeaders(): Promise<readonly string[]> {
    const request = { topics: [{ name: this.#options.topic }], allowAutoTopicCreation: true };
    this.#leaders ??= await this.#atAnyBroker(async (to) => {
      const { brokers, topics } = await to.request(apis.metadata, 6, request);
      const partitions = requireSuccess(requireSuccess(topics).flatMap((topic) => topic.partitions));
      return partitions.map(({ leaderId }) => brokers.find(({ nodeId }) => nodeId === leaderId)?.host as string);
    });
    return this.#leaders;
  }

  #atAnyBroker<T>(request: (to: TransactionsV1Connection) => Promise<T>): Promise<T> {
    const anyBroker = this.#connect(this.#options.hostNames);
    return anyBroker.call(request).finally(() => anyBroker.close());
  }

  #connectionTo(hostName: string): RetryingConnection {
    return getOrCreate(this.#connections, hostName, () => this.#connect([hostName]));
  }

  #connect(hostNames: readonly string[]): RetryingConnection {
    const requestTimeoutMs = PRODUCE_TIMEOUT_MS + 1_000;
    return new RetryingConnection({ ...this.#options, hostNames, requestTimeoutMs, isNamed: false, withFaults: (each) => each });
  }
}

/** kafkajs rejects a whole response if one of its parts has an error. */
function requireSuccess<T extends { readonly errorCode: number }>(parts: readonly T[]): readonly T[] {
  const failed = parts.find(({ errorCode }) => errorCode !== 0);
  if (failed === undefined) return parts;
  throw new ProtocolError(errorName(failed.errorCode), `A request has failed with ${errorName(failed.errorCode)}`);
}
