import { isActive } from "@ottla/metadata";
import { ProtocolError, type pb } from "@ottla/protocol";
import type { State } from "../state/state.ts";

interface Candidate {
  readonly broker: pb.BrokerRecord;
  /** How many replicas the broker has. */
  replicas: number;
  /** For how many partitions the broker is the preferred leader. */
  preferred: number;
}

/**
 * Chooses `factor` brokers for each of `count` new partitions; {@link nextReplica} has the criteria.
 * @returns the node ids for each partition. The first is its preferred leader: of the chosen brokers, the one that has this role least
 *   often so far.
 */
export function placeReplicas(state: State, count: number, factor: number): number[][] {
  const candidates = candidatesOf(state, state.brokers.notDraining());
  return Array.from({ length: count }, (_, partition) => {
    const chosen: Candidate[] = [];
    while (chosen.length < factor) {
      const next = nextReplica(candidates, chosen, partition);
      if (!next)
        throw new ProtocolError(
          "INVALID_REPLICATION_FACTOR",
          `Cannot place ${factor} replicas on ${candidates.length} brokers; start more brokers or ask for fewer replicas`,
        );
      chosen.push(next);
    }
    chosen.sort((a, b) => a.preferred - b.preferred);
    for (const candidate of chosen) candidate.replicas++;
    const [leader] = chosen;
    if (leader) leader.preferred++;
    return chosen.map(({ broker }) => broker.nodeId);
  });
}

/** Chooses a live broker for one more replica.
 * @param current brokers that keep their replica, live or not
 * @param leaving further brokers that must not be chosen, such as those whose replica is being removed; their racks do not count as taken
 * @returns undefined when no live broker is left that could take the replica */
export function placeOneMore(state: State, current: readonly number[], leaving: readonly number[] = []): number | undefined {
  const existing = current.flatMap((nodeId): Candidate[] => {
    const broker = state.brokers.get(nodeId);
    return broker ? [{ broker, ...state.partitions.load(nodeId) }] : [];
  });
  const free = state.brokers
    .notDraining()
    .filter((broker) => isActive(broker) && !current.includes(broker.nodeId) && !leaving.includes(broker.nodeId));
  return nextReplica(candidatesOf(state, free), existing, 0)?.broker.nodeId;
}

/** Returns the brokers with their load (the counts of replicas and of preferred leaderships), ordered by node id. */
function candidatesOf(state: State, brokers: readonly pb.BrokerRecord[]): Candidate[] {
  return brokers
    .map((broker): Candidate => ({ broker, ...state.partitions.load(broker.nodeId) }))
    .sort((a, b) => a.broker.nodeId - b.broker.nodeId);
}

/**
 * Picks the best candidate that is not chosen yet. The criteria, most important first: it is live; no chosen broker is in its rack; none
 * is on its machine; it has few replicas.
 * @param startIndex where the search begins. The first of equal candidates wins, so varying this keeps the same brokers from always being
 *   chosen together.
 */
function nextReplica(candidates: readonly Candidate[], chosen: readonly Candidate[], startIndex: number): Candidate | undefined {
  const rackTaken = ({ broker }: Candidate): boolean => broker.rack !== "" && chosen.some((other) => other.broker.rack === broker.rack);
  const machineTaken = ({ broker }: Candidate): boolean => chosen.some((other) => isSameMachine(broker, other.broker));
  const isBetter = (a: Candidate, b: Candidate): boolean => {
    if (isActive(a.broker) !== isActive(b.broker)) return isActive(a.broker);
    if (rackTaken(a) !== rackTaken(b)) return rackTaken(b);
    if (machineTaken(a) !== machineTaken(b)) return machineTaken(b);
    return a.replicas < b.replicas;
  };
  let best: Candidate | undefined;
  for (let at = 0; at < candidates.length; at++) {
    const candidate = candidates[(at + startIndex) % candidates.length];
    if (!candidate || chosen.includes(candidate)) continue;
    if (!best || isBetter(candidate, best)) best = candidate;
  }
  return best;
}

/** Whether two brokers advertise the same host to gRPC clients. For a listener on all interfaces, that is the name of the machine. */
export function isSameMachine(one: pb.BrokerRecord | undefined, other: pb.BrokerRecord | undefined): boolean {
  const host = grpcHostOf(one);
  return host !== undefined && host === grpcHostOf(other);
}

function grpcHostOf(broker: pb.BrokerRecord | undefined): string | undefined {
  return broker?.endpoints.find(({ listener }) => listener === "GRPC")?.host;
}

/** Checks the replicas that a request assigns to a new partition.
 * @throws ProtocolError INVALID_REPLICA_ASSIGNMENT */
export function checkAssignment(state: State, partition: number, nodes: readonly number[], factor: number): void {
  checkReplicaCount(state, `place partition ${partition}`, nodes);
  const refuse = (why: string): never => {
    throw new ProtocolError("INVALID_REPLICA_ASSIGNMENT", `Cannot place partition ${partition} on brokers [${nodes.join(", ")}]: ${why}`);
  };
  if (nodes.length === 0) refuse("it needs at least one");
  if (nodes.length !== factor) refuse(`the other partitions have ${factor} replicas`);
  const duplicate = nodes.find((nodeId, at) => nodes.indexOf(nodeId) !== at);
  if (duplicate !== undefined) refuse(`broker ${duplicate} is named twice`);
  const unknown = nodes.find((nodeId) => !state.brokers.get(nodeId));
  if (unknown !== undefined) refuse(`broker ${unknown} is not registered`);
  const draining = nodes.find((nodeId) => state.brokers.get(nodeId)?.draining === true);
  if (draining !== undefined) refuse(`broker ${draining} is being drained`);
  if (!nodes.some((nodeId) => state.brokers.isActive(nodeId))) refuse("none of them is live");
}

/** Checks the length of a list of replicas before any loop over it, because a request may name millions.
 * @throws ProtocolError INVALID_REPLICA_ASSIGNMENT when more replicas are named than there are brokers */
export function checkReplicaCount({ brokers }: State, action: string, nodes: readonly number[]): void {
  if (nodes.length > brokers.size)
    throw new ProtocolError(
      "INVALID_REPLICA_ASSIGNMENT",
      `Cannot ${action}: ${nodes.length} replicas are named, and there are ${brokers.size} brokers`,
    );
}

/** Creates the record of a new partition. Its live replicas are in sync, because the partition is still empty, and the first of them leads.
 * @throws ProtocolError INVALID_REPLICA_ASSIGNMENT when none of them is live */
export function newPartition(state: State, topicId: Uint8Array, partition: number, replicas: number[]): pb.PartitionRecord {
  const isr = replicas.filter((nodeId) => state.brokers.isActive(nodeId));
  const leader = isr.map((nodeId) => state.brokers.get(nodeId)).find((broker) => broker !== undefined);
  if (!leader)
    throw new ProtocolError(
      "INVALID_REPLICA_ASSIGNMENT",
      `Cannot create partition ${partition}: none of brokers [${replicas.join(", ")}] is live`,
    );
  return {
    topicId,
    partition,
    replicas,
    isr,
    elr: [],
    leader: leader.nodeId,
    leaderEpoch: 0,
    partitionEpoch: 0,
    leaderBrokerEpoch: leader.brokerEpoch,
    // The remaining fields are used only during a reassignment, or while the partition recovers from the loss of its in-sync replicas.
    adding: [],
    removing: [],
    lastEligible: [],
    addingRate: 0,
    reports: [],
    completeSinceEpoch: undefined,
  };
}
