import { DiskSpace } from "@ottla/metadata";
import { ProtocolError, type pb } from "@ottla/protocol";
import type { PendingEntry } from "../state/pending-entry.ts";
import { unknownBrokerError } from "./remove-broker.ts";
import { movesInProgress } from "../balance/progress.ts";
import type { Environment, Context } from "../commands/context.ts";
import { partitionName, writeEvent } from "../cluster/events.ts";
import { failedOutcome } from "../commands/outcome.ts";
import { requireGuardedStay } from "../partitions/guarded-replicas.ts";
import type { PartitionChange } from "../partitions/partition-change.ts";
import { placeOneMore } from "../topics/placement.ts";
import {
  startReassignment,
  reassignmentObstacle,
  cancelMoves,
  targetReplicas,
  writeMoveEvents,
} from "../partitions/reassign-partitions.ts";

/** How many partitions move off one broker at the same time. */
const MAX_MOVING = 100;

/**
 * Starts, cancels or reports on moving every replica off a broker. The drain is recorded in the state, so that the next leader continues
 * it. `rate` limits the bytes per second that are copied to each new replica; 0 means no limit.
 * @throws ProtocolError BROKER_ID_NOT_REGISTERED, INVALID_REPLICATION_FACTOR when no other broker can take any of its replicas
 */
export function drainBroker(context: Context, { nodeId, rate, cancel }: pb.DrainBrokerCall): pb.DrainBrokerAnswer {
  const { entry } = context;
  const { brokers, partitions } = entry.state;
  const broker = brokers.get(nodeId);
  if (!broker) throw unknownBrokerError(nodeId, "drain");
  if (cancel) {
    if (broker.draining) cancelDrain(context, broker);
    return { replicasLeft: partitions.onBroker(nodeId).size, stuck: [] };
  }
  const startsDrain = !broker.draining;
  if (startsDrain || broker.drainingRate !== rate)
    entry.write({ case: "broker", value: { ...broker, draining: true, drainingRate: rate } });
  // The drain goes first. A move of the balance may fill this very broker, and would hold the drain to the rate of the balance.
  const balancing = movesInProgress(entry.state).filter(({ replicas }) => replicas.includes(nodeId));
  cancelMoves(entry, context, balancing, `broker ${nodeId} is being drained`);
  const stuck = moveOff(entry, context, nodeId, rate);
  const replicasLeft = partitions.onBroker(nodeId).size;
  const [first] = stuck;
  // Refuse a new drain if the broker has replicas and all of them are stuck.
  if (startsDrain && first && stuck.length === replicasLeft)
    throw new ProtocolError(
      "INVALID_REPLICATION_FACTOR",
      `Cannot drain broker ${nodeId}: none of its ${replicasLeft} replicas can move to another broker. ${first.errorMessage}`,
    );
  if (startsDrain)
    writeEvent(
      entry,
      "draining",
      { nodeId },
      `Broker ${nodeId} is being drained of its ${replicasLeft} replicas: an operator asked for it`,
    );
  return { replicasLeft, stuck };
}

/** Moves the next replicas off every broker that is being drained. */
export function continueDrains(entry: PendingEntry, environment: Environment): void {
  for (const broker of [...entry.state.brokers.values()])
    if (broker.draining) moveOff(entry, environment, broker.nodeId, broker.drainingRate);
}

/** Whether any broker is being drained, so that {@link continueDrains} has work to do. */
export function isDraining(brokers: Iterable<pb.BrokerRecord>): boolean {
  for (const { draining } of brokers) if (draining) return true;
  return false;
}

/**
 * Starts reassignments that move replicas off the broker, until `MAX_MOVING` are in progress. Returns the partitions that cannot move, each
 * with its error.
 */
function moveOff(entry: PendingEntry, environment: Environment, nodeId: number, rate: number): pb.PartitionOutcome[] {
  const { partitions } = entry.state;
  const hosted = [...partitions.onBroker(nodeId)];
  let movingCount = hosted.filter(({ removing }) => removing.includes(nodeId)).length;
  const space = new DiskSpace(environment.disks.byBroker, partitions.reassigning);
  const stuck: pb.PartitionOutcome[] = [];
  const changes: PartitionChange[] = [];
  for (const before of hosted) {
    const { topicId, partition } = before;
    try {
      // This replica is already moving off the broker. The move is stuck if a destination is down, or the replica is guarded.
      if (before.removing.includes(nodeId)) {
        requireLiveDestinations(entry, before);
        requireGuardedStay(entry, before, targetReplicas(before));
        continue;
      }
      // Find the target before checking `MAX_MOVING`, so that a partition without one is reported as stuck even if it is not its turn yet.
      const bytes = space.sizeOf(before);
      const { target, replacement } = targetWithout(entry, before, nodeId, { space, bytes });
      const spareBytes = space.spareBytes(replacement);
      // The moves in progress may yet make room: their sizes are upper bounds, and the brokers may share a disk.
      if (movingCount >= MAX_MOVING || (bytes > spareBytes && movingCount > 0)) continue;
      if (bytes > spareBytes)
        throw new ProtocolError(
          "KAFKA_STORAGE_ERROR",
          `No other broker has room for ${partitionName(entry, before)}: it has ${bytes} bytes, and broker ${replacement} would reject writes after ${Math.max(0, spareBytes)} more; grow a disk, add a broker or delete records`,
        );
      space.claim(replacement, bytes);
      const change = startReassignment(entry, environment, before, target, rate);
      if (!change) continue;
      changes.push(change);
      movingCount++;
    } catch (error) {
      stuck.push({ topicId, partition, ...failedOutcome(error) });
    }
  }
  writeMoveEvents(entry, changes, `broker ${nodeId} is being drained`);
  return stuck;
}

/** @throws ProtocolError REPLICA_NOT_AVAILABLE when the partition moves to a broker that is not live */
function requireLiveDestinations(entry: PendingEntry, partition: pb.PartitionRecord): void {
  for (const nodeId of partition.adding) {
    if (entry.state.brokers.isActive(nodeId)) continue;
    throw new ProtocolError(
      "REPLICA_NOT_AVAILABLE",
      `${partitionName(entry, partition)} is moving to broker ${nodeId}, which is not live: start it, or cancel this move so that the drain chooses another broker`,
    );
  }
}

/** The replicas that the partition should have, with the one on `nodeId` replaced by one on another broker.
 * @throws ProtocolError when the partition has no leader to copy from, or no other broker can take the replica */
function targetWithout(
  entry: PendingEntry,
  before: pb.PartitionRecord,
  nodeId: number,
  { space, bytes }: { space: DiskSpace; bytes: number },
): { target: number[]; replacement: number } {
  const why = reassignmentObstacle(entry, before);
  if (why) throw why;
  const { name } = entry.state.topics.of(before);
  const target = targetReplicas(before);
  const at = target.indexOf(nodeId);
  const others = target.filter((each) => each !== nodeId);
  const replacement = placeOneMore(entry.state, space, bytes, others, before.replicas);
  if (replacement === undefined)
    throw new ProtocolError(
      "INVALID_REPLICATION_FACTOR",
      `No other broker can take the replica of ${name}-${before.partition}: one of its ${target.length} replicas would be missing; start another broker or lower the topic's replication factor to ${Math.max(1, others.length)}`,
    );
  // The new replica takes the old one's position in the list: the first position is that of the preferred leader.
  return { target: target.with(at, replacement), replacement };
}

function cancelDrain(context: Context, broker: pb.BrokerRecord): void {
  const { entry } = context;
  const { nodeId } = broker;
  entry.write({ case: "broker", value: { ...broker, draining: false, drainingRate: 0 } });
  writeEvent(
    entry,
    "draining",
    { nodeId },
    `The drain of broker ${nodeId} was cancelled; replicas that have already moved stay where they are`,
  );
  const leaving = [...entry.state.partitions.onBroker(nodeId)].filter(({ removing }) => removing.includes(nodeId));
  cancelMoves(entry, context, leaving, `the drain of broker ${nodeId} was cancelled`);
}
