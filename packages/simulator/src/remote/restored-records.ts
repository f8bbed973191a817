import type { Ottla } from "@ottla/client";
import type { pb } from "@ottla/protocol";
import { type CommittedLog, isVisibleAt } from "../invariants/committed-log.ts";

export interface RestoredPartition {
  readonly topic: string;
  readonly isCompacted: boolean;
  readonly cut: pb.PartitionCut;
  /** Of the source cluster. */
  readonly committed: CommittedLog;
  /** The index of the barrier's entry in the source's controller log. */
  readonly barrierIndex: number;
}

/**
 * Reads the committed records of a restored partition. They must be those below the cut, without the transactions that were not committed
 * at the barrier.
 * @returns a description of the first difference, or null
 */
export async function restoredDifference(ottla: Ottla, restored: RestoredPartition): Promise<string | null> {
  const { topic, isCompacted, cut, committed, barrierIndex } = restored;
  const { partition } = cut;
  const found = new Set<number>();
  await using consumer = ottla.consumer({ assign: [{ topic, partition, offset: "beginning" }], offsetReset: "earliest", until: "end" });
  for await (const { offset } of consumer) found.add(offset);
  // Retention goes on in the restored cluster.
  const [start] = await ottla.admin().listOffsets([{ topic, partition, at: "earliest" }]);
  const visible = committed.between(cut.startOffset, cut.endOffset).filter((batch) => isVisibleAt(batch, barrierIndex));
  const expected = new Set(
    visible
      .flatMap(({ baseOffset, lastOffset }) => Array.from({ length: lastOffset - baseOffset + 1 }, (_, at) => baseOffset + at))
      .filter((offset) => offset >= cut.startOffset),
  );
  for (const offset of found) if (!expected.has(offset)) return `has the offset ${offset}, which was not committed at the barrier`;
  const latest = new Map(visible.flatMap(({ records }) => records.map((record) => [record.key, record])));
  const needed = isCompacted ? [...latest.values()].filter(({ isTombstone }) => !isTombstone).map(({ offset }) => offset) : [...expected];
  const missing = needed.find((offset) => offset >= (start?.offset ?? 0) && !found.has(offset));
  return missing === undefined ? null : `lacks the offset ${missing}`;
}
