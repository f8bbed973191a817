import type { pb } from "@ottla/protocol";
import { describePartitions, formatNodeIds, partitionName, writeEvent, writePartitionEvents } from "../cluster/events.ts";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { PartitionChange } from "./partition-change.ts";

/**
 * Writes cluster events (shown by `ottla cluster events`) about the partitions that got a new leader or lost theirs.
 * @param why the reason at the end of each event's text, as in "Broker 2 leads t-0 …: broker 1 is fenced"
 */
export function writeLeaderEvents(entry: PendingEntry, changes: readonly PartitionChange[], why: string): void {
  const moved = changes.filter(({ before, after }) => before.leaderEpoch !== after.leaderEpoch);
  const withLeader = moved.filter(({ after }) => after.leader !== -1);
  const leaderless = moved.filter(({ after }) => after.leader === -1);
  const events = withLeader.map(({ before, after }) => ({
    nodeId: after.leader,
    partition: after,
    text: () =>
      `Broker ${after.leader} leads ${partitionName(entry, after)}${formerLeaderText(before, after)} in leader epoch ${after.leaderEpoch}: ${why}`,
  }));
  // Writes one event for each partition. If there are too many, the callback writes a summary instead.
  writePartitionEvents(entry, "elected", events, () => {
    for (const [nodeId, partitions] of byLeader(withLeader))
      writeEvent(entry, "elected", { nodeId }, `Broker ${nodeId} now also leads ${describePartitions(entry, partitions)}: ${why}`);
  });
  const leaderlessEvents = leaderless.map(({ after }) => ({
    partition: after,
    text: () => `${partitionName(entry, after)} has no leader until one of brokers ${formatNodeIds(after.lastEligible)} is back: ${why}`,
  }));
  writePartitionEvents(entry, "elected", leaderlessEvents, () => {
    const partitionList = describePartitions(
      entry,
      leaderless.map(({ after }) => after),
    );
    writeEvent(entry, "elected", {}, `${partitionList} have no leader until a broker that was in sync with them is back: ${why}`);
  });
}

function byLeader(changes: readonly PartitionChange[]): ReadonlyMap<number, pb.PartitionRecord[]> {
  const partitions = changes.map(({ after }) => after);
  return Map.groupBy(partitions, ({ leader }) => leader);
}

/** Describes what the changes did to a broker's partitions, to be appended to a sentence about the broker. */
export function partitionsText(changes: readonly PartitionChange[], nodeId: number): string {
  const led = changes.filter(({ before }) => before.leader === nodeId);
  const leaderless = led.filter(({ after }) => after.leader === -1).length;
  const left = changes.filter(({ before }) => before.isr.includes(nodeId)).length;
  const moved = led.length - leaderless;
  return [
    left === 0 ? "" : `; it left the in-sync replicas of ${left} ${left === 1 ? "partition" : "partitions"}`,
    moved === 0 ? "" : `; ${moved} ${moved === 1 ? "partition" : "partitions"} that it led ${moved === 1 ? "has" : "have"} a new leader`,
    leaderless === 0
      ? ""
      : `; ${leaderless} ${leaderless === 1 ? "partition" : "partitions"} that it led ${leaderless === 1 ? "has" : "have"} no leader`,
  ].join("");
}

function formerLeaderText({ leader }: pb.PartitionRecord, after: pb.PartitionRecord): string {
  return leader === -1 || leader === after.leader ? "" : ` instead of broker ${leader}`;
}
