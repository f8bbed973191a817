/**
 * Records that a share group has not finished, at consecutive offsets and with the same delivery count, delivery time and pause. The
 * controllers store them in this form.
 */
export interface UnfinishedRun {
  readonly offset: number;
  readonly length: number;
  /** The delivery count of the run's records, and whether those records are dead: see {@link encodeDeliveries}. */
  readonly deliveries: number;
  /** The earliest time of delivery, on the wall clock; 0 if there is none. `SHARE_BACKLOG_MARK_MS` instead marks a run of the `Backlog`. */
  readonly notBeforeMs: number;
  /** The end of the pause before the next delivery attempt, on the wall clock; 0 if there is none. */
  readonly pausedUntilMs: number;
  /** The whole length of that pause. */
  readonly pauseMs: number;
}

/** Added to the delivery count of a record that has reached the delivery limit and is not yet in the dead-letter topic. */
const FAILED_TOO_OFTEN = 1_000_000;
/** Added instead of `FAILED_TOO_OFTEN` if a member has rejected the record, or its batch is corrupt. */
const REJECTED = 2_000_000;

/** The highest delivery count that can be stored. */
export const MAX_DELIVERIES = FAILED_TOO_OFTEN - 1;

/** Why a record waits to be written to the dead-letter topic; null while members may still acquire it. */
export type DeadReason = "failed too often" | "rejected" | null;

/** Packs a record's delivery count and the reason why it is dead, if it is, into the one number that the controllers store. */
export function encodeDeliveries(deliveries: number, reason: DeadReason): number {
  return Math.min(deliveries, MAX_DELIVERIES) + (reason === null ? 0 : reason === "rejected" ? REJECTED : FAILED_TOO_OFTEN);
}

export function decodeDeliveries(encoded: number): { readonly deliveries: number; readonly reason: DeadReason } {
  const reason = encoded >= REJECTED ? "rejected" : encoded >= FAILED_TOO_OFTEN ? "failed too often" : null;
  return { deliveries: encoded % FAILED_TOO_OFTEN, reason };
}
