import { ProtocolError } from "@ottla/protocol";
import type { TopicSettings } from "@ottla/settings";

/** The latest timestamp in a batch, and the latest time for which one of its records is delayed (0 if none is). */
interface BatchTimes {
  readonly latest: number;
  readonly latestDeliverAtMs: number;
}

/** The default retention would keep the job, once the controllers have stored until when the topic's jobs are due. */
export class UnstoredDueTimeError extends ProtocolError {
  readonly dueMs: number;

  constructor(message: string, dueMs: number) {
    super("INVALID_TIMESTAMP", message, { notAppended: true });
    this.dueMs = dueMs;
  }
}

/** Rejects a batch with a delayed job that retention may delete before it is due.
 * @param appendTimeMs the timestamp that the broker gives the batch; -1 if it keeps its own
 * @throws ProtocolError INVALID_TIMESTAMP, which is an {@link UnstoredDueTimeError} under the default retention */
export function checkDeliveryTime(
  { latest, latestDeliverAtMs: dueMs }: BatchTimes,
  appendTimeMs: number,
  { cleanupPolicy, retentionMs, hasDefaultRetention }: Pick<TopicSettings, "cleanupPolicy" | "retentionMs" | "hasDefaultRetention">,
  nowMs: number,
): void {
  if (dueMs <= nowMs || retentionMs < 0 || !cleanupPolicy.includes("delete")) return;
  // Records without a timestamp expire by the time at which they were written.
  const retainedSinceMs = appendTimeMs === -1 && latest >= 0 ? latest : nowMs;
  if (dueMs < retainedSinceMs + retentionMs) return;
  const action = `Cannot append a job that is due at ${dueMs}, ${Math.ceil(dueMs - retainedSinceMs)} ms after its timestamp`;
  if (hasDefaultRetention)
    throw new UnstoredDueTimeError(`${action}: start a worker first, or upgrade the controllers, so that the job is kept`, dueMs);
  throw new ProtocolError(
    "INVALID_TIMESTAMP",
    `${action}: retention.ms of the topic is ${retentionMs}, so it would be deleted first. Raise retention.ms well above the longest delay, or set it to -1`,
    { notAppended: true },
  );
}
