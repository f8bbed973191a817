import type { Address } from "@ottla/runtime";
import type { kafka } from "@ottla/protocol";

/** A request that was sent and has ended. Times are those of the wall clock. */
export interface EndedRequest {
  readonly broker: Address;
  readonly api: kafka.Api;
  readonly version: number;
  readonly correlationId: number;
  readonly createdMs: number;
  /** Later than `createdMs` if the connection had to be opened, or the broker throttles the client. */
  readonly sentMs: number;
  /** The size of the response; null after a timeout. */
  readonly responseBytes: number | null;
}

/** Must not throw. */
export type RequestObserver = (request: EndedRequest) => void;
