// From metadata.version 16 on, a partition's leader can tell from `completeSinceEpoch` whether its log may have lost a marker (rule 3 of
// ADR 0012). At lower versions the leader cannot tell, so after every failover it could have to treat the outcome of a live transaction as
// unknown ("in doubt"). To avoid that, the controllers look in the cluster's events for an unclean election of the partition. This file has
// the controllers' part of that inference, and the broker's `decideInferredOutcome` has the leader's.

import type { FoundOutcome, UnknownOutcome } from "@ottla/metadata";
import { uuidFromBytes } from "@ottla/protocol";
import { hasForgottenElection, hasUncleanEvent } from "../cluster/events.ts";
import type { State } from "../state/state.ts";

/** @returns a function that adds to an unknown outcome what the cluster's events show about this partition */
export function inferenceFromEvents(state: State, topicId: Uint8Array, partition: number): (unknown: UnknownOutcome) => FoundOutcome {
  const record = state.topics.get(uuidFromBytes(topicId))?.partitions[partition];
  if (record === undefined || record.completeSinceEpoch !== undefined || hasUncleanEvent(state, record)) return (unknown) => unknown;
  // The event history has overflowed and dropped an unclean election, which may have been in this partition. A previous leader may have put
  // the transaction in doubt because of that dropped election alone, and so skipped its marker. So the events prove nothing, and the
  // outcome stays unknown. But this partition may have lost nothing, so the outcome is wrapped in "inferred", which keeps the leader from
  // presuming an abort.
  if (hasForgottenElection(state)) return (unknown) => ({ kind: "inferred", withoutGap: unknown });
  return (unknown) => (unknown.isLatestOngoing ? { kind: "inferred", withoutGap: { kind: "proven", state: "ongoing" } } : unknown);
}
