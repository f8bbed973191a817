// kafkajs and librdkafka take their position from records, so they never pass an empty batch at the end of a partition (ADR 0013).
import { encodeEndMarker } from "./control.ts";
import { batches, type BatchHeader, setBaseOffset, setLeaderEpoch } from "./header.ts";

const NO_PRODUCER = { producerId: -1, producerEpoch: -1 };
/** The record count is the last field of a batch's header. */
const RECORD_COUNT_BYTES = 4;

/** If the last batch is empty, replaces it by a transaction marker at its last offset. That has no producer, so it ends no transaction. */
export function endingInMarker(parts: readonly Uint8Array[]): readonly Uint8Array[] {
  const part = parts.at(-1);
  // Few records end in so many zeros, so most fetches need no walk over their batches.
  if (part === undefined || part.subarray(-RECORD_COUNT_BYTES).some((byte) => byte !== 0)) return parts;
  const last = [...batches(part)].at(-1)?.header;
  if (last?.recordCount !== 0) return parts;
  const marker = encodeEndMarker({ committed: true, number: 0 }, { ...NO_PRODUCER, timestamp: last.maxTimestamp });
  setBaseOffset(marker, last.lastOffset);
  setLeaderEpoch(marker, last.leaderEpoch);
  return [...parts.slice(0, -1), part.subarray(0, -last.sizeBytes), marker];
}

/** Whether a fetched batch stands for an empty one. */
export function isGapMarker({ isControl, producerId }: BatchHeader): boolean {
  return isControl && producerId === NO_PRODUCER.producerId;
}
