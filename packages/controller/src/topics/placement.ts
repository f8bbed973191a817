import { crowding, type DiskSpace, isActive, leastOf, type Site, siteOf } from "@ottla/metadata";
import { pb, ProtocolError } from "@ottla/protocol";
import type { State } from "../state/state.ts";

interface Counts {
  replicas: number;
  /** For how many partitions the broker is the preferred leader. */
  preferred: number;
}

interface Candidate extends Site {
  readonly isLive: boolean;
  readonly isDemoted: boolean;
  readonly isFull: boolean;
  /** Whether its disk is running out while another has room. If all disks are nearly full, new replicas are spread as usual. */
  readonly isShortOfSpace: boolean;
  readonly inCluster: Counts;
  readonly inTopic: Counts;
  /** How often each broker is the second replica where this one is the preferred leader, in the topic. */
  readonly seconds: Map<number, number>;
}

/**
 * Chooses `factor` brokers for each of `count` new partitions of a topic. The topic is spread evenly, whatever else the brokers have,
 * because its traffic is spread over its partitions. The load of the whole cluster only breaks ties.
 * @param existing the partitions that the topic has already
 * @returns the node ids for each partition. The first is its preferred leader.
 */
export function placeReplicas(
  state: State,
  space: DiskSpace,
  count: number,
  factor: number,
  existing: readonly pb.PartitionRecord[] = [],
): number[][] {
  const candidates = candidatesOf(state, space, state.brokers.notDraining());
  if (factor > candidates.length)
    throw new ProtocolError(
      "INVALID_REPLICATION_FACTOR",
      `Cannot place ${factor} replicas on ${candidates.length} brokers; start more brokers or ask for fewer replicas`,
    );
  const byId = new Map(candidates.map((candidate) => [candidate.nodeId, candidate]));
  const add = (replicas: readonly number[], scope: "inTopic" | "inCluster"): void => {
    for (const [position, nodeId] of replicas.entries()) {
      const candidate = byId.get(nodeId);
      if (!candidate) continue;
      candidate[scope].replicas++;
      if (position > 0) continue;
      candidate[scope].preferred++;
      const [, second] = replicas;
      if (scope === "inTopic" && second !== undefined) candidate.seconds.set(second, (candidate.seconds.get(second) ?? 0) + 1);
    }
  };
  for (const { replicas } of existing) add(replicas, "inTopic");
  return Array.from({ length: count }, () => {
    const replicas = placePartition(candidates, factor).map(({ nodeId }) => nodeId);
    add(replicas, "inTopic");
    add(replicas, "inCluster");
    return replicas;
  });
}

function placePartition(candidates: readonly Candidate[], factor: number): Candidate[] {
  const chosen: Candidate[] = [];
  while (chosen.length < factor) {
    const [first] = chosen;
    const next = leastOf(
      candidates.filter((candidate) => !chosen.includes(candidate)),
      (each) => [
        each.isLive ? 0 : 1,
        each.isFull ? 1 : 0,
        crowding(each, chosen),
        each.isShortOfSpace ? 1 : 0,
        each.isDemoted ? 1 : 0,
        each.inTopic.replicas,
        // The first choice is meant to lead. The others spare the brokers that have yet to lead, or those would get too many replicas.
        first ? -each.inTopic.preferred : each.inTopic.preferred,
        first?.seconds.get(each.nodeId) ?? 0,
        each.inCluster.replicas,
        first ? -each.inCluster.preferred : each.inCluster.preferred,
      ],
    );
    if (next) chosen.push(next);
  }
  const leader = leastOf(chosen, (each) => [
    each.isLive ? 0 : 1,
    each.isFull ? 1 : 0,
    each.isDemoted ? 1 : 0,
    each.inTopic.preferred,
    each.inCluster.preferred,
  ]);
  if (!leader) return chosen;
  // The partitions of one leader get different second replicas, which share its work when it fails. In a topic with few partitions there
  // are no counts to go by, and the followers take turns.
  const others = candidates.filter((each) => each !== leader && chosen.includes(each));
  const turn = leader.inCluster.preferred % others.length;
  const timesSecond = ({ nodeId }: Candidate): number => leader.seconds.get(nodeId) ?? 0;
  return [leader, ...[...others.slice(turn), ...others.slice(0, turn)].sort((a, b) => timesSecond(a) - timesSecond(b))];
}

/** Chooses a live broker for one more replica: one on whose disk it fits, then by racks and machines, then one that keeps room to grow,
 * and then the broker with the fewest replicas.
 * @param bytes the size of the replica
 * @param current brokers that keep their replica, live or not
 * @param leaving further brokers that must not be chosen, such as those whose replica is being removed; their racks do not count as taken
 * @returns undefined when no live broker is left that could take the replica */
export function placeOneMore(
  state: State,
  space: DiskSpace,
  bytes: number,
  current: readonly number[],
  leaving: readonly number[] = [],
): number | undefined {
  const existing = current.flatMap((nodeId) => state.brokers.get(nodeId) ?? []).map(siteOf);
  const free = state.brokers
    .notDraining()
    .filter((broker) => isActive(broker) && !current.includes(broker.nodeId) && !leaving.includes(broker.nodeId));
  return leastOf(candidatesOf(state, space, free), (each) => [
    space.spareBytes(each.nodeId) > bytes ? 0 : 1,
    crowding(each, existing),
    // Among brokers that all lack room, the one with the most space is filled first.
    space.hasRoom(each.nodeId, bytes) ? -Infinity : -space.spareBytes(each.nodeId),
    each.isDemoted ? 1 : 0,
    each.inCluster.replicas,
  ])?.nodeId;
}

/** Returns the brokers with their load, ordered by node id. */
function candidatesOf(state: State, space: DiskSpace, brokers: readonly pb.BrokerRecord[]): Candidate[] {
  return brokers
    .map((broker): Candidate => ({
      ...siteOf(broker),
      isLive: isActive(broker),
      isDemoted: broker.demotion !== undefined,
      isFull: space.isFull(broker.nodeId),
      isShortOfSpace: brokers.some(({ nodeId }) => space.canRelieve({ from: broker.nodeId, to: nodeId }, 0)),
      inCluster: { ...state.partitions.load(broker.nodeId) },
      inTopic: { replicas: 0, preferred: 0 },
      seconds: new Map(),
    }))
    .sort((a, b) => a.nodeId - b.nodeId);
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
    placedBy: pb.PlacedBy.CONTROLLER,
    // The remaining fields are used only during a reassignment, or while the partition recovers from the loss of its in-sync replicas.
    adding: [],
    removing: [],
    lastEligible: [],
    addingRate: 0,
    reports: [],
    completeSinceEpoch: undefined,
    guardedSinceEpoch: undefined,
    isUnconfirmed: false,
    guarded: [],
    vacated: [],
  };
}
