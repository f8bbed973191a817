import { findRecordIndexes, ProtocolError, type RecordTimes } from "@ottla/protocol";
import type { TopicSettings } from "@ottla/settings";

/** Refuses a batch if the timestamp of any record is too far from the broker's clock.
 * @throws ProtocolError INVALID_TIMESTAMP */
export function checkTimestamps(batch: Uint8Array, { earliest, latest }: RecordTimes, settings: TopicSettings, nowMs: number): void {
  const { messageTimestampBeforeMaxMs: beforeMaxMs, messageTimestampAfterMaxMs: afterMaxMs } = settings;
  if (nowMs - earliest > beforeMaxMs) {
    const records = findRecordIndexes(batch, ({ timestamp }) => timestamp !== -1 && nowMs - timestamp > beforeMaxMs);
    throw invalidTimestamp(
      earliest,
      `${nowMs - earliest} ms before`,
      { name: "message.timestamp.before.max.ms", limit: beforeMaxMs },
      nowMs,
      records,
    );
  }
  if (latest - nowMs > afterMaxMs) {
    const records = findRecordIndexes(batch, ({ timestamp }) => timestamp - nowMs > afterMaxMs);
    throw invalidTimestamp(
      latest,
      `${latest - nowMs} ms after`,
      { name: "message.timestamp.after.max.ms", limit: afterMaxMs },
      nowMs,
      records,
    );
  }
}

function invalidTimestamp(
  timestamp: number,
  distance: string,
  setting: { name: string; limit: number },
  nowMs: number,
  records: readonly number[],
): ProtocolError {
  return new ProtocolError(
    "INVALID_TIMESTAMP",
    `Cannot append records with timestamp ${timestamp}: it is ${distance} the broker's clock (${nowMs}), and ${setting.name} of the topic is ${setting.limit}. Correct the timestamp, or raise the setting`,
    { notAppended: true, records },
  );
}
