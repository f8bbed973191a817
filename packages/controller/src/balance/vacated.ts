// A partition remembers the brokers that it has left for lack of space, and no balance moves it back there.
import { LEVEL_WITH_RELIEF } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import { metadataVersionOf } from "../cluster/metadata-version.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";

/** Returns the partition's metadata record, noting that it has left this broker for lack of space. */
export function withVacated(state: State, record: pb.PartitionRecord, nodeId: number): pb.PartitionRecord {
  if (metadataVersionOf(state) < LEVEL_WITH_RELIEF || record.vacated.includes(nodeId)) return record;
  return { ...record, vacated: [...record.vacated, nodeId] };
}

/** Lets all partitions return to the brokers that `isChosen` picks. */
export function forgetVacated(entry: PendingEntry, isChosen: (nodeId: number) => boolean): void {
  const records = [...entry.state.topics.all()].flatMap(({ partitions }) => partitions.filter(({ vacated }) => vacated.some(isChosen)));
  for (const record of records) {
    const vacated = record.vacated.filter((nodeId) => !isChosen(nodeId));
    entry.write({ case: "partition", value: { ...record, vacated, partitionEpoch: record.partitionEpoch + 1 } });
  }
}
