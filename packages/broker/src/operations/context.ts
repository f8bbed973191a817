import type { Address } from "@ottla/host";
import type { QuotaKind } from "@ottla/protocol";
import type { Budget } from "../budget.ts";
import type { Isolation } from "../partition/reading/readable.ts";
import type { Components } from "./components.ts";
import type { FetchOrder } from "./records/fetch-order.ts";
import type { FetchSize } from "./records/fetch-size.ts";

/** The client that has sent a request, the listener through which it came, and the deadline of the request. */
export interface RequestContext {
  /** The authenticated user, such as User:alice; null for a client that has not authenticated. */
  readonly principal: string | null;
  /**
   * A second name of the user in ACLs and quotas. A user that authenticates with a certificate may have one: the principal name that Kafka
   * would give it.
   */
  readonly kafkaPrincipal: string | undefined;
  readonly quota: Quota;
  /** How much a fetch of this connection returns. */
  readonly fetchSize: FetchSize;
  /** Which partition a fetch of this connection reads first. */
  readonly fetchOrder: FetchOrder;
  /** Isolation level of a request that reads records; others ignore it. */
  readonly isolation: Isolation;
  readonly clientId: string;
  /** Name of the listener, such as PLAINTEXT; GRPC for grpc.listeners. */
  readonly listener: string;
  /** The address and port of the client. */
  readonly peer: string;
  /**
   * The address under which the client reached this node, null if unknown. For a Kafka client it is the local address of its connection.
   */
  readonly dialled: Address | null;
  /** The client no longer waits for the answer after this time, on the monotonic clock. */
  readonly deadlineMs: number;
  /** Aborts when the client disconnects, with a NetworkError that describes the cause. */
  readonly signal: AbortSignal;
  /**
   * Aborts when the connection is about to close, or when requests queued behind this one hold memory that other clients need. A fetch that
   * waits for records then returns at once.
   */
  readonly draining: AbortSignal;
  /** Whether the empty string is a valid group id, as it is for Kafka's clients. */
  readonly allowEmptyGroup: boolean;
  /**
   * The change that the client attempts, which the history of changes records if it is denied. Null if a denial is not to be recorded.
   * Without this field, the missing right decides.
   */
  readonly attempt?: { readonly call: string; readonly request?: unknown } | null;
}

/** The timeout of requests that do not specify one. It is the default of Kafka's clients. */
const TIMEOUT_MS = 30_000;

/** The same context with a deadline `timeoutMs` from now. */
export function withTimeout({ clock }: Components<"clock">, context: RequestContext, timeoutMs = TIMEOUT_MS): RequestContext {
  return { ...context, deadlineMs: clock.monotonicMs() + Math.max(1, timeoutMs) };
}

const RESPONSE_MARGIN_MS = 200;

/** A little less than the request has left, so that the response can still name the partitions that did not finish. */
export function partitionTimeoutMs({ clock }: Components<"clock">, { deadlineMs }: RequestContext): number {
  return Math.max(0, deadlineMs - clock.monotonicMs() - RESPONSE_MARGIN_MS);
}

/** The address of a client without its port. Listeners for IPv6 write an IPv4 address as ::ffff:10.0.0.1; the result is 10.0.0.1. */
export function hostOf(peer: string): string {
  return peer
    .replace(/:\d+$/, "")
    .replace(/^\[(.*)\]$/, "$1")
    .replace(/^::ffff:(?=\d+\.)/, "");
}

/** The quotas of one client. */
export interface Quota {
  /**
   * The client's share of the broker's memory for responses. It keeps a client that does not read its responses from using up all of
   * that memory.
   */
  readonly answerBytes: Budget;
  /** Whether the client has a quota of this kind. If not, its usage need not be measured. */
  hasLimit(kind: QuotaKind): boolean;
  /** Charges usage to the client's quota. A client that exceeds its quota is throttled. */
  charge(kind: QuotaKind, amount: number): void;
  /** Like {@link charge}, for requests that are rejected while the client exceeds its quota.
   * @returns whether the request is allowed */
  useIfAllowed(kind: QuotaKind, amount: number): boolean;
  /** The throttle time in milliseconds; 0 for a client within its quotas. */
  readonly pauseMs: number;
}
