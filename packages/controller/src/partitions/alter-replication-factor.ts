import { crowding, DiskSpace, isActive, leastOf, siteOf } from "@ottla/metadata";
import { pb, ProtocolError } from "@ottla/protocol";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";
import type { Context } from "../commands/context.ts";
import { outcomeOf } from "../commands/outcome.ts";
import { findTopicById } from "../topics/find-topic.ts";
import type { PartitionChange } from "./partition-change.ts";
import { placeOneMore } from "../topics/placement.ts";
import { originalReplicas, hasTargetReplicas, startReassignment, writeMoveEvents } from "./reassign-partitions.ts";

/** Adds replicas to every partition of a topic, or removes some. The partitions stay available meanwhile.
 * `rate` throttles the copying to each new replica, in bytes per second; 0 for no limit.
 * @throws ProtocolError UNKNOWN_TOPIC_ID, INVALID_REPLICATION_FACTOR */
export function alterReplicationFactor(
  context: Context,
  { topicId, factor, rate, validateOnly }: pb.AlterReplicationFactorCall,
): pb.AlterReplicationFactorAnswer {
  const { entry } = context;
  const { brokers } = entry.state;
  const topic = findTopicById(entry.state, topicId);
  const usableBrokers = brokers.notDraining().filter(isActive).length;
  if (factor < 1)
    throw new ProtocolError("INVALID_REPLICATION_FACTOR", `Cannot give topic "${topic.name}" ${factor} replicas: it needs at least 1`);
  // Too few usable brokers matter only if some partition needs more replicas than it has.
  if (factor > usableBrokers && topic.partitions.some((partition) => originalReplicas(partition).length < factor))
    throw new ProtocolError(
      "INVALID_REPLICATION_FACTOR",
      `Cannot give topic "${topic.name}" ${factor} replicas: ${usableBrokers} of ${brokers.size} registered brokers can accept new replicas; start more brokers or ask for at most ${Math.max(1, usableBrokers)}`,
    );
  const space = new DiskSpace(context.disks.byBroker, entry.state.partitions.reassigning);
  const savepoint = entry.mark();
  const changes: PartitionChange[] = [];
  const leading = new Map<number, number>();
  const partitions = [...topic.partitions].map((before) => ({
    topicId,
    partition: before.partition,
    // `outcomeOf` turns a thrown ProtocolError into the error code of this partition alone.
    ...outcomeOf(() => {
      const target = withSharedLeadership(entry.state, before, targetFor(entry, space, before, factor), leading);
      const change = hasTargetReplicas(before, target) ? null : startReassignment(entry, context, before, target, rate);
      if (change) changes.push(change);
    }),
  }));
  if (validateOnly) entry.rollBack(savepoint);
  else writeMoveEvents(entry, changes, `an operator asked for a replication factor of ${factor}`);
  return { partitions };
}

/** The partition's replicas after adding or removing enough of them to reach `factor`. */
function targetFor(entry: PendingEntry, space: DiskSpace, partition: pb.PartitionRecord, factor: number): number[] {
  // Starts from the replicas that the partition had before any reassignment that is still in progress.
  const target = originalReplicas(partition);
  while (target.length < factor) {
    const next = placeOneMore(entry.state, space, space.sizeOf(partition), target);
    if (next === undefined)
      throw new ProtocolError(
        "INVALID_REPLICATION_FACTOR",
        `Only ${target.length} of ${factor} replicas can be placed: every live broker already has one`,
      );
    space.claim(next, space.sizeOf(partition));
    target.push(next);
  }
  while (target.length > factor) target.splice(target.indexOf(leastNeeded(entry.state, partition, target)), 1);
  return target;
}

/**
 * Chooses the preferred leader of a partition that had one replica. Otherwise a node that has grown into a cluster would lead everything.
 * @param leading how many partitions of the topic each broker has been chosen for so far; this function updates it
 */
function withSharedLeadership(state: State, before: pb.PartitionRecord, target: number[], leading: Map<number, number>): number[] {
  if (originalReplicas(before).length > 1 || before.placedBy === pb.PlacedBy.OPERATOR) return target;
  const others = (nodeId: number): number => state.partitions.load(nodeId).preferred - (nodeId === before.replicas[0] ? 1 : 0);
  const leader = leastOf(target, (nodeId) => [leading.get(nodeId) ?? 0, others(nodeId)]);
  if (leader === undefined) return target;
  leading.set(leader, (leading.get(leader) ?? 0) + 1);
  return [leader, ...target.filter((nodeId) => nodeId !== leader)];
}

/**
 * Chooses the replica to remove. Each criterion breaks the ties of the one before: it is not in sync; its broker is being drained; it is
 * not the preferred leader; it shares its rack with another replica; it shares its machine; its broker has the most replicas.
 */
function leastNeeded(state: State, { isr }: pb.PartitionRecord, target: readonly number[]): number {
  const sites = target.flatMap((nodeId) => state.brokers.get(nodeId) ?? []).map(siteOf);
  const least = leastOf(sites, (site) => [
    isr.includes(site.nodeId) && state.brokers.isActive(site.nodeId) ? 1 : 0,
    state.brokers.get(site.nodeId)?.draining ? 0 : 1,
    site.nodeId === target[0] ? 1 : 0,
    -crowding(site, sites, site),
    -state.partitions.load(site.nodeId).replicas,
  ]);
  return least?.nodeId ?? -1;
}
