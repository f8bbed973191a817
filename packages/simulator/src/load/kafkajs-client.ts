import { delay, getOrCreate } from "@ottla/host";
import { batches, decodeBatchSync, encodeBatchSync, errorName, kafka, ProtocolError } from "@ottla/protocol";
import { RetryingConnection, type RetryingConnectionOptions } from "./retrying-connection.ts";

const { apis } = kafka;
const SEND_ATTEMPTS = 6;
const RETRY_PAUSE_MS = 300;
const PRODUCE_TIMEOUT_MS = 5_000;
const FETCH_WAIT_MS = 1_000;
/** A few batches, so that a reader that lags needs several fetches. */
const PARTITION_MAX_BYTES = 1024;
const LATEST = -1;

export type KafkajsClientOptions = Omit<RetryingConnectionOptions, "isNamed" | "withFaults" | "requestTimeoutMs"> & {
  readonly topic: string;
};

/** Sends the requests of a kafkajs producer or consumer for one topic, in kafkajs's versions, to the leaders that its metadata names. */
export class KafkajsClient {
  readonly #options: KafkajsClientOptions;
  /** By host name. */
  readonly #connections = new Map<string, RetryingConnection>();
  /** The host name of each partition's leader; null until the metadata is refreshed. */
  #leaders: readonly string[] | null = null;

  constructor(options: KafkajsClientOptions) {
    this.#options = options;
  }

  /** Sends values without keys, as kafkajs's `sendMessages` does: each attempt partitions them anew, and skips the brokers that have answered. */
  async send(values: readonly string[]): Promise<void> {
    const { host, random, topic } = this.#options;
    const answered = new Set<string>();
    for (let attempt = 1; ; attempt++) {
      const partitionCount = (await this.#knownLeaders()).length;
      const byPartition = Map.groupBy(values, () => random.below(partitionCount));
      const batchOf = (partition: number): Uint8Array =>
        encodeBatchSync(
          (byPartition.get(partition) ?? []).map((value) => ({ key: null, value: Buffer.from(value), timestamp: host.clock.wallMs() })),
        );
      try {
        return await this.#atLeaders([...byPartition.keys()], async (leader, partitions) => {
          if (answered.has(leader)) return;
          const topicData = [{ name: topic, partitionData: partitions.map((index) => ({ index, records: batchOf(index) })) }];
          const request = { transactionalId: null, acks: -1, timeoutMs: PRODUCE_TIMEOUT_MS, topicData };
          const { responses } = await this.#connectionTo(leader).attempt((to) => to.request(apis.produce, 7, request));
          requireSuccess(responses.flatMap(({ partitionResponses }) => partitionResponses));
          answered.add(leader);
        });
      } catch (error) {
        if (attempt === SEND_ATTEMPTS) throw error;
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

  /** Any broker may be asked for the metadata. */
  async #knownLeaders(): Promise<readonly string[]> {
    if (this.#leaders !== null) return this.#leaders;
    const anyBroker = this.#connect(this.#options.hostNames);
    const request = { topics: [{ name: this.#options.topic }], allowAutoTopicCreation: true };
    this.#leaders = await anyBroker
      .call(async (to) => {
        const { brokers, topics } = await to.request(apis.metadata, 6, request);
        const partitions = requireSuccess(requireSuccess(topics).flatMap((topic) => topic.partitions));
        return partitions.map(({ leaderId }) => brokers.find(({ nodeId }) => nodeId === leaderId)?.host as string);
      })
      .finally(() => anyBroker.close());
    return this.#leaders;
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
