import { pb, uuidToBytes } from "@ottla/protocol";
import type { Partition } from "./partition.ts";

/**
 * The report of a damaged log for the controllers, which then remove its replica from the in-sync and the eligible leader replicas (ISR and
 * ELR); null for an intact log.
 * @param unclean whether the last shutdown was unclean: acknowledged records that were not synced may then be lost without a trace
 */
export function damagedReplica({ topicId, index, log }: Partition, unclean: boolean): pb.DamagedReplica | null {
  // TORN: recovery truncated an incomplete write at the end of the log. DAMAGED: stored data is corrupt. UNCLEAN: the log looks intact, but
  // it acknowledges writes before they are synced (`relaxedDurability`), so an unclean shutdown may have lost some.
  const { TORN, DAMAGED, UNCLEAN } = pb.DamagedReplica_Kind;
  const { tornBytes, damaged } = log.recovery;
  // Recovery checks the log only from the recovery point on. Earlier damage is found when that part is read, for example for the producers'
  // state.
  const kind = damaged || log.isDamaged ? DAMAGED : tornBytes > 0 ? TORN : unclean && log.relaxedDurability ? UNCLEAN : null;
  if (kind === null) return null;
  // Only the part before the damage counts when the controllers compare replicas.
  const endOffset = Math.max(log.startOffset, Math.min(log.endOffset, log.damagedRanges[0]?.from ?? Infinity));
  // A log that has deleted all its records keeps the epoch at its start.
  const lastEpoch = endOffset > 0 ? (log.epochAt(Math.max(log.startOffset, endOffset - 1)) ?? -1) : -1;
  return { topicId: uuidToBytes(topicId), partition: index, kind, lastEpoch, endOffset };
}
