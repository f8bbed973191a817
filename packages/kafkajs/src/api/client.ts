import type { Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import type { logLevel } from "./enums.ts";

/** A value that programs written for kafkajs use without a check of its type. */
// oxlint-disable-next-line typescript/no-explicit-any
export type Unchecked = any;

export interface KafkaConfig {
  /** Addresses as `host:port`. */
  brokers: string[] | BrokersFunction;
  clientId?: string;
  ssl?: boolean | ConnectionOptions;
  sasl?: SASLOptions | Mechanism;
  socketFactory?: ISocketFactory;
  /** 30 000 ms by default. */
  requestTimeout?: number;
  retry?: RetryOptions;
  /** The environment variable KAFKAJS_LOG_LEVEL overrides it. */
  logLevel?: logLevel;
  logCreator?: logCreator;
  /** No effect. */
  connectionTimeout?: number;
  /** No effect. */
  authenticationTimeout?: number;
  /** No effect. */
  reauthenticationThreshold?: number;
  /** No effect: every request has a timeout. */
  enforceRequestTimeout?: boolean;
}

export type BrokersFunction = () => Promise<string[]> | string[];
export type ISocketFactory = (target: ISocketFactoryArgs) => Socket;

export interface ISocketFactoryArgs extends HostAndPort {
  ssl: ConnectionOptions;
  onConnect: () => void;
}

interface HostAndPort {
  host: string;
  port: number;
}

/** A consumer's callback is retried after each of these waits. Requests are retried for as long as the waits take together. */
export interface RetryOptions {
  /** 5 by default. */
  retries?: number;
  /** The first wait, 300 ms by default. */
  initialRetryTime?: number;
  /** From one wait to the next, 2 by default. */
  multiplier?: number;
  /** The longest wait, 30 000 ms by default. */
  maxRetryTime?: number;
  /** The jitter, 0.2 by default. */
  factor?: number;
  /** Decides whether a consumer restarts once its retries are used up. */
  restartOnFailure?: (error: Error) => Promise<boolean>;
}

export type SASLOptions =
  | PasswordOptions<"plain">
  | PasswordOptions<"scram-sha-256">
  | PasswordOptions<"scram-sha-512">
  | { mechanism: "oauthbearer"; oauthBearerProvider: () => Promise<OauthbearerProviderResponse> }
  | { mechanism: "aws"; authorizationIdentity: string; accessKeyId: string; secretAccessKey: string; sessionToken?: string };

type PasswordOptions<Name> = { mechanism: Name; username: string; password: string };
export type SASLMechanism = SASLOptions["mechanism"];
export type SASLMechanismOptions<Name> = Extract<SASLOptions, { mechanism: Name }>;
export type SASLMechanismOptionsMap = { [Name in SASLMechanism]: Omit<SASLMechanismOptions<Name>, "mechanism"> };

export interface OauthbearerProviderResponse {
  /** The token. */
  value: string;
  extensions?: Record<string, string>;
}

/** A SASL mechanism that the program implements. */
export interface Mechanism {
  mechanism: string;
  authenticationProvider: (connection: AuthenticationProviderArgs) => Authenticator;
}

export interface Authenticator {
  authenticate: () => Promise<void>;
}

export interface AuthenticationProviderArgs extends HostAndPort {
  logger: Logger;
  saslAuthenticate: <Parsed>(step: SaslAuthenticateArgs<Parsed>) => Promise<Parsed | void>;
}

/** One round trip. The encoded request and the raw response both begin with their length in four bytes. */
export interface SaslAuthenticateArgs<Parsed> {
  request: { encode: () => Promise<Buffer> | Buffer };
  response?: { decode: (raw: Buffer) => Promise<Buffer> | Buffer; parse: (decoded: Buffer) => Parsed };
}

export type SaslAuthenticationRequest = SaslAuthenticateArgs<unknown>["request"];
export type SaslAuthenticationResponse<Parsed> = NonNullable<SaslAuthenticateArgs<Parsed>["response"]>;

export type Logger = Record<"debug" | "info" | "warn" | "error", (message: string, fields?: object) => void> & {
  namespace: (name: string, level?: logLevel) => Logger;
  setLogLevel: (level: logLevel) => void;
};

export type logCreator = (level: logLevel) => (entry: LogEntry) => void;

export interface LogEntry {
  level: logLevel;
  /** The name of the level. */
  label: string;
  namespace: string;
  log: LoggerEntryContent;
}

export interface LoggerEntryContent extends Record<string, Unchecked> {
  readonly message: string;
  readonly timestamp: string;
}

/** What a producer, a consumer and an admin have in common. */
export interface Connectable {
  connect(): Promise<void>;
  disconnect(): Promise<void>;
  logger(): Logger;
}

export type TopicPartition = { topic: string; partition: number };
export type TopicPartitions = { topic: string; partitions: number[] };
export type PartitionOffset = { partition: number; offset: string };
export type TopicPartitionOffset = TopicPartition & PartitionOffset;
export type TopicPartitionOffsetAndMetadata = TopicPartitionOffset & { metadata?: string | null };
export type TopicOffsets = { topic: string; partitions: PartitionOffset[] };
export type Offsets = { topics: TopicOffsets[] };
export type OffsetsByTopicPartition = Offsets;

export type PartitionMetadata = {
  partitionId: number;
  /** -1 if there is none. */
  leader: number;
  replicas: number[];
  isr: number[];
  offlineReplicas?: number[];
  partitionErrorCode: number;
};

/** A header that occurs more than once is a list. */
export interface IHeaders {
  [name: string]: string | Buffer | (string | Buffer)[] | undefined;
}
