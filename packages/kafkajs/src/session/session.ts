import { ConnectionError, Ottla } from "@ottla/client";
import type { Cluster, EndedRequest } from "@ottla/client/internal";
import { abortable } from "@ottla/runtime";
import type { KafkaConfig, Logger, RetryOptions } from "../api/client.ts";
import { KafkaJSError } from "../api/errors.ts";
import { Events, type Role } from "./events.ts";
import { asClientLogger } from "./logger.ts";
import { type IgnoredOptions, listOf } from "./options.ts";
import { MAX_TIMEOUT_MS, RETRY_OPTIONS, RetryPolicy } from "./retry-policy.ts";
import { credentialsOf, socketFactoryOf } from "./security.ts";
import { Topics } from "./topics.ts";
import { translateError } from "./translate-error.ts";

export const SESSION_OPTIONS = ["retry", "metadataMaxAge", "allowAutoTopicCreation"];
const NAMESPACES = { producer: "Producer", consumer: "Consumer", admin: "Admin" };
const HOUR_MS = 3_600_000;

/** What transactions know of a consumer, from its join until its last callback has ended. */
export interface RunningMember {
  readonly group: string;
  readonly cluster: Cluster;
  readonly onCommitted: (partitionLabel: string, offset: number) => void;
}

/** What the producers, consumers and admins of one `Kafka` object share. */
export interface Shared {
  readonly config: KafkaConfig;
  readonly logger: Logger;
  readonly ignored: IgnoredOptions;
  readonly members: Set<RunningMember>;
  /** For tracers, from the first connection on. */
  clusterId?: string | undefined;
}

export interface SessionOptions {
  readonly retry?: RetryOptions;
  readonly metadataMaxAge?: number;
  readonly allowAutoTopicCreation?: boolean;
}

/** An open client. */
export interface Connection {
  readonly ottla: Ottla;
  readonly cluster: Cluster;
  readonly topics: Topics;
  /** Aborts when another cluster has taken the place of this client's. The session then closes it, and has a new one. */
  readonly replaced: AbortSignal;
}

/** The client of one producer, consumer or admin. Each can disconnect by itself, and gets a new client when it is used again. */
export class Session<R extends Role = Role> {
  readonly shared: Shared;
  readonly logger: Logger;
  readonly events: Events<R>;
  readonly retry: RetryPolicy;
  /** The time for a call with all its retries. */
  readonly timeoutMs: number;
  readonly #options: SessionOptions;
  readonly #requestTimeoutMs: number;
  readonly #role: R;
  #connection: Connection | null = null;
  /** Concurrent calls of `connect` share one attempt, and so resolve in their order. */
  readonly #attempts = new Map<Connection, Promise<void>>();
  /** Resolves once all previous clients have flushed and closed. */
  #closed: Promise<unknown> = Promise.resolve();

  constructor(role: R, shared: Shared, options: SessionOptions) {
    const retry = { ...shared.config.retry, ...options.retry };
    shared.ignored.check(retry, RETRY_OPTIONS);
    this.shared = shared;
    this.#options = options;
    this.#role = role;
    this.logger = shared.logger.namespace(NAMESPACES[role]);
    this.events = new Events(role, this.logger);
    this.retry = new RetryPolicy(retry);
    this.#requestTimeoutMs = shared.ignored.limited("requestTimeout", shared.config.requestTimeout || null, {
      byDefault: 30_000,
      min: 100,
      max: HOUR_MS,
    });
    this.timeoutMs = Math.min(this.#requestTimeoutMs + this.retry.totalMs, MAX_TIMEOUT_MS);
  }

  /** Opens the client if necessary. */
  get connection(): Connection {
    this.#connection ??= this.#open();
    this.#observeRequests();
    return this.#connection;
  }

  /** Uses the client, and translates its errors. If the cluster is replaced meanwhile, `use` runs again with the new client. */
  async call<T>(use: (connection: Connection) => Promise<T>): Promise<T> {
    try {
      let { connection } = this;
      const result = await use(connection).catch((error: unknown) => {
        if (!connection.replaced.aborted || this.#connection === null) throw error;
        connection = this.connection;
        return use(connection);
      });
      this.shared.clusterId ??= connection.cluster.id;
      return result;
    } catch (error) {
      throw this.translate(error);
    }
  }

  translate(error: unknown): unknown {
    return translateError(error, this.retry, this.#role);
  }

  /** @param prepare runs once a broker has responded, before the event CONNECT */
  async connect(prepare?: () => unknown): Promise<void> {
    const wasOpen = this.#connection !== null;
    await this.call(async (connection) => {
      const attempt = this.#attempts.get(connection) ?? this.#reach(connection).finally(() => this.#attempts.delete(connection));
      this.#attempts.set(connection, attempt);
      try {
        await attempt;
      } catch (error) {
        // An open client would keep the process alive.
        if (!wasOpen && this.#connection === connection) await this.#close();
        throw error;
      }
      if (this.#connection === connection) await prepare?.();
    });
    this.events.emit("CONNECT");
  }

  /** @param finishing what still uses the client. Later calls get a new one */
  async disconnect(finishing?: Promise<unknown>): Promise<void> {
    await this.#close(finishing);
    this.events.emit("DISCONNECT");
  }

  /** The members that are the same in the API of each role. */
  get instrumentation(): { events: Events<R>["names"]; on: Events["on"]; logger: () => Logger } {
    const on: Events["on"] = (name, listener) => {
      const remove = this.events.on(name, listener);
      this.#observeRequests();
      return remove;
    };
    return { events: this.events.names, on, logger: () => this.logger };
  }

  /** The client stops trying a broker that refuses connections when the retries are over, and a slow broker after `requestTimeout`. */
  async #reach({ cluster }: Connection): Promise<void> {
    const { clock } = cluster.host;
    const untilMs = clock.monotonicMs() + this.retry.totalMs;
    const failed = new Set<string>();
    // Many programs call `connect` before each send.
    if (!cluster.isConnected)
      await cluster.connect({
        timeoutMs: this.timeoutMs,
        onRetry: (error) => {
          const address = error instanceof ConnectionError ? error.broker : "";
          // When an address fails again, all others have had their turn.
          if (failed.has(address) && error.error !== "REQUEST_TIMED_OUT" && clock.monotonicMs() >= untilMs) throw error;
          failed.add(address);
        },
      });
    // New messages must not overtake those that the previous client still sends.
    await this.#closed;
  }

  async #close(finishing: Promise<unknown> = Promise.resolve()): Promise<void> {
    const connection = this.#connection;
    const previous = this.#closed;
    const close = () => connection?.ottla.close();
    this.#connection = null;
    // With endless retries and no broker, `finishing` ends only when the client closes.
    this.#closed = abortable(finishing, AbortSignal.timeout(this.#requestTimeoutMs))
      .then(close, close)
      .then(() => previous);
    await this.#closed;
  }

  get #clientId(): string {
    return this.shared.config.clientId ?? "kafkajs";
  }

  #open(): Connection {
    const { config, logger } = this.shared;
    const { brokers } = config;
    const { metadataMaxAge, allowAutoTopicCreation: mayCreate = true } = this.#options;
    const ottla = new Ottla({
      ...credentialsOf(config, logger),
      ...(typeof brokers === "function" ? { bootstrap: brokers } : { bootstrap: listOf("brokers", brokers) }),
      protocol: "kafka",
      clientId: this.#clientId,
      socketFactory: socketFactoryOf(config),
      logger: asClientLogger(this.logger),
      requestTimeoutMs: this.#requestTimeoutMs,
      metadataMaxAgeMs: this.shared.ignored.limited("metadataMaxAge", metadataMaxAge, {
        byDefault: 300_000,
        min: 100,
        max: MAX_TIMEOUT_MS,
      }),
    });
    const { cluster } = ottla.context;
    const replaced = new AbortController();
    cluster.onReplaced = () => this.#onReplaced(cluster, replaced);
    if (this.#role !== "consumer") cluster.outageTimeoutMs = this.retry.outageTimeoutMs;
    return { ottla, cluster, topics: new Topics(cluster, { mayCreate, timeoutMs: this.timeoutMs }), replaced: replaced.signal };
  }

  /** Topic ids, epochs, producer ids and offsets mean something else in the new cluster, so nothing of the client is kept. */
  #onReplaced(cluster: Cluster, replaced: AbortController): void {
    if (this.#connection?.cluster !== cluster) return;
    const what = `Another cluster has replaced cluster ${cluster.id} at the address of the brokers`;
    this.logger.warn(`${what}. Continuing with the new one, which may lack earlier messages and offsets`, { clusterId: cluster.id });
    this.shared.clusterId = undefined;
    // The connections close first, because nothing can be flushed. Not synchronously, because one of them is the caller.
    void this.#close(Promise.resolve().then(() => cluster.close()));
    this.#connection = this.#open();
    replaced.abort(new KafkaJSError(what));
  }

  /** Only once there is a listener, because it costs time in each request. */
  #observeRequests(): void {
    if (this.#connection !== null && (this.events.hasListener("REQUEST") || this.events.hasListener("REQUEST_TIMEOUT")))
      this.#connection.cluster.kafka.requestObserver ??= (request) => this.#onRequestEnded(request);
  }

  #onRequestEnded({ broker, api, version, correlationId, createdMs, sentMs, responseBytes }: EndedRequest): void {
    const request = {
      broker: `${broker.host}:${broker.port}`,
      clientId: this.#clientId,
      correlationId,
      apiName: api.name,
      apiKey: api.key,
      apiVersion: version,
      createdAt: createdMs,
      sentAt: sentMs,
      pendingDuration: sentMs - createdMs,
    };
    if (responseBytes === null) this.events.emit("REQUEST_TIMEOUT", request);
    else this.events.emit("REQUEST", Object.assign(request, { size: responseBytes, duration: Date.now() - sentMs }));
  }
}
