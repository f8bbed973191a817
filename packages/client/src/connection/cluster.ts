import {
  abortable,
  type Address,
  backoffMs,
  createChildSignal,
  deadline,
  delay,
  explainTimeout,
  type Logger,
  patienceLeftMs,
  type Runtime,
} from "@ottla/runtime";
import { assert, formatAddress, kafka, ProtocolError } from "@ottla/protocol";
import { ClosedError, ConnectionError, connectionError } from "../errors.ts";
import type { TopicIds } from "../kafka/topic-ids.ts";
import { type Traits, traitsOf } from "../transport/traits.ts";
import { BootstrapLookup } from "./bootstrap-lookup.ts";
import type { BrokerConnection } from "./broker-connection.ts";
import { BrokerConnections, type Outage } from "./broker-connections.ts";
import { Metadata } from "./metadata.ts";
import { FailureDetector } from "./failure-detector.ts";
import { type Progress, withRoundTrips } from "../transport/pending-requests.ts";
import type { Security } from "../transport/security.ts";
import type { AnswerTo, AttemptLimits, BrokerLink, CallName, CallOf, Protocol, Transport } from "../transport/transport.ts";
import { GrpcTransport } from "../grpc/grpc-transport.ts";
import { KafkaAttempt } from "../kafka/attempt.ts";
import { KafkaCluster } from "../kafka/kafka-cluster.ts";
import { KafkaTransport } from "../kafka/kafka-transport.ts";

/** The default, and longest, time for one attempt of a call. Like all times of attempts, it counts only while no bytes move. */
const ATTEMPT_MS = 10_000;
/** The time for a broker to answer a request that every broker can answer. After this time another broker is asked. */
export const ANY_BROKER_ATTEMPT_MS = 1_000;
/** The time for one metadata attempt. A broker that auto-creates a topic may have to wait for the brokers that get its replicas. */
const METADATA_ATTEMPT_MS = { plain: 1_000, creating: 2_000 };
const METADATA_SILENCE_MS = 10_000;
const RETRY = { firstMs: 50, maxMs: 1_000 };

export interface ClusterOptions {
  readonly host: Runtime;
  readonly logger: Logger;
  /** Empty if they are looked up. */
  readonly bootstrap: readonly Address[];
  readonly lookUpBootstrap: (() => Promise<readonly Address[]>) | null;
  /** Null: detected at the first connection. */
  readonly protocol: Protocol | null;
  /** The names of the given options that only Kafka's protocol uses. */
  readonly kafkaOptions: readonly string[];
  readonly clientId: string;
  readonly security: Security;
  readonly requestTimeoutMs: number;
  readonly metadataMaxAgeMs: number;
}

export interface CallLimits {
  /** The caller's deadline for the call, retries included. It holds even while bytes move. `requestTimeoutMs` by default. */
  readonly timeoutMs?: number | undefined;
  /**
   * Stops trying earlier, after this long without progress. Time in which connecting advances, or in which the bytes of an attempt move,
   * does not count. Use it for every limit that the client chooses itself: see {@link untilSilentFor}.
   */
  readonly silenceMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
  /**
   * The timeout of the first attempt. It doubles after each attempt that times out, up to 10 s, so that a busy broker can answer in the
   * end.
   */
  readonly attemptMs?: number;
  /** The broker that must answer; any one by default. */
  readonly node?: number;
  /**
   * A broker that sends nothing for this long during the call is suspected to be down. 1 000 ms by default, which is too little for a long
   * poll.
   */
  readonly suspectAfterMs?: number;
  /** Makes a single attempt, because the caller has to change the request before the next one. */
  readonly once?: boolean;
  /** Asks a Kafka listener of Ottla for the answer that gRPC would give, if the call is one of `kafka.NATIVE_CALLS`. */
  readonly native?: boolean | undefined;
  /** Ignores {@link Cluster.outageTimeoutMs}. */
  readonly outlastsOutage?: boolean;
  /** Called with the error of each attempt that is retried. */
  readonly onRetry?: ((error: ProtocolError) => void) | undefined;
}

/** The limits of a call that no user's deadline bounds, so that it takes as long as a slow link needs. */
export function untilSilentFor(silenceMs: number): CallLimits {
  return { timeoutMs: Number.POSITIVE_INFINITY, silenceMs };
}

/** Sends requests to the brokers of one cluster, for one client. */
export class Cluster {
  readonly host: Runtime;
  readonly logger: Logger;
  readonly requestTimeoutMs: number;
  readonly metadata: Metadata;
  /** Used only if the protocol is `kafka`. */
  readonly kafka: KafkaCluster;
  /** Rises whenever a connection breaks, so also at each restart of the cluster. */
  connectionFailureCount = 0;
  /** While no broker can be reached, calls and records fail at this age, even if their own timeout is longer. */
  outageTimeoutMs = Number.POSITIVE_INFINITY;
  /**
   * An upper bound on {@link CallLimits.silenceMs} for every call, including calls in progress. `guardAgainstOutage` lowers it while the
   * controllers are down, because retries cannot succeed then.
   */
  maxSilenceMs = Number.POSITIVE_INFINITY;
  /** Called, perhaps repeatedly, once another cluster has taken the place of this one. Only a new client can use it. */
  onReplaced: (() => void) | null = null;
  readonly #options: ClusterOptions;
  readonly #connections: BrokerConnections;
  readonly #lookup: BootstrapLookup | null;
  readonly #closing = new AbortController();
  readonly #failureDetector: FailureDetector;
  readonly #warnings = new Set<string>();
  /** The broker that answered the last metadata request. */
  #metadataSource: BrokerConnection | null = null;
  #maxRequestBytes = Number.POSITIVE_INFINITY;
  #protocol: Protocol | null;

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.host = options.host;
    this.logger = options.logger;
    this.requestTimeoutMs = options.requestTimeoutMs;
    this.#protocol = options.protocol;
    this.kafka = new KafkaCluster({
      host: options.host,
      transportOf: (nodeId) => {
        const transport = this.connection(nodeId)?.transport;
        return transport instanceof KafkaTransport ? transport : undefined;
      },
      onBroker: (nodeId, address) => this.#connections.addFallbackBroker(nodeId, address),
      onRebootstrapRequired: () => this.#rebootstrap(),
    });
    this.#failureDetector = new FailureDetector(
      options.host.clock,
      () => this.#connections.knownBrokers,
      () => this.metadata.requestRefresh(),
    );
    this.#connections = new BrokerConnections({
      ...options,
      traits: () => this.traits,
      createTransport: (link) => this.#createTransport(link),
      brokers: () => this.metadata.brokers,
      onFailure: () => this.#onConnectionFailure(),
      onRequest: () => this.#failureDetector.start(),
      onReplaced: () => this.onReplaced?.(),
    });
    const { logger, lookUpBootstrap: lookUp } = options;
    this.#lookup =
      lookUp && new BootstrapLookup({ clock: options.host.clock, logger, connections: this.#connections, lookUp, closing: this.closing });
    this.metadata = new Metadata({
      clock: options.host.clock,
      logger: options.logger,
      traits: () => this.traits,
      maxAgeMs: options.metadataMaxAgeMs,
      closing: this.#closing.signal,
      isSuspect: (nodeId) => this.connection(nodeId)?.suspect ?? true,
      switchBroker: () => this.#metadataSource !== null && this.#connections.demote(this.#metadataSource),
      avoidBroker: (nodeId) => {
        const connection = this.connection(nodeId);
        if (connection !== undefined) this.#connections.demote(connection);
      },
      request: (value, onRetry) =>
        this.call(
          "metadata",
          { case: "metadata", value },
          {
            ...untilSilentFor(METADATA_SILENCE_MS),
            outlastsOutage: true,
            onRetry,
            attemptMs: METADATA_ATTEMPT_MS[value.allowAutoCreation ? "creating" : "plain"],
          },
        ),
    });
    this.#warnOfKafkaOptions();
  }

  /** Aborts when the client is closed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  /** Tells the programmer once about a problem of the program. It is logged as an error, because the default logger shows nothing else.
   * @param message one of a fixed set of texts, because each is remembered */
  warnOnce(fields: Record<string, unknown>, message: string): void {
    if (this.#warnings.has(message)) return;
    this.#warnings.add(message);
    this.logger.error(fields, message);
  }

  /** The lowest `grpc.max.message.bytes` of the brokers that have responded to a call; Infinity if none has reported it. */
  get maxRequestBytes(): number {
    return this.#maxRequestBytes;
  }

  /** Returns undefined for a node that is not in the metadata. */
  connection(nodeId: number): BrokerConnection | undefined {
    return this.#connections.forNode(nodeId);
  }

  /** Sends a request, and retries retriable errors until the timeout. A request that is retried may already have had its effect.
   * @throws ProtocolError the error of the broker; ConnectionError naming every broker that was tried; or the signal's reason */
  call<K extends CallName>(name: K, call: CallOf<K>, limits: CallLimits = {}): Promise<AnswerTo<K>> {
    return this.retry(name, limits, (transport, attemptLimits) => transport.call(name, call, attemptLimits));
  }

  /** Like {@link call}, for requests of the Kafka protocol that have no counterpart among the calls. */
  callKafka<T>(name: string, run: (attempt: KafkaAttempt) => Promise<T>, limits: CallLimits = {}): Promise<T> {
    return this.retry(name, limits, (transport, attemptLimits) => {
      assert(transport instanceof KafkaTransport, `${name} is sent to a cluster that speaks gRPC`);
      return run(new KafkaAttempt(this.kafka, transport, attemptLimits));
    });
  }

  /** Final once a broker has responded. */
  get traits(): Traits {
    return traitsOf(this.#protocol);
  }

  /** Whether the client has a login or a certificate. */
  get hasIdentity(): boolean {
    return this.#options.security.identityLabel !== null;
  }

  /** Whether the brokers are known to be Ottla's. */
  get isOttla(): boolean {
    return this.traits.isAlwaysOttla || this.kafka.featureLevel(kafka.OTTLA_FEATURE) > 0;
  }

  /** The final traits.
   * @throws as {@link call} */
  async detectTraits(limits: CallLimits): Promise<Traits> {
    return traitsOf(await this.protocol(limits));
  }

  /** The ids that the transport has seen or made up. Empty if it never needs to translate between names and ids. */
  get topicIds(): TopicIds {
    return this.kafka.topicIds;
  }

  /** Returns the protocol of the cluster. If that is `kafka`, {@link kafka} then knows what the brokers support.
   * @throws as {@link call} */
  async protocol(limits: CallLimits = {}): Promise<Protocol> {
    if (this.#protocol === "grpc" || this.kafka.isReached) return this.#protocol ?? "kafka";
    return this.retry("metadata", limits, (transport) => Promise.resolve(transport instanceof KafkaTransport ? "kafka" : "grpc"));
  }

  /** Like {@link call}, for any method of a transport. */
  async retry<T>(name: string, limits: CallLimits, attemptOn: (transport: Transport, limits: AttemptLimits) => Promise<T>): Promise<T> {
    const { clock, random } = this.host;
    const { timeoutMs = this.requestTimeoutMs, attemptMs = ATTEMPT_MS, node, once = false } = limits;
    const silenceMs = (): number => Math.min(limits.silenceMs ?? Number.POSITIVE_INFINITY, this.maxSilenceMs);
    // A child of the caller's signal, so that the listeners of many calls do not pile up on that signal.
    using child = createChildSignal(limits.signal);
    const { signal } = child;
    const startedMs = clock.monotonicMs();
    const untilMs = startedMs + timeoutMs;
    // Only the first connection restarts `silenceMs`. A broker that accepts connections and never responds must not prolong the call.
    let connectedMs: number | null = null;
    const timeLeftMs = (): number => {
      const giveUpMs =
        connectedMs === null
          ? Math.max(startedMs, this.#connections.advancedMs) + this.withRoundTrips(silenceMs())
          : connectedMs + silenceMs();
      return Math.min(untilMs, giveUpMs) - clock.monotonicMs();
    };
    let failure: ProtocolError | null = null;
    using _ = explainTimeout(signal, () => failure);
    let nextAttemptMs = attemptMs;
    for (let attempt = 1; ; attempt++) {
      if (this.closing.aborted) throw new ClosedError(`call ${name}`, "this client");
      signal?.throwIfAborted();
      let leftMs = timeLeftMs();
      if (leftMs <= 0) throw this.#timeoutError(name, clock.monotonicMs() < untilMs ? silenceMs() : timeoutMs, failure);
      const expired = limits.outlastsOutage ? null : this.expiredByOutage;
      if (expired !== null && startedMs <= expired.startedByMs) throw expired.error;
      let connection: BrokerConnection | undefined;
      try {
        if (this.#lookup !== null) {
          await this.#lookup.ensureAddresses(leftMs, signal);
          leftMs = timeLeftMs();
          if (leftMs <= 0 || this.closing.aborted) continue;
        }
        connection = node === undefined ? this.#connections.pick() : this.connection(node);
        // There is no connection to a broker that the metadata does not name.
        if (connection === undefined) await this.#refreshMetadata(name, leftMs, signal);
        // After a failure, a connection waits for `backoffMs` before it dials again. If that is too late for this call, let the call time
        // out.
        else if (connection.backoffMs > leftMs) await delay(clock, leftMs, signal);
        else {
          // If any broker can answer, connecting has a short timeout of its own, so that an unreachable broker is soon passed over.
          // Both timeouts are extended by the backoff.
          if (node === undefined) {
            const stepMs = Math.min(leftMs, this.traits.connectAttemptMs + connection.backoffMs);
            await this.#connectTo(connection, name, { timeoutMs: stepMs, untilMs, signal });
          }
          connectedMs ??= clock.monotonicMs();
          leftMs = Math.max(leftMs, timeLeftMs());
          nextAttemptMs = Math.max(nextAttemptMs, this.traits.minAttemptMs);
          const answer = await attemptOn(connection.transport, {
            timeoutMs: Math.min(leftMs, nextAttemptMs + connection.backoffMs),
            untilMs,
            signal,
            suspectAfterMs: limits.suspectAfterMs,
            native: limits.native,
          });
          if (name === "metadata") this.#onMetadataFrom(connection);
          this.#maxRequestBytes = Math.min(this.#maxRequestBytes, connection.transport.calls.maxRequestBytes);
          return answer;
        }
      } catch (error) {
        if (signal?.aborted || !(error instanceof ProtocolError)) throw error;
        const canAskAnother = error instanceof ConnectionError && node === undefined;
        if (!error.retriable) {
          if (!canAskAnother) throw error;
          // This address can never work. Go on with the others, unless they have all failed for good too.
          if (!this.#connections.anyUsable) throw this.#unusableError(name, error);
        }
        // `failure` is reported if the call times out. A connection error never replaces an earlier error, because a broker's error
        // response says more.
        failure = error instanceof ConnectionError ? (failure ?? error) : error;
        if (node === undefined && connection !== undefined) this.#connections.demote(connection);
        if (once) throw error;
        limits.onRetry?.(error);
        if (error.error === "REQUEST_TIMED_OUT") nextAttemptMs = Math.min(ATTEMPT_MS, 2 * nextAttemptMs);
        const pauseMs = backoffMs(random, attempt, RETRY);
        // Another broker is asked without a pause.
        if (!canAskAnother) await delay(clock, Math.min(pauseMs, Math.max(0, timeLeftMs())), signal);
      }
    }
  }

  /** Checks that a broker answers, and remembers the other brokers that it names.
   * @param limits `onRetry` may throw its error, to stop retrying before the timeout
   * @throws ProtocolError naming each address and why it cannot be reached; or the signal's reason */
  async connect(limits: CallLimits): Promise<void> {
    const { timeoutMs = this.requestTimeoutMs, silenceMs = timeoutMs, signal, onRetry } = limits;
    const value = { names: [], topicIds: [], allTopics: false, allowAutoCreation: false };
    try {
      const { brokers } = await this.call("metadata", { case: "metadata", value }, { ...limits, attemptMs: ANY_BROKER_ATTEMPT_MS });
      this.#connections.setFallbackBrokers(new Map(brokers.map(({ nodeId, host, port }) => [nodeId, { host, port }])));
    } catch (cause) {
      if (signal?.aborted || !(cause instanceof ProtocolError) || this.connectionErrors === null) throw cause;
      const within = cause.retriable && onRetry === undefined ? ` within ${Math.min(timeoutMs, silenceMs)} ms` : "";
      throw new ProtocolError(cause.error, `No broker can be reached${within}: ${this.connectionErrors}`, { cause });
    }
  }

  /** Whether the next call would find an open connection. */
  get isConnected(): boolean {
    return this.#protocol !== null && this.#connections.pick()?.transport.calls.isOpen === true;
  }

  /** The cluster is silent while no broker shows progress. */
  get progress(): Progress {
    return { silentMs: this.#connections.silentMs, roundTripMs: this.#connections.roundTripMs };
  }

  /** Adds the allowance for a distant cluster to the time for a few small requests. */
  withRoundTrips(limitMs: number): number {
    return withRoundTrips(limitMs, this.#connections.roundTripMs);
  }

  /** The monotonic time of the last progress, if a broker seems to be down; otherwise null. */
  get silentSinceMs(): number | null {
    return this.#connections.silentSinceMs;
  }

  get outage(): Outage | null {
    return this.#connections.outage;
  }

  /** What began by `startedByMs` has exceeded {@link outageTimeoutMs}. Every address was tried since, in case a broker is back. */
  get expiredByOutage(): { readonly startedByMs: number; readonly error: ConnectionError } | null {
    const outage = Number.isFinite(this.outageTimeoutMs) ? this.outage : null;
    return (
      outage && { startedByMs: Math.min(outage.confirmedMs, this.host.clock.monotonicMs() - this.outageTimeoutMs), error: outage.error }
    );
  }

  /** Undefined until a broker has named it. */
  get id(): string | undefined {
    return this.#connections.clusterId;
  }

  /** The reasons why brokers cannot be reached; null if there are none. */
  get connectionErrors(): string | null {
    return this.#connections.connectionErrors;
  }

  close(): void {
    this.#failureDetector.close();
    this.#closing.abort(new ClosedError("continue", "this client"));
    this.#connections.close();
  }

  #onConnectionFailure(): void {
    this.connectionFailureCount++;
    if (!this.closing.aborted) this.metadata.requestRefresh();
  }

  #onMetadataFrom(connection: BrokerConnection): void {
    this.#metadataSource = connection;
    if (connection.nodeId === null) this.#connections.onBootstrapped();
  }

  #rebootstrap(): void {
    this.#connections.rebootstrap();
    this.metadata.requestRefresh();
  }

  /** Refreshes the metadata. On a timeout it returns without an error, because {@link call} checks the time itself. */
  async #refreshMetadata(name: string, timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    const limit = deadline(this.host.clock, timeoutMs, name, signal);
    try {
      await abortable(this.metadata.refresh(), limit.signal);
    } catch (error) {
      if (!limit.signal.aborted || signal?.aborted) throw error;
    } finally {
      limit.cancel();
    }
  }

  /** Waits for as long as connecting advances. The connection is still completed after a timeout. */
  async #connectTo(connection: BrokerConnection, name: string, limits: AttemptLimits & { readonly untilMs: number }): Promise<void> {
    if (this.#protocol !== null && connection.transport.calls.isOpen) return;
    const { clock } = this.host;
    const { timeoutMs, untilMs, signal } = limits;
    const startedMs = clock.monotonicMs();
    const opening = this.#open(connection);
    for (let waitMs = timeoutMs; ;) {
      const limit = deadline(clock, waitMs, name, signal);
      try {
        return await abortable(opening, limit.signal);
      } catch (cause) {
        if (!limit.signal.aborted || signal?.aborted) throw cause;
        const nowMs = clock.monotonicMs();
        waitMs = Math.min(untilMs - nowMs, patienceLeftMs(connection.progress, timeoutMs, nowMs - startedMs));
        if (waitMs >= 1) continue;
        const why = `${name}: cannot connect to ${connection.label} within ${Math.round(timeoutMs)} ms`;
        throw connectionError(connection.label, why, { sent: false, error: "REQUEST_TIMED_OUT", cause });
      } finally {
        limit.cancel();
      }
    }
  }

  #createTransport(link: BrokerLink): Transport {
    assert(this.#protocol !== null, `A request to ${link.label} is sent before the protocol of the cluster is known`);
    return this.#protocol === "grpc" ? new GrpcTransport(link, this.#options) : new KafkaTransport(link, this.kafka, this.#options);
  }

  /** Opens the connection for calls. The first address that responds decides the protocol of the cluster. */
  async #open(connection: BrokerConnection): Promise<void> {
    if (this.#protocol === null) {
      const detected = await connection.detectProtocol();
      this.#protocol ??= detected;
      this.#warnOfKafkaOptions();
    }
    if (!this.closing.aborted) await connection.transport.calls.connect();
  }

  #warnOfKafkaOptions(): void {
    if (this.#protocol !== "grpc") return;
    for (const option of this.#options.kafkaOptions)
      this.warnOnce({ option }, `the option ${option} has no effect, because this client speaks gRPC, which does not use SASL`);
  }

  #unusableError(name: string, cause: ConnectionError): ConnectionError {
    return connectionError(cause.broker, `Cannot call ${name}: ${this.connectionErrors ?? cause.message}`, {
      sent: false,
      error: cause.error,
      cause,
    });
  }

  #timeoutError(name: string, timeoutMs: number, cause: ProtocolError | null): ProtocolError {
    const unreachable = cause === null || cause instanceof ConnectionError ? this.connectionErrors : null;
    const why = unreachable ?? cause?.message ?? "no broker answered";
    const hint = unreachable !== null ? `. Is a broker running at ${this.#connections.bootstrap.map(formatAddress).join(", ")}?` : "";
    return new ProtocolError(cause?.error ?? "REQUEST_TIMED_OUT", `Cannot call ${name} within ${Math.round(timeoutMs)} ms: ${why}${hint}`, {
      cause,
    });
  }
}
