import type { Anomaly, ReplicaDump } from "./history.ts";

/** Checks that all replicas have the same batches below the lowest of their high watermarks, from the highest start offset on.
 * @param dumps the content of each replica's log at the end of the run */
export function replicaAnomalies(dumps: readonly ReplicaDump[]): Anomaly[] {
  const anomalies: Anomaly[] = [];
  const byPartition = new Map<number, ReplicaDump[]>();
  for (const dump of dumps) byPartition.set(dump.partition, [...(byPartition.get(dump.partition) ?? []), dump]);
  for (const [partition, replicas] of byPartition) {
    const [first, ...others] = replicas;
    if (first === undefined) continue;
    const until = Math.min(...replicas.map(({ highWatermark }) => highWatermark));
    const from = Math.max(...replicas.map(({ startOffset, batches }) => Math.max(startOffset, batches[0]?.baseOffset ?? 0)));
    const comparable = ({ batches }: ReplicaDump): ReplicaDump["batches"] =>
      batches.filter(({ baseOffset }) => baseOffset >= from && baseOffset < until);
    const expected = comparable(first);
    for (const other of others) {
      const actual = comparable(other);
      const at = Array.from({ length: Math.max(actual.length, expected.length) }, (_, index) => index).find(
        (index) => batchText(actual[index]) !== batchText(expected[index]),
      );
      if (at !== undefined)
        anomalies.push({
          kind: "diverged",
          text: `Replicas differ from ${partition}@${firstOffset(actual[at], expected[at])} on: node ${other.node} has ${batchText(actual[at])}, node ${first.node} has ${batchText(expected[at])}`,
        });
    }
  }
  return anomalies;
}

function firstOffset(...batches: (ReplicaDump["batches"][number] | undefined)[]): number {
  return Math.min(...batches.map((batch) => batch?.baseOffset ?? Infinity));
}

function batchText(batch: ReplicaDump["batches"][number] | undefined): string {
  return batch === undefined ? "nothing" : `${batch.baseOffset} to ${batch.lastOffset} (${batch.hash})`;
}
