// Below metadata.version 16, a partition's metadata does not say whether its elections were clean, so the leader cannot apply rule 3 of
// ADR 0012. The controllers infer it from the cluster's events instead. This file has the leader's part of that inference.

import type { InferredOutcome } from "@ottla/metadata";
import { decideOutcome, type LocalFacts, type Outcome } from "./decide-outcome.ts";

export function decideInferredOutcome({ withoutGap }: InferredOutcome, local: LocalFacts): Outcome {
  // Neither the events nor the log show that this partition has lost anything. An unclean election that the controllers have forgotten may
  // have been in another partition, so it is no reason to presume an abort here.
  if (!local.hasGap) return decideOutcome(withoutGap, { ...local, allowsUncleanElection: false });
  // The log has a gap, which may hold the transaction's marker. So the controllers' inference is discarded, and the outcome counts as
  // unknown.
  const isLatestOngoing = withoutGap.kind === "proven" ? withoutGap.state === "ongoing" : withoutGap.isLatestOngoing;
  return decideOutcome({ kind: "unknown", isLatestOngoing }, local);
}
