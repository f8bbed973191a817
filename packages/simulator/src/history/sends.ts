import type { Anomaly, FinalRead, Read, Send } from "./history.ts";

// These checks compare the sends and reads during a run with the "drains": all records of each partition, as read at the end of the run.
// Every send has a unique value, so a value identifies a record.

const place = (partition: number, offset: number): string => `${partition}@${offset}`;

/** Finds offsets for which acknowledgements and reads name different values. */
export function findInconsistent(sends: readonly Send[], reads: readonly Read[], drains: readonly FinalRead[]): Anomaly[] {
  const values = new Map<number, Map<number, string>>();
  const anomalies: Anomaly[] = [];
  const claim = (partition: number, offset: number, value: string, who: () => string): void => {
    let known = values.get(partition);
    if (known === undefined) values.set(partition, (known = new Map()));
    const before = known.get(offset);
    if (before === undefined) known.set(offset, value);
    else if (before !== value)
      anomalies.push({ kind: "inconsistent", text: `${place(partition, offset)} holds ${before}, yet ${who()} has ${value} there` });
  };
  for (const { partition, records } of drains)
    for (const { offset, value } of records) claim(partition, offset, value, () => "the final read");
  for (const { outcome, partition, offset, value, producer } of sends)
    if (outcome === "ok") claim(partition, offset, value, () => `the acknowledgement to ${producer}`);
  for (const { partition, offset, value, reader } of reads) claim(partition, offset, value, () => `reader ${reader}`);
  return anomalies;
}

/** Finds acknowledged records that are missing at the end, or that a reader has skipped. */
export function findLost(sends: readonly Send[], reads: readonly Read[], drains: readonly FinalRead[]): Anomaly[] {
  const finalValues = new Set<string>();
  for (const { records } of drains) for (const { value } of records) finalValues.add(value);
  const starts = new Map(drains.map(({ partition, startOffset }) => [partition, startOffset]));
  const readValues = new Set<string>();
  const highestRead = new Map<number, number>();
  const lowestRead = new Map<number, number>();
  for (const { partition, offset, value } of reads) {
    readValues.add(value);
    highestRead.set(partition, Math.max(highestRead.get(partition) ?? -1, offset));
    lowestRead.set(partition, Math.min(lowestRead.get(partition) ?? Infinity, offset));
  }
  const anomalies: Anomaly[] = [];
  for (const { outcome, value, partition, offset, producer } of sends) {
    if (outcome !== "ok") continue;
    const start = starts.get(partition);
    const acknowledgement = `${value} was acknowledged to ${producer} at ${place(partition, offset)}`;
    // A record below the start offset of the log was deleted, not lost.
    if (start !== undefined && offset >= start && !finalValues.has(value))
      anomalies.push({ kind: "lost", text: `${acknowledgement}, but is not in the log` });
    // A partition without a start offset was not read at the end, so only the reads during the run can show a loss.
    const passed = offset <= (highestRead.get(partition) ?? -1) && offset >= (lowestRead.get(partition) ?? Infinity);
    if (start === undefined && passed && !readValues.has(value))
      anomalies.push({ kind: "lost", text: `${acknowledgement}, but readers passed that offset without receiving it` });
  }
  return anomalies;
}

/** Finds records that are in the log twice. */
export function findDuplicates(drains: readonly FinalRead[]): Anomaly[] {
  const seen = new Map<string, { partition: number; offset: number }>();
  const anomalies: Anomaly[] = [];
  for (const { partition, records } of drains)
    for (const { offset, value } of records) {
      const first = seen.get(value);
      if (first !== undefined)
        anomalies.push({
          kind: "doubled",
          text: `${value} is at ${place(first.partition, first.offset)} and at ${place(partition, offset)}`,
        });
      else seen.set(value, { partition, offset });
    }
  return anomalies;
}

/** Finds records that no producer has sent, or whose send has definitely failed. */
export function findNeverSent(sends: readonly Send[], reads: readonly Read[], drains: readonly FinalRead[]): Anomaly[] {
  const possible = new Set<string>();
  for (const { outcome, value } of sends) if (outcome !== "fail") possible.add(value);
  const anomalies: Anomaly[] = [];
  const checkWasSent = (partition: number, offset: number, value: string): void => {
    if (!possible.has(value))
      anomalies.push({ kind: "never sent", text: `${value} at ${place(partition, offset)} was never sent, or its send was refused` });
  };
  for (const { partition, records } of drains) for (const { offset, value } of records) checkWasSent(partition, offset, value);
  for (const { partition, offset, value } of reads) checkWasSent(partition, offset, value);
  return anomalies;
}

/**
 * Finds records in the wrong order: those of one producer must be in the order of sending, and a record that was sent after another was
 * acknowledged must come after it.
 */
export function findReordered(sends: readonly Send[]): Anomaly[] {
  const anomalies: Anomaly[] = [];
  const ok = sends.filter(({ outcome }) => outcome === "ok");
  // First rule: in each partition, the offsets of one producer rise in the order of its sends.
  const last = new Map<string, Send>();
  for (const send of [...ok].sort((a, b) => a.sequence - b.sequence)) {
    const key = `${send.producer} ${send.partition}`;
    const before = last.get(key);
    if (before && before.offset >= send.offset)
      anomalies.push({
        kind: "reordered",
        text: `${send.producer} sent ${before.value} before ${send.value}, which is at ${place(send.partition, send.offset)}, not after ${before.offset}`,
      });
    last.set(key, send);
  }
  // Second rule, across producers: go through the sends in the order in which they began. Each must be above all offsets acknowledged
  // before it began.
  for (const [partition, partitionSends] of Map.groupBy(ok, (send) => send.partition)) {
    const completed = [...partitionSends].sort((a, b) => a.completedMs - b.completedMs);
    let at = 0;
    let highestAcked = -1;
    for (const send of [...partitionSends].sort((a, b) => a.invokedMs - b.invokedMs)) {
      for (; at < completed.length; at += 1) {
        const earlier = completed[at];
        if (!earlier || earlier.completedMs >= send.invokedMs) break;
        highestAcked = Math.max(highestAcked, earlier.offset);
      }
      if (send.offset <= highestAcked)
        anomalies.push({
          kind: "reordered",
          text: `${send.value} was sent after ${place(partition, highestAcked)} was acknowledged, but is at offset ${send.offset}`,
        });
    }
  }
  return anomalies;
}
