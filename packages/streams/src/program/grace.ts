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
   * The grace that this step had in release 0.1.0, whose default was 0. That release did not store up to which time records are late, so
   * the first run after an upgrade derives that time from this grace.
   * @internal
   */
  readonly formerGraceMs: number;
}

/** Parses the option `grace` of a window or a join. */
export function graceOf(grace: Duration | undefined): Grace {
  return { graceMs: toMs("grace", grace ?? DEFAULT_GRACE_MS), formerGraceMs: toMs("grace", grace ?? 0) };
}
