import { type Duration, toMs } from "./duration.ts";

/**
 * A record gets its timestamp when it is sent, and producers of Ottla and of Kafka retry it for up to two minutes (`deliveryTimeoutMs`).
 * Clocks that are synchronized differ by far less.
 */
const DEFAULT_GRACE_MS = 120_000;

export interface Grace {
  /** How long after its end a window still accepts records. */
  readonly graceMs: number;
  /**
   * The grace with which a version whose default was 0 has run the same step. That version's state does not say which records are late.
   * @internal
   */
  readonly formerGraceMs: number;
}

/** Parses the option `grace` of a window or a join. */
export function graceOf(grace: Duration | undefined): Grace {
  return { graceMs: toMs("grace", grace ?? DEFAULT_GRACE_MS), formerGraceMs: toMs("grace", grace ?? 0) };
}
