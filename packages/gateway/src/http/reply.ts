import type { ServerResponse } from "node:http";
import { OptionError } from "@ottla/client";
import { type ErrorName, ProtocolError } from "@ottla/protocol";
import { InputError, UsageError, worded, type Wording } from "@ottla/records";
import type { SchemaRegistryError } from "@ottla/schemas";

/** The HTTP status for each Kafka error. Errors that are not listed get 503 if they are retriable, else 500. */
const statuses: Partial<Record<ErrorName, number>> = {
  INVALID_REQUEST: 400,
  INVALID_RECORD: 400,
  INVALID_TOPIC_EXCEPTION: 400,
  INVALID_CONFIG: 400,
  INVALID_GROUP_ID: 400,
  INVALID_PARTITIONS: 400,
  INVALID_REPLICATION_FACTOR: 400,
  INVALID_REPLICA_ASSIGNMENT: 400,
  INVALID_TIMESTAMP: 400,
  INVALID_REGULAR_EXPRESSION: 400,
  INVALID_PRINCIPAL_TYPE: 400,
  UNACCEPTABLE_CREDENTIAL: 400,
  DUPLICATE_RESOURCE: 400,
  FEATURE_UPDATE_FAILED: 400,
  SECURITY_DISABLED: 400,
  SASL_AUTHENTICATION_FAILED: 401,
  TOPIC_AUTHORIZATION_FAILED: 403,
  GROUP_AUTHORIZATION_FAILED: 403,
  POLICY_VIOLATION: 403,
  TOPIC_DELETION_DISABLED: 403,
  CLUSTER_AUTHORIZATION_FAILED: 403,
  TRANSACTIONAL_ID_AUTHORIZATION_FAILED: 403,
  UNKNOWN_TOPIC_OR_PARTITION: 404,
  UNSUPPORTED_VERSION: 404,
  GROUP_ID_NOT_FOUND: 404,
  TRANSACTIONAL_ID_NOT_FOUND: 404,
  RESOURCE_NOT_FOUND: 404,
  BROKER_ID_NOT_REGISTERED: 404,
  VOTER_NOT_FOUND: 404,
  TOPIC_ALREADY_EXISTS: 409,
  NON_EMPTY_GROUP: 409,
  UNKNOWN_MEMBER_ID: 409,
  GROUP_SUBSCRIBED_TO_TOPIC: 409,
  INVALID_TXN_STATE: 409,
  REASSIGNMENT_IN_PROGRESS: 409,
  NO_REASSIGNMENT_IN_PROGRESS: 409,
  DUPLICATE_VOTER: 409,
  OFFSET_OUT_OF_RANGE: 410,
  MESSAGE_TOO_LARGE: 413,
  RECORD_LIST_TOO_LARGE: 413,
  UNSUPPORTED_COMPRESSION_TYPE: 415,
  THROTTLING_QUOTA_EXCEEDED: 429,
  BROKER_NOT_AVAILABLE: 503,
  REQUEST_TIMED_OUT: 504,
};

/** The HTTP status and the JSON body of an error response. */
export interface Failure {
  readonly status: number;
  /** An error name from docs/reference/errors.md. */
  readonly error: ErrorName;
  readonly message: string;
}

/** The response to a request that failed with an internal error. */
export const unexpectedFailure: Failure = {
  status: 500,
  error: "UNKNOWN_SERVER_ERROR",
  message: "The request failed unexpectedly; the log of this node says more",
};

/** Maps an error to its HTTP response.
 * @returns null for an unexpected error, which goes into the node's log */
export function failureOf(error: unknown): Failure | null {
  if (error instanceof UsageError || error instanceof InputError)
    return { status: 400, error: "INVALID_REQUEST", message: worded(error.advice, urlWording) };
  if (error instanceof OptionError) return { status: 400, error: "INVALID_REQUEST", message: error.message };
  // Node's error codes begin with Z_ for gzip and deflate, and with ERR__ERROR_ for Brotli.
  if (error instanceof Error && "code" in error && /^(Z_|ERR__ERROR_)/.test(String(error.code)))
    return { status: 400, error: "INVALID_REQUEST", message: `The body cannot be decompressed: ${error.message}` };
  if (error instanceof DOMException && error.name === "TimeoutError")
    return { status: 504, error: "REQUEST_TIMED_OUT", message: error.message };
  // By name, because importing the class would load the schema libraries.
  if (error instanceof Error && error.name === "SchemaRegistryError") {
    const { status, message } = error as SchemaRegistryError;
    return status === 403
      ? { status, error: "TOPIC_AUTHORIZATION_FAILED", message }
      : status === 400 || status === 422
        ? { status: 400, error: "INVALID_REQUEST", message }
        : { status: 503, error: "BROKER_NOT_AVAILABLE", message };
  }
  if (!(error instanceof ProtocolError)) return null;
  return { status: statuses[error.error] ?? (error.retriable ? 503 : 500), error: error.error, message: error.message };
}

/** The options of `ottla produce` are parameters of the URL here, such as `key-column=id`. */
export const urlWording: Wording = {
  option: (name, value) => (value === undefined ? name.replace(/^no-(.*)/, "$1=false") : `${name}=${value}`),
  invocation: "request",
};

export function reply(response: ServerResponse, status: number, body: unknown): void {
  replyWithJson(response, status, JSON.stringify(body));
}

export function replyWithJson(response: ServerResponse, status: number, json: string): void {
  const text = `${json}\n`;
  response
    .writeHead(status, { "content-type": "application/json", "content-length": Buffer.byteLength(text), "cache-control": "no-store" })
    .end(text);
}

export function fail(response: ServerResponse, { status, error, message }: Failure, more: object = {}): void {
  reply(response, status, { error, message, ...more });
}

/** @param allow the methods that the path accepts */
export function refuseMethod(response: ServerResponse, path: string, allow: string): void {
  response.setHeader("allow", allow);
  fail(response, { status: 405, error: "INVALID_REQUEST", message: `${path} accepts only ${allow}` });
}
