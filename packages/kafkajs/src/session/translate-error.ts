import { ClosedError, ConnectionError, OptionError, SendAllError } from "@ottla/client";
import { type ErrorName, errors, ProtocolError } from "@ottla/protocol";
import {
  KafkaJSConnectionError,
  KafkaJSError,
  KafkaJSNonRetriableError,
  KafkaJSNumberOfRetriesExceeded,
  KafkaJSProtocolError,
  KafkaJSRequestTimeoutError,
  KafkaJSSASLAuthenticationError,
} from "../api/errors.ts";
import type { Role } from "./events.ts";
import type { RetryPolicy } from "./retry-policy.ts";
import { STANDARD_MESSAGES } from "./standard-messages.ts";

/** kafkajs has the names that Kafka used before. */
const OLD_NAMES: Partial<Record<ErrorName, string>> = {
  UNKNOWN_SERVER_ERROR: "UNKNOWN",
  NOT_LEADER_OR_FOLLOWER: "NOT_LEADER_FOR_PARTITION",
  COORDINATOR_LOAD_IN_PROGRESS: "GROUP_LOAD_IN_PROGRESS",
  COORDINATOR_NOT_AVAILABLE: "GROUP_COORDINATOR_NOT_AVAILABLE",
  NOT_COORDINATOR: "NOT_COORDINATOR_FOR_GROUP",
};

/** What a broker sends in place of these to the older versions of requests that kafkajs uses. */
const OLD_CODES: Partial<Record<ErrorName, ErrorName>> = {
  PRODUCER_FENCED: "INVALID_PRODUCER_EPOCH",
  UNKNOWN_TOPIC_ID: "UNKNOWN_TOPIC_OR_PARTITION",
  FENCED_MEMBER_EPOCH: "ILLEGAL_GENERATION",
  STALE_MEMBER_EPOCH: "ILLEGAL_GENERATION",
};

const CONNECTION_ERRORS = new Set<ErrorName>(["NETWORK_EXCEPTION", "SSL_HANDSHAKE_FAILED", "UNSUPPORTED_PROTOCOL"]);
const REBALANCE_ERRORS = new Set(["REBALANCE_IN_PROGRESS", "ILLEGAL_GENERATION", "UNKNOWN_MEMBER_ID"]);

/** The advice in the client's messages names the client's options. */
const TERMS: readonly (readonly [RegExp, string])[] = [
  [/(?<=use |option |from )bootstrap\b/g, "brokers"],
  [/(?<=such as "localhost:)9093/g, "9092"],
  [/(?<=option |set )tls\b/g, "ssl"],
  [/options user and password(, or token)?|option (token|saslProvider)/g, "option sasl"],
  [/admin\.createTopic\b/g, "admin.createTopics"],
  [/\bdeliveryTimeoutMs\b/g, "requestTimeout and retry"],
  [/(?<=\b(request|session|rebalance|transaction)Timeout)Ms\b/g, ""],
  [/ \(on the command line:[^)]*\)|, or of Ottla's grpc\.listeners \(9093\)|leave out the option protocol, or /g, ""],
];

export function inKafkajsTerms(message: string): string {
  return TERMS.reduce((text, [term, replacement]) => text.replace(term, replacement), message);
}

export function protocolError(error: ErrorName, detail: string = errors[error].meaning): KafkaJSProtocolError {
  const name = OLD_CODES[error] ?? error;
  const { code, retriable } = errors[name];
  return new KafkaJSProtocolError({ message: STANDARD_MESSAGES[code] ?? detail, detail, type: OLD_NAMES[name] ?? name, code, retriable });
}

/** Whether an error says that the partitions are being reassigned, which the consumer handles by itself. */
export function isRebalanceError(error: unknown): boolean {
  return error instanceof KafkaJSProtocolError && REBALANCE_ERRORS.has(error.type);
}

/** The error that kafkajs throws where the client throws this one. Errors of the program stay as they are. */
export function translateError(error: unknown, retry: RetryPolicy, role?: Role): unknown {
  if (error instanceof OptionError) return new KafkaJSNonRetriableError(inKafkajsTerms(error.message));
  if (error instanceof ClosedError) return new KafkaJSError(error);
  if (error instanceof SendAllError) return translateError(error.cause, retry, role);
  const last = lastAttemptOf(error);
  if (last === null) return error;
  // The client stops retrying a retriable error only when its time is over, or when it knows that a topic does not exist.
  const isMissing = last instanceof KafkaJSProtocolError && last.type === "UNKNOWN_TOPIC_OR_PARTITION";
  const isFinal = !last.retriable || (isMissing && role !== "producer");
  return isFinal ? last : new KafkaJSNumberOfRetriesExceeded(last, { retryCount: retry.retries, retryTime: retry.waitMs(retry.retries) });
}

function lastAttemptOf(error: unknown): KafkaJSError | null {
  if (!(error instanceof ProtocolError))
    return error instanceof Error && error.name === "TimeoutError" ? new KafkaJSRequestTimeoutError(error.message) : null;
  const message = inKafkajsTerms(error.message);
  if (error.error === "SASL_AUTHENTICATION_FAILED") return new KafkaJSSASLAuthenticationError(message);
  const { broker: label = "", reason: code, sent } = connectionErrorIn(error) ?? {};
  const broker = label.replace(/^broker \d+ \((.*)\)$/, "$1");
  // Programs look for the words of Node.js. For other codes, the client's message has them.
  const symptom = code === "ECONNREFUSED" ? `connect ECONNREFUSED ${broker}. ` : "";
  const unreachable = (): KafkaJSError => new KafkaJSConnectionError(`Connection error: ${symptom}${message}`, { broker, code });
  if (CONNECTION_ERRORS.has(error.error)) return unreachable();
  if (error.error !== "REQUEST_TIMED_OUT" || sent === undefined) return protocolError(error.error, message);
  return sent ? new KafkaJSRequestTimeoutError(message, { broker }) : unreachable();
}

function connectionErrorIn(error: unknown): ConnectionError | null {
  if (error instanceof ConnectionError) return error;
  return error instanceof ProtocolError ? connectionErrorIn(error.cause) : null;
}
