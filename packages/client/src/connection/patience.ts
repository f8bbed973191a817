import type { Protocol } from "./transport.ts";

/** How long a client waits for a broker before it tries another one. */
export interface Patience {
  /** For a connection, with TLS and authentication. */
  readonly connectMs: number;
  /** If connecting takes longer, a call that any broker can answer goes to another one. The connection is still completed. */
  readonly connectAttemptMs: number;
  /** A broker that takes longer to accept a connection is suspected to be down. */
  readonly dialSuspectMs: number;
  /** The least time for one attempt of a call. */
  readonly minAttemptMs: number;
  /** Added to the silence that a request tolerates before its broker is suspected to be down. */
  readonly extraSilenceMs: number;
}

/**
 * A Kafka cluster may be on another continent, and a connection to it takes up to eight round trips. Its brokers also answer a request only
 * after those before it.
 */
export const patience: Readonly<Record<Protocol, Patience>> = {
  grpc: { connectMs: 3_000, connectAttemptMs: 1_000, dialSuspectMs: 500, minAttemptMs: 0, extraSilenceMs: 0 },
  kafka: { connectMs: 10_000, connectAttemptMs: 3_000, dialSuspectMs: 3_000, minAttemptMs: 3_000, extraSilenceMs: 2_000 },
};

/** A broker gets less time than the client has, so that its error arrives before the client itself gives up. */
export function timeoutForBroker(timeoutMs: number): number {
  return Math.ceil(timeoutMs * 0.9);
}
