import type { Clock, KeepUnsynced, Random, SeededRandom } from "@ottla/host";
import type { Cluster } from "../cluster/cluster.ts";
import type { Operator } from "./operator.ts";

/**
 * One fault that the simulator injects. All faults are drawn at random before the run, so that a failing run can be repeated without some
 * of them.
 */
export interface Fault {
  readonly kind: FaultKind;
  readonly atMs: number;
  readonly forMs: number;
  /** The affected node; `other` is the second one for faults that affect two. */
  readonly node: number;
  readonly other: number;
  /** The seed for everything else that is random about the fault. */
  readonly seed: number;
}

export interface FaultContext {
  readonly cluster: Cluster;
  readonly clock: Clock;
  readonly random: SeededRandom;
  /** The host names of the client machines. */
  readonly clients: readonly string[];
  /** Runs admin operations on the cluster, as a human operator would. */
  readonly operator: Operator;
  /** Whether the node may lose its data now: every other node has all of its data, or has replicated it again. */
  mayLoseData(nodeId: number): boolean;
}

export type FaultKind = keyof typeof faultWeights;

export type JournalFaultKind = keyof typeof journalFaultWeights;

/** These faults come on top of the others, in runs with a write journal. */
const journalFaultWeights = { "power loss at the journal": 6, "failing journal": 2, "damaged journal": 1 };

/** Faults that are added to the ordinary ones. With "unreachable", no other node can connect to the node, but its own connections work. */
const sicknessWeights = { "hung disk": 1, unreachable: 1 };

/** How often each kind of fault is drawn, relative to the others. */
export const faultWeights = {
  ...journalFaultWeights,
  ...sicknessWeights,
  kill: 14,
  "power loss": 8,
  "kill all": 2,
  "power loss of all": 3,
  freeze: 8,
  isolate: 6,
  "cut towards": 4, // the node receives nothing from the other nodes
  "cut from": 4, // the other nodes receive nothing from the node
  "cut between": 5,
  flap: 4, // the link between two nodes goes down and up repeatedly
  reset: 8, // the connections between the node and another node or a client are reset
  delay: 6, // the links between the node and the other nodes are slow
  "slow disk": 5,
  "full disk": 3,
  "failing disk": 3,
  "flipped bits": 4,
  "emptied disk": 4,
  "clock jump": 4,
  "rolling restart": 3,
  stop: 5, // the node shuts down cleanly and starts again later
  "delete records": 4,
  "passing topic": 3, // a topic is created and soon deleted
  "move a partition": 4,
  "change voters": 3,
  "join and drain": 3, // a spare node joins, gets replicas, and is drained and removed again
  "stale disk": 3, // the disk is restored from an old copy
};

export const journalKinds = Object.keys(journalFaultWeights) as FaultKind[];
export const sicknessKinds = Object.keys(sicknessWeights) as FaultKind[];
export const kinds = (Object.keys(faultWeights) as FaultKind[]).filter(
  (kind) => !journalKinds.includes(kind) && !sicknessKinds.includes(kind),
);

/** Draws how much of its unsynced data a disk keeps after a power failure. */
export function drawKeepUnsynced(random: Random): KeepUnsynced {
  const kept: readonly KeepUnsynced[] = ["none", "all", "random", "random"];
  return kept[random.below(kept.length)] ?? "none";
}
