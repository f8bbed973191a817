import type { pb } from "@ottla/protocol";

export type Replicas = Pick<pb.PartitionRecord, "replicas" | "adding" | "removing">;

/** Maps the replicas of a backed-up cluster onto the brokers of the restored one. */
export class ReplicaMapping {
  readonly #nodeId: number;
  /** The number of replicas that each broker has got so far. */
  readonly #load: Map<number, number>;
  /** The new brokers that take the places of those that are gone. */
  readonly #successors: ReadonlyMap<number, number | undefined>;

  /** @param nodeId the broker that has the restored logs; one of `brokers` */
  constructor(sourceBrokers: readonly number[], brokers: readonly number[], nodeId: number) {
    this.#nodeId = nodeId;
    this.#load = new Map(brokers.map((broker) => [broker, 0]));
    const added = brokers.filter((broker) => !sourceBrokers.includes(broker));
    this.#successors = new Map(sourceBrokers.filter((broker) => !brokers.includes(broker)).map((gone, at) => [gone, added[at]]));
  }

  /** A partition that does not belong on the restored broker starts there, with a reassignment that moves it away. */
  map({ replicas, removing }: Replicas): Replicas {
    const source = replicas.filter((replica) => !removing.includes(replica));
    const target = source.map((replica) => this.#successors.get(replica) ?? replica).filter((replica) => this.#load.has(replica));
    const spare = [...this.#load].filter(([broker]) => !target.includes(broker)).sort(([, one], [, other]) => one - other);
    target.push(...spare.slice(0, source.length - target.length).map(([broker]) => broker));
    for (const [broker, count] of this.#load) if (target.includes(broker)) this.#load.set(broker, count + 1);
    if (target.includes(this.#nodeId)) return { replicas: target, adding: [], removing: [] };
    return { replicas: [...target, this.#nodeId], adding: target.slice(-1), removing: [this.#nodeId] };
  }
}
