import { messageOf } from "@ottla/runtime";
import { ProtocolError, type ErrorName, type ErrorDetails } from "@ottla/protocol";
import type { RecordMetadata } from "./records.ts";

/** An invalid option or argument. It is thrown before anything is sent. */
export class OptionError extends Error {
  readonly option: string;

  constructor(option: string, message: string) {
    super(message);
    this.name = "OptionError";
    this.option = option;
  }
}

/**
 * A client, producer, consumer or transaction was used after it was closed or finished. Also thrown if two loops read one consumer at the
 * same time.
 */
export class ClosedError extends Error {
  constructor(action: string, what: string, state = "closed") {
    super(`Cannot ${action}: ${what} is ${state}`);
    this.name = "ClosedError";
  }
}

/**
 * Throw this from `eachRecord` or `eachBatch` when another attempt cannot succeed. The remaining attempts of `retry` are skipped, so the
 * record goes to `deadLetterTopic` immediately. Without that option a job is discarded, and the `run` of an ordinary consumer rejects.
 */
export class UnrecoverableError extends Error {
  constructor(message = "the callback has rejected this record", options?: ErrorOptions) {
    super(message, options);
    this.name = "UnrecoverableError";
  }
}

/**
 * Whether a callback has thrown an {@link UnrecoverableError}. The name counts too, because the class may come from another copy of this
 * package, or from the library that the callback was written for.
 */
export function isUnrecoverable(error: unknown): boolean {
  if (error instanceof UnrecoverableError) return true;
  return typeof error === "object" && error !== null && "name" in error && error.name === "UnrecoverableError";
}

/** A connection to a broker could not be opened, or broke before the answer came. */
export class ConnectionError extends ProtocolError {
  readonly broker: string;
  /** Whether the request was sent. If not, it had no effect. */
  readonly sent: boolean;
  /**
   * The code of the underlying network error, such as `TLS_FAILED`, or the code with which the broker closed the stream; undefined if there
   * is none.
   */
  readonly reason: string | undefined;

  constructor(
    broker: string,
    sent: boolean,
    message: string,
    options: { error?: ErrorName; reason?: string | undefined; cause?: unknown } = {},
  ) {
    super(options.error ?? errorOfReason(options.reason), message, { cause: options.cause, notAppended: !sent });
    this.name = "ConnectionError";
    this.broker = broker;
    this.sent = sent;
    this.reason = options.reason;
  }
}

/** Creates a {@link ConnectionError}, with `sent` as a named option. */
export function connectionError(
  broker: string,
  message: string,
  { sent, ...options }: { sent: boolean; error?: ErrorName; reason?: string | undefined; cause?: unknown },
): ConnectionError {
  return new ConnectionError(broker, sent, message, options);
}

/** Two reasons have an error code of their own: another node answered at the address, or the two sides share no protocol version. */
function errorOfReason(reason: string | undefined): ErrorName {
  return reason === "WRONG_NODE" || reason === "UNSUPPORTED_PROTOCOL" ? reason : "NETWORK_EXCEPTION";
}

/** A record that was not acknowledged. `outcome` says whether it may be in the log:
 * `not-appended`: it is certainly not in the log and may be sent again;
 * `unknown`: it may be in the log (a timeout, a connection that broke): sending it again may duplicate it. */
export class ProduceError extends ProtocolError {
  readonly topic: string;
  /** null if no partition was chosen yet. */
  readonly partition: number | null;
  readonly outcome: "not-appended" | "unknown";

  constructor(
    error: ErrorName,
    topic: string,
    partition: number | null,
    outcome: "not-appended" | "unknown",
    message: string,
    cause?: unknown,
  ) {
    super(error, message, { cause, notAppended: outcome === "not-appended" });
    this.name = "ProduceError";
    this.topic = topic;
    this.partition = partition;
    this.outcome = outcome;
  }
}

/** Some records of a `sendAll` were not acknowledged. */
export class SendAllError extends ProduceError {
  // Private, with a getter, so that printing the error does not print thousands of outcomes.
  readonly #results: readonly (RecordMetadata | ProduceError)[];

  constructor(topic: string, first: ProduceError, results: readonly (RecordMetadata | ProduceError)[]) {
    const failures = results.filter((result) => result instanceof ProduceError);
    const index = results.indexOf(first);
    const unknown = failures.some(({ outcome }) => outcome === "unknown");
    super(
      first.error,
      topic,
      first.partition,
      unknown ? "unknown" : "not-appended",
      `${failures.length} of ${results.length} records were not acknowledged; the first is records[${index}]: ${first.message}`,
      first,
    );
    this.name = "SendAllError";
    this.#results = results;
  }

  /** The outcome of each record, in the order of the records. */
  get results(): readonly (RecordMetadata | ProduceError)[] {
    return this.#results;
  }
}

/**
 * A transaction that was aborted, or whose commit the cluster did not confirm. Errors of the callback and of records that it sent are not
 * wrapped in it.
 */
export class TransactionError extends ProtocolError {
  readonly transactionalId: string;
  /**
   * `aborted`: consumers with `read_committed` get none of its records. `unknown`: they get all or none, because the cluster did not
   * confirm the commit in time.
   */
  readonly outcome: "aborted" | "unknown";

  constructor(error: ErrorName, transactionalId: string, outcome: "aborted" | "unknown", message: string, cause?: unknown) {
    super(error, message, { cause });
    this.name = "TransactionError";
    this.transactionalId = transactionalId;
    this.outcome = outcome;
  }
}

/** A partition, or a whole topic, cannot be consumed any more. */
export class ConsumeError extends ProtocolError {
  readonly topic: string;
  /** null if the error concerns the whole topic. */
  readonly partition: number | null;

  constructor(error: ErrorName, topic: string, partition: number | null, message: string, cause?: unknown) {
    super(error, message, { cause });
    this.name = "ConsumeError";
    this.topic = topic;
    this.partition = partition;
  }
}

/** The consumer is not a member of its group: it could not join, or the cluster has removed it. */
export class GroupError extends ProtocolError {
  readonly group: string;

  constructor(error: ErrorName, group: string, message: string, cause?: unknown) {
    super(error, message, { cause });
    this.name = "GroupError";
    this.group = group;
  }
}

/** The codec of the topic cannot decode a key or value. `seek` to `offset + 1` skips the record. */
export class RecordDecodeError extends Error {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;

  constructor(topic: string, partition: number, offset: number, what: "key" | "value", codec: string, cause: unknown) {
    super(
      `Cannot read the ${what} of ${topic}-${partition} at offset ${offset} as ${codec}: ${messageOf(cause)}; seek to offset ${offset + 1} to skip it, or consume the topic by its name to get the bytes`,
      { cause },
    );
    this.name = "RecordDecodeError";
    this.topic = topic;
    this.partition = partition;
    this.offset = offset;
  }
}

export interface Failure {
  /** The topic, partition, group or setting that failed, as the message names it. */
  readonly item: string;
  /** The bare name of the topic or group. `describeTopics`, `describeGroups` and `deleteGroups` set it. */
  readonly resource?: string;
  readonly error: ErrorName;
  readonly message: string;
  readonly details?: ErrorDetails;
}

/** A call may fail for 100,000 items, whose messages together would take many megabytes. */
const FAILURES_IN_MESSAGE = 100;

/** Some items of an admin call or an offset commit failed. The others succeeded. */
export class AdminError extends ProtocolError {
  readonly failures: readonly [Failure, ...Failure[]];

  constructor(action: string, failures: readonly [Failure, ...Failure[]]) {
    const lines = failures
      .slice(0, FAILURES_IN_MESSAGE)
      .map(({ item, error, message }) => `${message.startsWith("Cannot ") ? message : `Cannot ${action} ${item}: ${message}`} [${error}]`);
    if (failures.length > lines.length) lines.push(`and ${failures.length - lines.length} more`);
    super(failures[0].error, lines.join("; "), { details: failures.find(({ details }) => details !== undefined)?.details });
    this.name = "AdminError";
    this.failures = failures;
  }
}
