// Each class spells out its name: programs compare it, and a minifier renames classes.
import type { PartitionMetadata } from "./client.ts";

/** A message, or the error to take it from. */
type Source =
  | string
  | { message: string; detail?: string | undefined; helpUrl?: string | undefined; retriable?: boolean; type?: string; code?: unknown };

function fieldsOf(source: Source): Exclude<Source, string> {
  return typeof source === "object" && source !== null ? source : { message: source };
}

export class KafkaJSError extends Error {
  override name = "KafkaJSError";
  /** A consumer whose callback throws an error that is not retriable crashes, and does not restart. */
  readonly retriable: boolean;
  declare readonly helpUrl?: string;
  /** What has failed and why, if `message` is only the standard message of an error code. kafkajs lacks this property. */
  declare readonly detail?: string;
  declare readonly cause?: Error;

  constructor(source: Source = "", { retriable = true, cause }: KafkaJSErrorMetadata = {}) {
    super(fieldsOf(source).message, { cause });
    this.retriable = retriable;
    const { helpUrl, detail } = fieldsOf(source);
    Object.assign(this, { helpUrl }, detail && { detail });
  }
}

export interface KafkaJSErrorMetadata {
  retriable?: boolean | undefined;
  cause?: unknown;
  topic?: string;
  partitionId?: number;
  metadata?: PartitionMetadata;
}

export class KafkaJSNonRetriableError extends KafkaJSError {
  override name = "KafkaJSNonRetriableError";

  constructor(source: Source = "", { cause }: { cause?: unknown } = {}) {
    super(source, { retriable: false, cause });
  }
}

/** `cause` is the error of the last attempt. */
export class KafkaJSNumberOfRetriesExceeded extends KafkaJSNonRetriableError {
  override name = "KafkaJSNumberOfRetriesExceeded";
  declare readonly stack: string;
  readonly retryCount: number;
  readonly retryTime: number;

  constructor(cause: Source, { retryCount, retryTime } = { retryCount: 0, retryTime: 0 }) {
    super(cause, { cause });
    this.retryCount = retryCount;
    this.retryTime = retryTime;
  }
}

/** An error code of a broker. */
export class KafkaJSProtocolError extends KafkaJSError {
  override name = "KafkaJSProtocolError";
  declare readonly type: string;
  declare readonly code: number;

  constructor(source: Source, options: { retriable?: boolean } = {}) {
    const { type, code, retriable } = fieldsOf(source);
    super(source, { retriable: options.retriable ?? retriable });
    Object.assign(this, { type, code });
  }
}

export class KafkaJSConnectionError extends KafkaJSError {
  override name = "KafkaJSConnectionError";
  declare readonly broker: string;
  declare readonly code: string | undefined;

  constructor(source: Source, { broker, code }: Partial<KafkaJSConnectionError> = {}) {
    super(source);
    Object.assign(this, { broker, code });
  }
}

export class KafkaJSRequestTimeoutError extends KafkaJSError {
  override name = "KafkaJSRequestTimeoutError";
  declare readonly broker: string;
  declare readonly correlationId: number;
  declare readonly createdAt: number;
  declare readonly sentAt: number;
  declare readonly pendingDuration: number;

  constructor(source: Source, { broker, correlationId, createdAt, sentAt, pendingDuration }: Partial<KafkaJSRequestTimeoutError> = {}) {
    super(source);
    Object.assign(this, { broker, correlationId, createdAt, sentAt, pendingDuration });
  }
}

export class KafkaJSSASLAuthenticationError extends KafkaJSNonRetriableError {
  override name = "KafkaJSSASLAuthenticationError";
}

export class KafkaJSServerDoesNotSupportApiKey extends KafkaJSNonRetriableError {
  override name = "KafkaJSServerDoesNotSupportApiKey";
  declare readonly apiKey: number;
  declare readonly apiName: string;

  constructor(source: Source, { apiKey, apiName }: Partial<KafkaJSServerDoesNotSupportApiKey> = {}) {
    super(source);
    Object.assign(this, { apiKey, apiName });
  }
}

export class KafkaJSOffsetOutOfRange extends KafkaJSProtocolError {
  override name = "KafkaJSOffsetOutOfRange";
  declare readonly topic: string;
  declare readonly partition: number;

  constructor(source: Source, { topic, partition }: Partial<KafkaJSOffsetOutOfRange> = {}) {
    super(source);
    Object.assign(this, { topic, partition });
  }
}

export class KafkaJSNotImplemented extends KafkaJSNonRetriableError {
  override name = "KafkaJSNotImplemented";
}

export class KafkaJSBrokerNotFound extends KafkaJSError {
  override name = "KafkaJSBrokerNotFound";
}

export class KafkaJSMetadataNotLoaded extends KafkaJSError {
  override name = "KafkaJSMetadataNotLoaded";
}
