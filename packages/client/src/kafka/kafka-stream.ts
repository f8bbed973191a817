import type { Address, Clock, Frame, Logger, Runtime } from "@ottla/runtime";
import { assert, kafka, ProtocolError } from "@ottla/protocol";
import type { Progress, RequestOptions } from "../transport/pending-requests.ts";
import { RequestStream } from "../transport/request-stream.ts";
import type { Security } from "../transport/security.ts";
import type { BrokerLink, Channel } from "../transport/transport.ts";
import type { ApiVersions } from "./connection/api-versions.ts";
import { openKafkaConnection } from "./connection/open.ts";
import type { RequestObserver } from "./request-observer.ts";

/** A broker's quota windows allow less by default. A longer time must not stall the client. */
const MAX_THROTTLE_MS = 60_000;
const THROTTLE_WARNING_EVERY_MS = 60_000;
/**
 * A connection that has been idle for this long is replaced, so that no request meets it just as the other side closes it. Kafka does that
 * after ten minutes, and the load balancers of cloud providers after four or more.
 */
const MAX_IDLE_MS = 210_000;
/** The network may forget a connection much sooner, as while a serverless process is frozen. A probe costs one round trip. */
const PROBE_AFTER_IDLE_MS = 5_000;
const PROBE_TIMEOUT_MS = 5_000;

/** An API as a client uses it: it writes `W` and reads `R`. */
export type ClientApi<W, R> = kafka.Api<unknown, never, W, R>;

/** A request, or a function that builds it for the negotiated version. */
export type Body<W> = W | ((version: number) => W);

/** The versions of an API that a request can be sent in. The highest one that the broker knows is used. */
export interface VersionLimits {
  readonly minVersion?: number | undefined;
  readonly maxVersion?: number | undefined;
}

export interface KafkaStreamOptions {
  readonly host: Runtime;
  readonly logger: Logger;
  readonly clientId: string;
  readonly security: Security;
  readonly producerIds: kafka.ProducerIdAliases;
  readonly observer: () => RequestObserver | null;
  /** Called with the versions of each new connection. */
  readonly onVersions: (versions: ApiVersions) => void;
}

interface ResponseFrame {
  readonly correlationId: number;
  readonly frame: Uint8Array;
}

/** One connection to a Kafka broker, which handles its requests one after the other. */
export class KafkaStream implements Channel {
  readonly maxRequestBytes = Number.POSITIVE_INFINITY;
  readonly #requests: RequestStream<ResponseFrame>;
  readonly #address: Address;
  readonly #observer: KafkaStreamOptions["observer"];
  readonly #label: string;
  readonly #clientId: string;
  readonly #producerIds: kafka.ProducerIdAliases;
  readonly #clock: Clock;
  readonly #logger: Logger;
  #versions: ApiVersions | null = null;
  #usedMs = 0;
  #probe: Promise<void> | null = null;
  #warnedMs = Number.NEGATIVE_INFINITY;

  constructor(link: BrokerLink, { host, logger, clientId, security, producerIds, observer, onVersions }: KafkaStreamOptions) {
    const { address, label, checkCluster } = link;
    this.#clock = host.clock;
    this.#logger = logger;
    this.#address = address;
    this.#observer = observer;
    this.#label = label;
    this.#clientId = clientId;
    this.#producerIds = producerIds;
    this.#requests = new RequestStream({
      ...link.streamOptions,
      dial: async (onProgress) => {
        const connection = await link.dial(
          (limits) => openKafkaConnection({ host, logger, address, label, clientId, security, checkCluster, ...limits }),
          onProgress,
        );
        this.#usedMs = host.clock.monotonicMs();
        this.#versions = connection.versions;
        onVersions(connection.versions);
        return connection;
      },
      decode: (frame) => ({ correlationId: correlationIdOf(frame), frame }),
    });
  }

  get isOpen(): boolean {
    return this.#requests.isOpen;
  }

  get silentMs(): number {
    return this.#requests.silentMs;
  }

  get hasPendingRequests(): boolean {
    return this.#requests.hasPendingRequests;
  }

  connect(): Promise<void> {
    return this.#requests.connect();
  }

  overdueMs(nowMs: number, progress: Progress): number | null {
    return this.#requests.overdueMs(nowMs, progress);
  }

  /** @throws ConnectionError; ProtocolError UNSUPPORTED_VERSION, or CORRUPT_MESSAGE for a malformed response; or the signal's reason */
  async request<W, R>(api: ClientApi<W, R>, body: Body<W>, options: RequestOptions & VersionLimits): Promise<R> {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#usedMs > MAX_IDLE_MS) this.#requests.disconnectIfIdle();
    this.#usedMs = nowMs;
    let version = -1;
    const encode = (correlationId: number): Frame => {
      version = this.#version(api, options);
      return this.#encode(api, version, correlationId, body);
    };
    const { frame } = await (this.#observer() === null ? this.#requests.request(encode, options) : this.#observe(api, encode, options));
    try {
      const response = kafka.decodeResponse(api, version, frame, (id) => this.#aliasOf(api, id)).body;
      this.#honorThrottling(api, response);
      return response;
    } catch (cause) {
      if (!(cause instanceof kafka.MalformedFrame)) throw cause;
      throw new ProtocolError("CORRUPT_MESSAGE", `Cannot read the response of ${this.#label}: ${cause.message}`, { cause });
    }
  }

  async #observe(
    api: kafka.Api,
    encode: (correlationId: number) => Frame,
    options: RequestOptions & VersionLimits,
  ): Promise<ResponseFrame> {
    const createdMs = this.#clock.wallMs();
    let report = (_responseBytes: number | null): void => {};
    try {
      const response = await this.#requests.request((correlationId) => {
        const [version, sentMs] = [this.#version(api, options), this.#clock.wallMs()];
        report = (responseBytes) =>
          this.#observer()?.({ broker: this.#address, api, version, correlationId, createdMs, sentMs, responseBytes });
        return encode(correlationId);
      }, options);
      report(response.frame.length);
      return response;
    } catch (error) {
      if (error instanceof ProtocolError && error.error === "REQUEST_TIMED_OUT") report(null);
      throw error;
    }
  }

  /** Sends a request that gets no response, on the open connection. */
  async post<W>(api: ClientApi<W, unknown>, body: Body<W>, limits: VersionLimits): Promise<void> {
    this.#usedMs = this.#clock.monotonicMs();
    const version = this.#version(api, limits);
    const sentMs = this.#clock.wallMs();
    await this.#requests.post(this.#encode(api, version, 0, body));
    this.#observer()?.({ broker: this.#address, api, version, correlationId: 0, createdMs: sentMs, sentMs, responseBytes: 0 });
  }

  /** Sends a harmless request on a connection that has been idle. Its timeout closes the connection. Never rejects. */
  probeIfIdle(): Promise<void> | null {
    const nowMs = this.#clock.monotonicMs();
    // Behind a pending request, a probe could time out on a connection that works.
    if (nowMs - this.#usedMs < PROBE_AFTER_IDLE_MS || this.hasPendingRequests) return this.#probe;
    const onEnded = (): void => {
      this.#probe = null;
      this.#usedMs = this.#clock.monotonicMs();
    };
    const software = { clientSoftwareName: "", clientSoftwareVersion: "" };
    const options = { what: "ApiVersions", timeoutMs: PROBE_TIMEOUT_MS, maxVersion: 2 };
    this.#probe = this.request(kafka.apis.apiVersions, software, options).then(onEnded, onEnded);
    return this.#probe;
  }

  disconnectIfIdle(): void {
    this.#requests.disconnectIfIdle();
  }

  close(): void {
    this.#requests.close();
  }

  /** A broker responds immediately to a client that exceeds its quota, and then reads nothing from the connection for a while (KIP-219). */
  #honorThrottling(api: kafka.Api, response: unknown): void {
    const throttleMs = typeof response === "object" && response !== null && "throttleTimeMs" in response ? response.throttleTimeMs : 0;
    if (typeof throttleMs !== "number" || throttleMs <= 0) return;
    this.#requests.pause(Math.min(throttleMs, MAX_THROTTLE_MS));
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#warnedMs < THROTTLE_WARNING_EVERY_MS) return;
    this.#warnedMs = nowMs;
    this.#logger.warn({ broker: this.#label, request: api.name, throttleMs }, "a broker throttles this client, which exceeds its quota");
  }

  #aliasOf({ key }: kafka.Api, producerId: bigint): number {
    const isOwn = key === kafka.apis.initProducerId.key || key === kafka.apis.endTxn.key;
    return isOwn ? this.#producerIds.remember(producerId) : this.#producerIds.aliasOf(producerId);
  }

  #encode<W>(api: ClientApi<W, unknown>, version: number, correlationId: number, body: Body<W>): Frame {
    const request = isBuilder(body) ? body(version) : body;
    return kafka.encodeRequest(api, version, { correlationId, clientId: this.#clientId }, request, this.#producerIds);
  }

  #version(api: kafka.Api, { minVersion = 0, maxVersion = Number.POSITIVE_INFINITY }: VersionLimits): number {
    assert(this.#versions !== null, `${api.name} is encoded before the connection to ${this.#label} is open`);
    const range = this.#versions.range(api);
    if (range !== null && range[1] >= minVersion && range[0] <= maxVersion) return Math.min(range[1], maxVersion);
    const has = range === null ? "does not support it" : `has only versions ${range[0]} to ${range[1]}`;
    const needed = minVersion > 0 ? ` in version ${minVersion} or later` : "";
    throw new ProtocolError("UNSUPPORTED_VERSION", `Cannot send ${api.name}${needed}: ${this.#label} ${has}`, { notAppended: true });
  }
}

function isBuilder<W>(body: Body<W>): body is (version: number) => W {
  return typeof body === "function";
}

function correlationIdOf(frame: Uint8Array): number {
  if (frame.byteLength < 4) throw new kafka.MalformedFrame(`it sent a response of ${frame.byteLength} bytes, which is too short`);
  return new DataView(frame.buffer, frame.byteOffset, frame.byteLength).getInt32(0);
}
