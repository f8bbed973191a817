import type { Anomaly, ReportedEndOffset, Send } from "./history.ts";

/**
 * Checks that the end offset of a partition never decreases within a leader epoch, and that it covers all records that were acknowledged
 * before the request, by any leader (P22).
 * @param answers the responses to ListOffsets requests for the latest offset
 */
export function endOffsetAnomalies(answers: readonly ReportedEndOffset[], sends: readonly Send[]): Anomaly[] {
  const anomalies: Anomaly[] = [];
  for (const partition of new Set(answers.map((answer) => answer.partition))) {
    // The same requests twice: in the order in which they began, and in the order in which they were answered.
    const byStart = answers.filter((answer) => answer.partition === partition).sort((a, b) => a.invokedMs - b.invokedMs);
    const byCompletion = [...byStart].sort((a, b) => a.completedMs - b.completedMs);
    const acknowledged = sends
      .filter((send) => send.partition === partition && send.outcome === "ok")
      .sort((a, b) => a.completedMs - b.completedMs);
    /** For each leader epoch, the highest end offset that was reported before the current request began. */
    const ends = new Map<number, number>();
    /** The highest offset that was acknowledged before the current request began. */
    let acked = -1;
    let answerIndex = 0;
    let sendIndex = 0;
    for (const { offset, leaderEpoch, invokedMs } of byStart) {
      // Add the answers and the acknowledgements that arrived before this request began.
      for (
        let before = byCompletion[answerIndex];
        before !== undefined && before.completedMs < invokedMs;
        before = byCompletion[(answerIndex += 1)]
      )
        raise(ends, before.leaderEpoch, before.offset);
      for (let send = acknowledged[sendIndex]; send !== undefined && send.completedMs < invokedMs; send = acknowledged[(sendIndex += 1)])
        acked = Math.max(acked, send.offset);
      const earlierEnd = ends.get(leaderEpoch) ?? -1;
      if (offset < earlierEnd)
        anomalies.push({ kind: "end fell", text: `${partition}@${earlierEnd} was the end in epoch ${leaderEpoch}, then ${offset}` });
      if (offset <= acked)
        anomalies.push({
          kind: "stale end",
          text: `${partition}@${acked} was acknowledged, and the leader of epoch ${leaderEpoch} then reported end offset ${offset}`,
        });
    }
  }
  return anomalies;
}

function raise(values: Map<number, number>, key: number, value: number): void {
  values.set(key, Math.max(values.get(key) ?? -1, value));
}
