// Errors of kafkajs's inner workings. This package never throws them, but programs import them, for `instanceof` and for their mocks.
import {
  KafkaJSConnectionError,
  KafkaJSError,
  KafkaJSMetadataNotLoaded,
  KafkaJSNonRetriableError,
  KafkaJSProtocolError,
} from "./errors.ts";
import type { KafkaJSStaleTopicMetadataAssignmentMetadata } from "./unused-types.ts";

type Source = Error | string;

export class KafkaJSConnectionClosedError extends KafkaJSConnectionError {
  override name = "KafkaJSConnectionClosedError";
  declare readonly host: string;
  declare readonly port: number;

  constructor(source: Source, { host, port }: Partial<KafkaJSConnectionClosedError> = {}) {
    super(source, { broker: `${host}:${port}` });
    Object.assign(this, { host, port });
  }
}

export class KafkaJSTopicMetadataNotLoaded extends KafkaJSMetadataNotLoaded {
  override name = "KafkaJSTopicMetadataNotLoaded";
  declare readonly topic: string;

  constructor(source: Source, { topic }: Partial<KafkaJSTopicMetadataNotLoaded> = {}) {
    super(source);
    Object.assign(this, { topic });
  }
}

export class KafkaJSStaleTopicMetadataAssignment extends KafkaJSError {
  override name = "KafkaJSStaleTopicMetadataAssignment";
  declare readonly topic: string;
  declare readonly unknownPartitions: number;

  constructor(
    source: Source,
    { topic, unknownPartitions }: Partial<KafkaJSStaleTopicMetadataAssignment> | KafkaJSStaleTopicMetadataAssignmentMetadata = {},
  ) {
    super(source);
    Object.assign(this, { topic, unknownPartitions });
  }
}

export class KafkaJSMemberIdRequired extends KafkaJSProtocolError {
  override name = "KafkaJSMemberIdRequired";
}

export class KafkaJSNoBrokerAvailableError extends KafkaJSError {
  override name = "KafkaJSNoBrokerAvailableError";
}

export class KafkaJSGroupCoordinatorNotFound extends KafkaJSNonRetriableError {
  override name = "KafkaJSGroupCoordinatorNotFound";
}

export class KafkaJSPartialMessageError extends KafkaJSNonRetriableError {
  override name = "KafkaJSPartialMessageError";
}

export class KafkaJSUnsupportedMagicByteInMessageSet extends KafkaJSNonRetriableError {
  override name = "KafkaJSUnsupportedMagicByteInMessageSet";
}

export class KafkaJSInvariantViolation extends KafkaJSNonRetriableError {
  override name = "KafkaJSInvariantViolation";
}

export class KafkaJSTimeout extends KafkaJSNonRetriableError {
  override name = "KafkaJSTimeout";
}

export class KafkaJSLockTimeout extends KafkaJSTimeout {
  override name = "KafkaJSLockTimeout";
}

export class KafkaJSInvalidVarIntError extends KafkaJSNonRetriableError {}
export class KafkaJSInvalidLongError extends KafkaJSNonRetriableError {}
export class KafkaJSFetcherRebalanceError extends Error {}
