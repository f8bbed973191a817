import { formatRange } from "@ottla/protocol";
import { abortedText, type MissingOffsets } from "@ottla/remote";

/** What a restore with --accept-loss says about the records that it has left out. */
export function missingLines(missing: readonly MissingOffsets[]): string[] {
  if (missing.length === 0) return [];
  return [
    "These records are missing. A transaction whose abort marker may be among them is presumed aborted. In a compacted topic, a key whose latest record is among them may have an older value:",
    ...missing.map(
      ({ topic, partition, fromOffset, untilOffset, abortedFrom }) =>
        `  ${topic}-${partition}: ${formatRange({ from: fromOffset, until: untilOffset })}${abortedText(abortedFrom)}`,
    ),
  ];
}
