import type { Anomaly, FinalRead, Read } from "./history.ts";

/** Finds offsets that are missing among the records of a partition and were not reported as damaged.
 * @param drains all records of each partition, as read at the end of the run */
export function findGaps(drains: readonly FinalRead[]): Anomaly[] {
  const anomalies: Anomaly[] = [];
  for (const { partition, startOffset, endOffset, records, refused = [] } of drains) {
    // `refused` lists the ranges that the broker reported as damaged. If one begins at `offset`, the next record is expected at its end.
    const afterDamage = (offset: number): number => refused.find(({ fromOffset }) => fromOffset === offset)?.untilOffset ?? offset;
    let next = afterDamage(startOffset);
    for (const { offset } of records) {
      if (offset !== next) anomalies.push({ kind: "gap", text: `The next record is ${partition}@${offset}, not ${partition}@${next}` });
      next = afterDamage(offset + 1);
    }
    if (next !== endOffset)
      anomalies.push({ kind: "gap", text: `Records were read up to ${partition}@${next}, the end of the partition is ${endOffset}` });
  }
  return anomalies;
}

/** Finds records that a reader has skipped. */
export function findSkipped(reads: readonly Read[]): Anomaly[] {
  const anomalies: Anomaly[] = [];
  const last = new Map<string, number>();
  for (const { reader, assignment, partition, offset } of reads) {
    // `assignment` changes when the reader seeks or restarts, after which it may continue at any offset.
    const key = `${reader} ${assignment} ${partition}`;
    const before = last.get(key);
    if (before !== undefined && offset !== before + 1)
      anomalies.push({ kind: "skipped", text: `Reader ${reader} got ${partition}@${offset} after ${partition}@${before}` });
    last.set(key, offset);
  }
  return anomalies;
}
