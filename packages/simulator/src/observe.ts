import type { Broker } from "@ottla/broker";
import { getOrCreate } from "@ottla/host";
import type { Cluster } from "./cluster/cluster.ts";
import type { ObservedNode, QuorumInspection, ReplicaInspection } from "./invariants/inspection.ts";
import type { ObservedCluster } from "./invariants/ledger.ts";
import type { Machine } from "./machine/machine.ts";

type Partitions = ReturnType<Broker["inspect"]>["replicas"];
type Partition = Partitions[number];

const NONE: Partitions = [];

/** Gives the invariant checks a view of the simulated cluster.
 * @param cluster called at the first check, because the cluster is created after the invariants
 * @param acknowledgesUnsynced whether brokers acknowledge records before these are synced to disk */
export function observe(cluster: () => Cluster, acknowledgesUnsynced: boolean): ObservedCluster {
  let nodes: readonly Observation[] | null = null;
  return {
    get nodes() {
      nodes ??= cluster().allMachines.map((machine) => new Observation(machine));
      return nodes;
    },
    acknowledgesUnsynced,
    // The content of a replica's log, as tracked from the node's disk. `log` is the name of the log: `topicId-partition`.
    replicaLog: (nodeId, log) => cluster().machine(nodeId).logs.logs.get(log),
    // Whether a fault has flipped bits in the node's files.
    damaged: (nodeId) => cluster().machine(nodeId).damaged,
    // Whether the node is permanently lost.
    gone: (nodeId) => cluster().machine(nodeId).gone,
  };
}

/** A view of the broker and the controller that currently run on one machine. */
class Observation implements ObservedNode {
  readonly #machine: Machine;
  readonly #replicaByPartition = new WeakMap<Partition, Replica>();
  #partitions: Partitions = [];
  #replicas: readonly Replica[] = [];

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  get nodeId(): number {
    return this.#machine.nodeId;
  }

  /** Whether the node has done anything since the last call. */
  takeActivity(): boolean {
    const { wasActive } = this.#machine;
    this.#machine.wasActive = false;
    return wasActive;
  }

  get running(): boolean {
    return this.#machine.running;
  }

  get startCount(): number {
    return this.#machine.startCount;
  }

  get brokerEpoch(): number | null {
    return this.#machine.broker?.inspect().brokerEpoch ?? null;
  }

  /** The index in the metadata log that the broker's metadata image has reached. */
  get imageIndex(): number | null {
    return this.#machine.broker?.inspect().image.index ?? null;
  }

  get quorum(): QuorumInspection | null {
    return this.#machine.controller?.inspect() ?? null;
  }

  get replicas(): readonly ReplicaInspection[] {
    const partitions = this.#machine.broker?.inspect().replicas ?? NONE;
    // Rebuild the views only when the broker returns another array. `NONE` is a constant so that a node without a broker keeps returning
    // the same one.
    if (partitions !== this.#partitions) {
      this.#partitions = partitions;
      this.#replicas = partitions.map((partition) => this.#replicaOf(partition));
    }
    return this.#replicas;
  }

  /** Returns the same object as long as the broker has the replica, because the invariants remember its earlier state by this object. */
  #replicaOf(partition: Partition): Replica {
    return getOrCreate(this.#replicaByPartition, partition, () => new Replica(partition));
  }
}

/** A view of one replica on a broker. The ISR and `minInSync` are known only at the leader. */
class Replica implements ReplicaInspection {
  /** The name of the replica's log. */
  readonly log: string;
  readonly #partition: Partition;

  constructor(partition: Partition) {
    this.#partition = partition;
    this.log = `${partition.topicId}-${partition.index}`;
  }

  get role(): "leader" | "follower" | "none" {
    return this.#partition.role;
  }

  get leaderEpoch(): number {
    return this.#partition.roleEpoch;
  }

  get highWatermark(): number {
    return this.#partition.highWatermark;
  }

  get stableOffset(): number {
    return this.#partition.lastStableOffset;
  }

  get startOffset(): number {
    return this.#partition.log.startOffset;
  }

  get isr(): readonly number[] {
    return this.#partition.leader?.inSync.committed ?? [];
  }

  get maximalIsr(): readonly number[] {
    return this.#partition.leader?.inSync.maximal ?? [];
  }

  get minInSync(): number {
    return this.#partition.leader?.minInSync ?? 0;
  }

  get endOffset(): number {
    return this.#partition.log.endOffset;
  }

  epochAt(offset: number): number | null {
    return this.#partition.log.epochAt(offset);
  }

  epochStart(epoch: number): number | null {
    return this.#partition.log.epochStart(epoch);
  }
}
