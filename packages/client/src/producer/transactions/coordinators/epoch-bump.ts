import { ProtocolError } from "@ottla/protocol";
import type { CallLimits } from "../../../connection/cluster.ts";
import { isFencing } from "../../produce-response.ts";
import type { Identity } from "../coordinator.ts";
import type { CoordinatorCalls, Description } from "./coordinator-calls.ts";

/** The coordinator's clock may run faster than this one. */
const TIMEOUT_SHARE = 0.9;

/**
 * Whether the coordinator may have aborted a transaction for its timeout. Kafka then gives the same error as when another instance has
 * started, and for a moment both even leave the same state. Without this condition, a producer that is being fenced could take its id back.
 * @param openMs the time since the transaction's first request
 */
export function mayHaveTimedOut(openMs: number, transactionTimeoutMs: number): boolean {
  return openMs >= TIMEOUT_SHARE * transactionTimeoutMs;
}

/** How many epochs the coordinator has skipped by aborting a transaction of this producer; 0 if that is not its last act. */
export function epochsSkippedByAbort(stored: Description | undefined, producer: Identity): number {
  if (stored?.isAborted !== true || stored.producerId !== producer.producerId) return 0;
  return Math.max(0, stored.producerEpoch - producer.producerEpoch);
}

/** Gets the next epoch with InitProducerId (KIP-360). That fails if another instance has started, so it never fences one. */
export class EpochBump {
  readonly #calls: CoordinatorCalls;
  #unconfirmed: Identity | null = null;

  constructor(calls: CoordinatorCalls) {
    this.#calls = calls;
  }

  /** The identity of a bump that may have taken effect. Only a repetition of that request is accepted then. */
  get unconfirmed(): Identity | null {
    return this.#unconfirmed;
  }

  async from(current: Identity, limits: CallLimits): Promise<Identity> {
    this.#unconfirmed = current;
    try {
      const next = await this.#calls.initProducerId(current, limits);
      this.#unconfirmed = null;
      return next;
    } catch (error) {
      if (!isFencing(error)) throw error;
      // A coordinator recognizes a repeated request only from its memory, so its successor rejects one whose response was lost.
      const stored = await this.#calls.describe(limits).catch((cause: unknown) => {
        if (cause instanceof ProtocolError && !cause.retriable) return undefined;
        throw cause;
      });
      this.#unconfirmed = null;
      if (stored?.isFreshBump === true && stored.producerId === current.producerId && stored.producerEpoch === current.producerEpoch + 1)
        return stored;
      throw error;
    }
  }
}
