// What `ottla mirror` and the cluster agree on (docs/internals/adr/0027-a-mirror-imports-batches.md).
import { type Uuid, uuidFromText, uuidToText } from "./ids.ts";

/** The topic settings that hold all of a mirror's state. */
export const mirrorSettings = {
  source: "mirror.source",
  syncedMs: "mirror.synced.ms",
  firstEpoch: "mirror.first.epoch",
  error: "mirror.error",
  endOffsets: "mirror.end.offsets",
  defaultRetentionMs: "mirror.default.retention.ms",
} as const;

export function isMirrorSetting(name: string): boolean {
  return Object.values<string>(mirrorSettings).includes(name);
}

/** The value of `mirror.source`. */
export function mirrorSource(topicId: Uuid, clusterId: string): string {
  return `${uuidToText(topicId)}@${clusterId}`;
}

/** @throws ProtocolError INVALID_REQUEST */
export function topicIdOfMirrorSource(source: string): Uuid {
  return uuidFromText(source.trim().replace(/@.*/s, ""));
}
