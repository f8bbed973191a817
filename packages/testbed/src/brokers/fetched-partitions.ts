import type { FramedConnection } from "@ottla/host";
import { type kafka, uuidFromText } from "@ottla/protocol";

/** The partitions that one connection fetches. */
interface Fetching {
  readonly clientId: string | null;
  /** The port of the broker. */
  readonly port: number;
  /** Entries of the form "topic partition", with the topic's name or id. They are kept because incremental fetches list only changes. */
  readonly partitions: Set<string>;
  /** The wall-clock time of the latest Fetch request. */
  latestMs: number;
}

/** The lowest offset from which a client has fetched a partition, and the latest one. */
export interface FetchedOffsets {
  readonly first: number;
  readonly last: number;
}

/**
 * Tracks which partitions Kafka's clients fetch, so that a test can wait for the first fetch. A consumer that starts at the end of a
 * partition looks up that offset only after its group is stable, and misses records written before then.
 */
export class FetchedPartitions {
  readonly #connections = new Map<object, Fetching>();
  /** By open connection: a client that speaks gRPC may later have the same id. */
  readonly #clientIds = new Map<object, string>();
  /** By "clientId topic partition", for clients of both protocols. */
  readonly #offsets = new Map<string, FetchedOffsets>();

  /** Records the client id of a request in Kafka's protocol. */
  recordClient(connection: object, clientId: string | null): void {
    if (clientId !== null) this.#clientIds.set(connection, clientId);
  }

  recordFetch(connection: FramedConnection, clientId: string | null, request: kafka.FetchRequest, nowMs: number): void {
    const fetching = this.#connections.get(connection) ?? { clientId, port: connection.local.port, partitions: new Set(), latestMs: nowMs };
    this.#connections.set(connection, fetching);
    fetching.latestMs = nowMs;
    // A session epoch of 0 or -1 marks a full fetch, which lists all partitions (KIP-227).
    if (request.sessionEpoch <= 0) fetching.partitions.clear();
    for (const { topic, topicId, partitions } of request.topics)
      for (const { partition, fetchOffset } of partitions) {
        fetching.partitions.add(`${topic === "" ? topicId : topic} ${partition}`);
        this.recordOffset(clientId, topic === "" ? topicId : topic, partition, fetchOffset);
      }
    for (const { topic, topicId, partitions } of request.forgottenTopicsData)
      for (const partition of partitions) fetching.partitions.delete(`${topic === "" ? topicId : topic} ${partition}`);
  }

  /** @param topic its name or id */
  recordOffset(clientId: string | null, topic: string, partition: number, offset: number): void {
    const key = `${clientId} ${topic} ${partition}`;
    this.#offsets.set(key, { first: Math.min(offset, this.#offsets.get(key)?.first ?? offset), last: offset });
  }

  /** Null if the client has not fetched the partition. */
  offsetsFetched(clientId: string, topic: { readonly name: string; readonly id: string }, partition: number): FetchedOffsets | null {
    return (
      this.#offsets.get(`${clientId} ${topic.name} ${partition}`) ??
      this.#offsets.get(`${clientId} ${uuidFromText(topic.id)} ${partition}`) ??
      null
    );
  }

  /** Forgets the offsets, except those of clients that go on reading. */
  forgetOffsets(runningClientIds: readonly string[]): void {
    for (const key of this.#offsets.keys()) if (!runningClientIds.some((id) => key.startsWith(`${id} `))) this.#offsets.delete(key);
  }

  removeConnection(connection: object): void {
    this.#connections.delete(connection);
    this.#clientIds.delete(connection);
  }

  /** The ports of the brokers from which each of Kafka's clients fetches the partition. */
  portsByClient(topic: { readonly name: string; readonly id: string }, partition: number): Map<string | null, number[]> {
    const ports = new Map<string | null, number[]>();
    for (const fetching of this.#connections.values())
      if (includes(fetching, topic, partition)) ports.set(fetching.clientId, [...(ports.get(fetching.clientId) ?? []), fetching.port]);
    return ports;
  }

  /** Whether a connected client with this id speaks Kafka's protocol. */
  isKafkaClient(clientId: string): boolean {
    return [...this.#clientIds.values()].includes(clientId);
  }

  /** Whether a client with this id has fetched the partition at `sinceMs` or later. */
  hasFetched(clientId: string, topic: { readonly name: string; readonly id: string }, partition: number, sinceMs: number): boolean {
    return [...this.#connections.values()].some(
      (each) => each.clientId === clientId && each.latestMs >= sinceMs && includes(each, topic, partition),
    );
  }
}

function includes({ partitions }: Fetching, topic: { readonly name: string; readonly id: string }, partition: number): boolean {
  return partitions.has(`${topic.name} ${partition}`) || partitions.has(`${uuidFromText(topic.id)} ${partition}`);
}
