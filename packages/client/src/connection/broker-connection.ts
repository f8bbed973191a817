import {
  type Address,
  backoffMs,
  deadline,
  delay,
  isSameAddress,
  type Logger,
  messageOf,
  NetworkError,
  patienceLeftMs,
  type Runtime,
  stallDeadline,
  type Traffic,
} from "@ottla/runtime";
import { formatAddress, ProtocolError, services } from "@ottla/protocol";
import { ConnectionError, connectionError } from "../errors.ts";
import { detectProtocol } from "../kafka/detect-protocol.ts";
import { LONGEST_CONNECT_MS, type Traits } from "../transport/traits.ts";
import { type Progress, withRoundTrips } from "../transport/pending-requests.ts";
import { MAX_FRAME_BYTES } from "../transport/request-stream.ts";
import type { BrokerLink, DialLimits, ProduceChannel, Protocol, Transport } from "../transport/transport.ts";
import type { Security } from "../transport/security.ts";
import {
  closesAtOnce,
  unreachableReason,
  explainUnusableAddress,
  mayRejectCertificate,
  tlsRequiredError,
} from "../transport/connect-errors.ts";

/** The backoff from the second retry on. The first retry comes at once, because most often a process has just been restarted. */
const RECONNECT_BACKOFF = { firstMs: 20, maxMs: 500 };
/**
 * The least time for a step of connecting once the address has accepted the TCP connection. Such a step can take two round trips of a link
 * that is not measured yet: a TLS 1.2 handshake does, and so does the first response through a proxy or tunnel.
 */
const LATER_STEP_MS = 4_000;
/** TLS without a client certificate or custom authorities, to probe whether an address speaks TLS. */
const NO_KEYS = {};

export interface BrokerConnectionOptions {
  readonly host: Runtime;
  readonly logger: Logger;
  /** Called at the first request, when the protocol of the cluster is known. */
  readonly createTransport: (link: BrokerLink) => Transport;
  readonly traits: () => Traits;
  readonly bootstrap: readonly Address[];
  readonly security: Security;
  /** null for a bootstrap address, where any node may answer. */
  readonly nodeId: number | null;
  readonly address: Address;
  /** Called when a stream failed: the metadata may be outdated. */
  readonly onFailure: () => void;
  /** The round trip to other brokers, which is assumed for this one until a stream to it has been opened. */
  readonly assumedRoundTripMs: () => number;
  /** Called when a stream to the broker has been opened. */
  readonly onOpen: (traffic: Traffic) => void;
  /** Called with each frame from the broker. */
  readonly onFrame: () => void;
  /** Called when a request begins to wait for this broker. */
  readonly onRequest: () => void;
  /** Checks the cluster id of a broker; returns an error text if it belongs to another cluster. */
  readonly checkCluster: (clusterId: string, label: string) => string | null;
}

/** The connection to one broker: its transport, the backoff after failures, and whether the broker responds. */
export class BrokerConnection {
  readonly nodeId: number | null;
  readonly address: Address;
  /** The name of the broker in error texts, such as `broker 1 (localhost:9093)`. */
  readonly label: string;
  /** The monotonic time of the last frame from the broker. */
  heardMs = Number.NEGATIVE_INFINITY;
  /** The monotonic time of the last attempt to connect. */
  triedMs = Number.NEGATIVE_INFINITY;
  /**
   * The monotonic time at which connecting last advanced. A step that another attempt has already reached, without a response since, does
   * not count: a frozen broker's machine accepts one connection after the other.
   */
  advancedMs = Number.NEGATIVE_INFINITY;
  /**
   * After an outdated or failed response a broker is demoted: it becomes the last choice for requests that any broker can answer. 0 if it
   * never was; a higher value means a more recent demotion. See `BrokerConnections.demote`.
   */
  demotion = 0;
  /** Why the broker cannot be reached; null if it can. */
  failure: ConnectionError | null = null;
  /** The monotonic time of the last failure. */
  failedMs = Number.NEGATIVE_INFINITY;
  /** Whether an attempt to connect has ever failed, or a stream has broken under a request. */
  hasEverFailed = false;
  readonly #options: BrokerConnectionOptions;
  readonly #closing = new AbortController();
  #transport: Transport | null = null;
  #detection: Promise<Protocol> | null = null;
  #failures = 0;
  /**
   * Whether a stream broke with requests in flight, and the broker has sent nothing since. A new connection alone does not prove that the
   * broker runs, because the operating system accepts connections for a suspended process too.
   */
  #lostResponses = false;
  #diallingSinceMs: number | null = null;
  /** The most steps that an attempt to connect has completed since the last frame. */
  #furthestStep = 0;
  /** That of the newest stream, even if it has ended. */
  #traffic: Traffic | null = null;
  /** The monotonic time at which the reconnect backoff ends. */
  #readyMs = Number.NEGATIVE_INFINITY;

  constructor(options: BrokerConnectionOptions) {
    this.#options = options;
    this.nodeId = options.nodeId;
    this.address = options.address;
    this.label = options.nodeId === null ? formatAddress(options.address) : `broker ${options.nodeId} (${formatAddress(options.address)})`;
  }

  get transport(): Transport {
    this.#transport ??= this.#options.createTransport(this.#link());
    return this.#transport;
  }

  get produce(): ProduceChannel {
    return this.transport.produce;
  }

  /** @throws ConnectionError */
  detectProtocol(): Promise<Protocol> {
    const { host, security, bootstrap } = this.#options;
    const { address, label } = this;
    const others = bootstrap.filter((other) => other !== address);
    // The first attempt is short, so that a dead address is soon reported. Later ones leave time for a distant Kafka.
    const connectMs = this.#failures === 0 ? this.#options.traits().connectMs : LONGEST_CONNECT_MS;
    this.#detection ??= this.#dial(
      (limits) => detectProtocol({ host, address, label, tls: security.tls, ...limits }, others),
      () => {},
      connectMs,
    )
      .then((protocol) => {
        // The address has responded, so all steps of the connection that follows are new.
        this.#furthestStep = 0;
        return protocol;
      })
      .finally(() => (this.#detection = null));
    return this.#detection;
  }

  /** How long the next attempt to connect waits after failures. */
  get backoffMs(): number {
    return Math.max(0, this.#readyMs - this.#options.host.clock.monotonicMs());
  }

  get roundTripMs(): number {
    return this.#traffic?.roundTripMs ?? this.#options.assumedRoundTripMs();
  }

  /** The broker is silent while no bytes move on any of its streams, and connecting does not advance. */
  get progress(): Progress {
    // The first step is the TCP connection, which the operating system accepts for a frozen broker too.
    const advancedMs = this.#furthestStep > 1 ? this.advancedMs : Number.NEGATIVE_INFINITY;
    let silentMs = this.#options.host.clock.monotonicMs() - Math.max(this.heardMs, advancedMs);
    for (const stream of this.#transport?.streams ?? []) silentMs = Math.min(silentMs, stream.silentMs);
    return { silentMs, roundTripMs: this.roundTripMs };
  }

  /** Whether a request waits for this broker, or for a connection to it. */
  get hasPendingRequests(): boolean {
    return this.#diallingSinceMs !== null || [...(this.#transport?.streams ?? [])].some((stream) => stream.hasPendingRequests);
  }

  /** Whether a stream is open or being opened. */
  get isInUse(): boolean {
    return this.hasPendingRequests || [...(this.#transport?.streams ?? [])].some((stream) => Number.isFinite(stream.silentMs));
  }

  /**
   * Whether the broker seems to be down: the last connection failed, or a request has waited too long while no bytes moved. Other brokers
   * are preferred then.
   */
  get suspect(): boolean {
    if (this.failure !== null || this.#lostResponses) return true;
    const { dialSuspectMs, extraSilenceMs } = this.#options.traits();
    const nowMs = this.#options.host.clock.monotonicMs();
    const { progress } = this;
    if (this.#diallingSinceMs !== null && patienceLeftMs(progress, dialSuspectMs, nowMs - this.#diallingSinceMs) < 0) return true;
    return [...(this.#transport?.streams ?? [])].some((stream) => (stream.overdueMs(nowMs, progress) ?? 0) > extraSilenceMs);
  }

  /** The next request on each opens it again. */
  disconnectIdleStreams(): void {
    for (const stream of this.#transport?.streams ?? []) stream.disconnectIfIdle();
  }

  close(): void {
    this.#closing.abort(connectionError(this.label, `The connection to ${this.label} was closed by this client`, { sent: false }));
    for (const stream of this.#transport?.streams ?? []) stream.close();
  }

  #link(): BrokerLink {
    const { nodeId, address, label } = this;
    const { clock } = this.#options.host;
    return {
      nodeId,
      address,
      label,
      isSuspect: () => this.suspect,
      dial: (open, onProgress) => this.#dial(open, onProgress),
      checkCluster: (clusterId) => {
        const message = this.#options.checkCluster(clusterId, label);
        if (message !== null) throw this.#recordFailure(connectionError(label, message, { sent: false, error: "INCONSISTENT_CLUSTER_ID" }));
      },
      streamOptions: {
        broker: label,
        clock,
        roundTripMs: () => this.roundTripMs,
        onOpen: (traffic) => {
          this.#traffic = traffic;
          this.#options.onOpen(traffic);
        },
        onRequest: this.#options.onRequest,
        onFrame: () => {
          this.heardMs = clock.monotonicMs();
          this.failure = null;
          this.#lostResponses = false;
          this.#failures = 0;
          this.#furthestStep = 0;
          this.#options.onFrame();
        },
        onBroken: (hadFrames, lostResponses) => {
          this.#lostResponses ||= lostResponses;
          this.hasEverFailed ||= lostResponses;
          // A stream on which the broker has responded is reopened at once. One that broke without a response counts as a failed attempt
          // to connect.
          if (!hadFrames) this.#startBackoff();
          this.#options.onFailure();
        },
      },
    };
  }

  async #dial<T>(open: (limits: DialLimits) => Promise<T>, onStep: () => void, stepMs = this.#options.traits().connectMs): Promise<T> {
    const { clock } = this.#options.host;
    if (this.backoffMs > 0) await delay(clock, this.backoffMs, this.#closing.signal);
    this.#closing.signal.throwIfAborted();
    const what = `Connecting to ${this.label}`;
    const firstStepMs = withRoundTrips(stepMs, this.roundTripMs);
    const stall = stallDeadline(clock, Math.max(firstStepMs, LATER_STEP_MS), what, this.#closing.signal);
    const firstStep = deadline(clock, firstStepMs, what);
    let steps = 0;
    const limits = {
      signal: AbortSignal.any([stall.signal, firstStep.signal]),
      onProgress: (): void => {
        firstStep.cancel();
        stall.onProgress();
        this.#onConnectStep(++steps);
        onStep();
      },
    };
    this.triedMs = clock.monotonicMs();
    this.#diallingSinceMs ??= this.triedMs;
    this.#options.onRequest();
    try {
      const opened = await open(limits);
      limits.onProgress();
      return opened;
    } catch (cause) {
      throw cause instanceof ConnectionError ? cause : this.#recordFailure(await this.#failureOf(cause, limits));
    } finally {
      this.#diallingSinceMs = null;
      firstStep.cancel();
      stall.cancel();
    }
  }

  #onConnectStep(step: number): void {
    if (step <= this.#furthestStep) return;
    this.#furthestStep = step;
    this.advancedMs = this.#options.host.clock.monotonicMs();
  }

  async #failureOf(cause: unknown, limits: DialLimits): Promise<ConnectionError> {
    if (cause instanceof ProtocolError) return connectionError(this.label, cause.message, { sent: false, error: cause.error, cause });
    const reason = cause instanceof NetworkError ? cause.reason.code : undefined;
    const { security, host } = this.#options;
    const expiry = cause instanceof NetworkError && mayRejectCertificate(cause) ? security.tls?.explainExpiry(host.clock.wallMs()) : null;
    if (typeof expiry === "string") return this.#expiredCertificateError(expiry, cause);
    // Set if retrying at this address does not help, for example because the login was refused.
    let unusable = cause instanceof NetworkError ? explainUnusableAddress(this.label, security.identityLabel, cause) : null;
    if (cause instanceof NetworkError && closesAtOnce(cause) && (await this.#requiresTls(limits))) unusable = tlsRequiredError(this.label);
    if (unusable !== null) return connectionError(this.label, unusable.message, { sent: false, error: unusable.error, reason, cause });
    const why = cause instanceof NetworkError ? unreachableReason(cause) : messageOf(cause);
    return connectionError(this.label, `Cannot connect to ${this.label}: ${why}${this.#advertisedHint(cause)}`, {
      sent: false,
      reason,
      cause,
    });
  }

  /** Also logs the error. Open connections to other brokers keep working, so the application might never see a call fail with it. */
  #expiredCertificateError(expiry: string, cause: unknown): ConnectionError {
    const message = `Cannot connect to ${this.label}: ${expiry}`;
    if (this.failure?.message !== message) this.#options.logger.error({ broker: this.label, code: "SSL_HANDSHAKE_FAILED" }, message);
    return connectionError(this.label, message, { sent: false, error: "SSL_HANDSHAKE_FAILED", cause });
  }

  /** Whether this is an address that a Kafka broker advertises, and that has never worked. */
  get isUnprovenAdvertisement(): boolean {
    const { traits, bootstrap } = this.#options;
    return traits().hasAdvertisedListeners && this.heardMs < 0 && !bootstrap.some((each) => isSameAddress(each, this.address));
  }

  #advertisedHint(cause: unknown): string {
    if (!(cause instanceof NetworkError) || !this.isUnprovenAdvertisement) return "";
    return " (the broker advertises this address; if it is wrong, change the broker's advertised.listeners)";
  }

  /**
   * Probes whether the address has closed a plaintext connection because it expects TLS, by connecting with TLS. A failed handshake, as
   * with an untrusted certificate, also counts as yes. False if this client already uses TLS.
   */
  async #requiresTls(limits: DialLimits): Promise<boolean> {
    const { host, security } = this.#options;
    if (security.tls !== null) return false;
    try {
      const tls = { keys: () => NO_KEYS };
      (await host.network.dial(this.address, services.call, { attributes: {}, maxFrameBytes: MAX_FRAME_BYTES, tls, ...limits })).close();
      return true;
    } catch (error) {
      return error instanceof NetworkError && error.reason.code === "TLS_FAILED";
    }
  }

  #recordFailure(failure: ConnectionError): ConnectionError {
    this.#startBackoff();
    if (this.failure === null && !this.#closing.signal.aborted) {
      const { message: error, retriable } = failure;
      const what = retriable ? "cannot reach a broker; trying again" : "this client cannot use an address";
      this.#options.logger.warn({ broker: this.label, error, retriable }, what);
    }
    this.failure = failure;
    this.hasEverFailed = true;
    this.failedMs = this.#options.host.clock.monotonicMs();
    this.#options.onFailure();
    return failure;
  }

  #startBackoff(): void {
    const { clock, random } = this.#options.host;
    this.#failures++;
    this.#readyMs = clock.monotonicMs() + (this.#failures === 1 ? 0 : backoffMs(random, this.#failures - 1, RECONNECT_BACKOFF));
  }
}
