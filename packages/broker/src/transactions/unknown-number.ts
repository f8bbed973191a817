import type { Replica } from "../partition/replica.ts";

/**
 * Whether a producer's open transaction counts as its first, although no batch with sequence 0 shows that. The replica may have missed or
 * forgotten earlier end markers. Never rejects.
 */
export async function isNumberUnknown({ log, producers }: Replica, producerId: number): Promise<boolean> {
  const firstOffset = producers.openSince(producerId);
  const state = producers.get(producerId);
  if (state === undefined || state.ended !== null || firstOffset === -1) return false;
  const remembered = state.batches.find(({ baseOffset }) => baseOffset === firstOffset);
  if (remembered !== undefined) return remembered.baseSequence !== 0;
  if (firstOffset < log.startOffset) return true;
  // A log that cannot be read is reported by its own reader.
  const first = await log
    .headers(firstOffset)
    .next()
    .catch(() => null);
  return first?.value?.baseSequence !== 0;
}
