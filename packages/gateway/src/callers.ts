import { type Clock, type Host, type Network, silentLogger, type Timer } from "@ottla/host";
import { Ottla, type OttlaOptions, type Producer, type SecurityOptions } from "@ottla/client";
import type { Uuid } from "@ottla/protocol";
import { ownerOf } from "./fair-shares.ts";
import { BodyBudget, type BodyMemory } from "./http/body-budget.ts";

/** How a gateway outside of a node reaches its cluster. */
export type RemoteCluster = SecurityOptions & Pick<OttlaOptions, "bootstrap" | "protocol" | "clientId" | "requestTimeoutMs">;

/** The sender of an HTTP or gRPC request to the gateway. */
export interface Caller {
  /** The same for all requests of one user from one address. */
  readonly key: string;
  /** The principal, such as User:ann; null without authentication. */
  readonly user: string | null;
  /** How the user has authenticated; null without a user. */
  readonly proof: "password" | "token" | "certificate" | null;
  /** Aborts the request when its session ends, its password is changed or its user is deleted, until the result is disposed. */
  endWithLogin?(request: AbortController): Disposable;
  /** Creates a network whose connections to the brokers have the permissions and quotas of this user. */
  network(): Network;
  /** Missing in a node, whose network finds the brokers and vouches for the user. */
  readonly remote?: RemoteCluster | undefined;
  /** The topic as this node knows it now; null if it does not exist. Missing outside of a node. */
  currentTopic?(name: string): { readonly id: Uuid; readonly partitionCount: number } | null;
  /** @throws ProtocolError TOPIC_AUTHORIZATION_FAILED */
  requirePermission(operation: "read" | "write", topic: string): void;
  /** Checks the permission on the cluster that a call of client.proto needs, if any.
   * @throws ProtocolError CLUSTER_AUTHORIZATION_FAILED */
  requireCallPermission(call: string): void;
  /** Charges CPU time to the quota of this user.
   * @returns for how many milliseconds the user should pause */
  countWork(ms: number): number;
  /** Calls the schema registry with the permissions of this user. An error of the registry is a response like any other.
   * @param path with its query, such as /subjects/orders-value/versions?normalize=true
   * @param body parsed JSON, as is that of the response unless it `isText`; undefined for none */
  registry(
    method: string,
    path: string,
    body: unknown,
    signal: AbortSignal,
  ): Promise<{ readonly status: number; readonly body: unknown; readonly isText?: boolean }>;
}

/** A client of the cluster that acts for one caller. */
export interface ConnectedClient extends Disposable, Pick<Caller, "key" | "countWork" | "requirePermission" | "registry" | "remote"> {
  readonly ottla: Ottla;
  /** The producer outlives requests. This makes it place records by the partitions that the topic has now, not at an earlier request. */
  producerFor(topic: string): Producer;
  readonly network: Network;
  /** Whose share of the node this request counts against. */
  readonly owner: string;
  /** The share of this request in the memory for request bodies. */
  readonly bodyMemory: BodyMemory;
  /** The setting `grpc.max.message.bytes`, which bounds the records that the producer can send. */
  readonly maxMessageBytes: number;
}

/** How long a client stays open after its last request. */
const IDLE_MS = 30_000;

interface Entry {
  readonly ottla: Ottla;
  readonly producer: Producer;
  readonly network: Network;
  /** How many requests are using the client now. */
  requests: number;
  /** Closes the client after IDLE_MS without requests. */
  idle: Timer | null;
}

/** Keeps one client of the cluster for each caller, and closes it once the caller has sent no request for a while. */
export class ClientPool {
  readonly #host: Host;
  readonly #maxMessageBytes: number;
  readonly #budget: BodyBudget;
  readonly #entries = new Map<string, Entry>();

  constructor(host: Host, maxMessageBytes: number, bodyBytes: number | undefined) {
    this.#budget = new BodyBudget(bodyBytes);
    this.#host = host;
    this.#maxMessageBytes = maxMessageBytes;
  }

  /** Returns the client of a caller. Dispose it when the request has ended. */
  connect(caller: Caller): ConnectedClient {
    const { clock } = this.#host;
    let entry = this.#entries.get(caller.key);
    if (entry === undefined) {
      const network = caller.network();
      // A node's bootstrap address is never dialled: the network finds the brokers by their ids.
      const cluster = caller.remote ?? { bootstrap: "localhost:9093", clientId: "http" };
      const ottla = new Ottla({ ...cluster, host: { ...this.#host, network }, logger: silentLogger });
      entry = { ottla, producer: ottla.producer({ lingerMs: 0 }), network, requests: 0, idle: null };
      this.#entries.set(caller.key, entry);
    }
    const { ottla, producer, network } = entry;
    const acquired = entry;
    acquired.requests++;
    acquired.idle?.cancel();
    const owner = ownerOf(caller);
    const bodyMemory = this.#budget.open(owner);
    const release = (): void => {
      bodyMemory[Symbol.dispose]();
      this.#release(caller.key, acquired, clock);
    };
    return {
      ottla,
      producerFor: (topic) => {
        if (caller.currentTopic) producer.refreshTopicIfChanged(topic, caller.currentTopic(topic));
        return producer;
      },
      network,
      key: caller.key,
      remote: caller.remote,
      owner,
      bodyMemory,
      maxMessageBytes: this.#maxMessageBytes,
      requirePermission: (operation, topic) => caller.requirePermission(operation, topic),
      countWork: (ms) => caller.countWork(ms),
      registry: (method, path, body, signal) => caller.registry(method, path, body, signal),
      [Symbol.dispose]: release,
    };
  }

  /** @param flush how long records that are not yet acknowledged may take */
  async close(flush: { timeoutMs?: number } = {}): Promise<void> {
    const all = [...this.#entries.values()];
    this.#entries.clear();
    // The requests that have sent the records get their errors.
    await Promise.allSettled(all.map(({ producer }) => producer.close(flush)));
    await Promise.all(all.map((entry) => this.#close(entry)));
  }

  #release(key: string, entry: Entry, clock: Clock): void {
    // No idle timer is needed while other requests use the client, or after `close` has removed it from the pool.
    if (--entry.requests > 0 || this.#entries.get(key) !== entry) return;
    entry.idle = clock.after(IDLE_MS, () => {
      this.#entries.delete(key);
      void this.#close(entry);
    });
  }

  async #close({ ottla, network, idle }: Entry): Promise<void> {
    idle?.cancel();
    await ottla.close();
    await network.close();
  }
}
