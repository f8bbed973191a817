import type { pb } from "@ottla/protocol";
import type { RequestOptions } from "./pending-requests.ts";
import type { RequestStream, RequestStreamOptions } from "./request-stream.ts";

/** What an address speaks: Ottla's own gRPC, or the protocol of Apache Kafka. */
export type Protocol = "grpc" | "kafka";

type Call = Exclude<pb.CallRequest["call"], { case: undefined }>;
type Answer = Exclude<pb.CallResponse["answer"], { case: undefined }>;
type Values = { readonly [C in Call as C["case"]]: C["value"] };
type Answers = { readonly [A in Answer as A["case"]]: A["value"] };
export type CallName = Call["case"];
export type CallOf<K extends CallName> = Call & { readonly case: K; readonly value: CallValue<K> };
export type CallValue<K extends CallName> = Values[K];
export type AnswerTo<K extends CallName> = Answers[K];

export interface ProduceRequest extends Omit<pb.ProduceRequest, "correlationId"> {
  /** Whether the leaders add the partitions to the producer's transaction (KIP-890). Over gRPC they always do. */
  readonly addsPartitions: boolean;
}
export type FetchRequest = Omit<pb.FetchRequest, "correlationId">;

/** The limits of one attempt of a call. */
export interface AttemptLimits extends Omit<RequestOptions, "what"> {
  /** See `CallLimits.native`. */
  readonly native?: boolean | undefined;
}

/** A connection that opens at its first use, and again after it broke. */
export interface Channel {
  readonly isOpen: boolean;
  /** Infinity if the broker does not report it. */
  readonly maxRequestBytes: number;
  /** @throws ConnectionError */
  connect(): Promise<void>;
}

/** Requests are sent in the order of the calls. */
export interface ProduceChannel extends Channel {
  request(request: ProduceRequest, options: RequestOptions): Promise<pb.ProduceResponse>;
  /** Sends a request with `acks: 0` on the open channel. Resolves once flow control allows the next one. */
  post(request: ProduceRequest): Promise<void>;
  /** For a protocol without pings: tests a connection that has been idle, and closes it if it is dead. Null if no test is needed. */
  probeIfIdle?(): Promise<void> | null;
}

/**
 * The way to one broker in one protocol. The messages of `client.proto` are the client's model in both; each transport encodes them once,
 * in its own format. Requests reject with ConnectionError, ProtocolError or the reason of their signal.
 */
export interface Transport {
  readonly produce: ProduceChannel;
  /** The channel on which {@link call} begins. */
  readonly calls: Channel;
  /** Every stream that may have a request in flight. */
  readonly streams: Iterable<
    Pick<RequestStream<{ correlationId: number }>, "silentMs" | "hasPendingRequests" | "overdueMs" | "disconnectIfIdle" | "close">
  >;
  /** @param request called when the connection is open */
  fetch(request: () => FetchRequest, options: RequestOptions): Promise<pb.FetchResponse>;
  /** Makes one attempt. */
  call<K extends CallName>(name: K, call: CallOf<K>, limits: AttemptLimits): Promise<AnswerTo<K>>;
  /** Not a call, because a Kafka broker may have several directories. */
  describeLogDirs(limits: AttemptLimits): Promise<pb.DescribeLogDirsAnswer[]>;
}

/** The limits of one attempt to connect. */
export interface DialLimits {
  /** Ends the wait for the connection. It has no effect on a connection that is open. */
  readonly signal: AbortSignal;
  /** To be called after each step, such as the TLS handshake or a SASL round trip. It restarts the timeout. */
  readonly onProgress: () => void;
}

/** What a transport gets from the `BrokerConnection` that owns it, so that all its streams share one backoff and one state of health. */
export interface BrokerLink {
  /** Null for a bootstrap address. */
  readonly nodeId: number | null;
  readonly address: { readonly host: string; readonly port: number };
  readonly label: string;
  readonly streamOptions: Pick<
    RequestStreamOptions<never>,
    "broker" | "clock" | "roundTripMs" | "onOpen" | "onFrame" | "onRequest" | "onBroken"
  >;
  /** Whether the broker seems to be down. */
  readonly isSuspect: () => boolean;
  /** Runs `open` after the backoff, fails when a step of it takes too long, and records its failure.
   * @param onProgress called after each step
   * @throws ConnectionError */
  dial<T>(open: (limits: DialLimits) => Promise<T>, onProgress: () => void): Promise<T>;
  /** @throws ConnectionError if the broker belongs to another cluster than those before it */
  readonly checkCluster: (clusterId: string) => void;
}

/**
 * The metadata of a broker is outdated for at most this long. If brokers still report an older leader epoch or topic id after this time,
 * the client accepts the older value.
 */
export const MAX_STALE_MS = 10_000;

/** A broker gets less time than the client has, so that its error arrives before the client itself times out. */
export function timeoutForBroker(timeoutMs: number): number {
  return Math.ceil(timeoutMs * 0.9);
}
