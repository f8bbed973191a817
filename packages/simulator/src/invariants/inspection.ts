/** What a broker reports about one of its replicas. */
export interface ReplicaInspection {
  /** The name of the replica's directory: the topic id in hexadecimal digits, a dash and the partition. */
  readonly log: string;
  readonly role: "leader" | "follower" | "none";
  readonly leaderEpoch: number;
  readonly highWatermark: number;
  /** The last stable offset. */
  readonly stableOffset: number;
  readonly startOffset: number;
  /** The in-sync replicas; empty unless it leads. */
  readonly isr: readonly number[];
  /** The in-sync replicas and those that the leader has proposed to add. */
  readonly maximalIsr: readonly number[];
  readonly minInSync: number;
  readonly endOffset: number;
  /** The leader epoch of the batch at the offset, null when the replica does not know it. */
  epochAt(offset: number): number | null;
  /** The offset at which the epoch began, null when the replica does not know it. */
  epochStart(epoch: number): number | null;
}

/** What a controller reports about its part in the quorum. */
export interface QuorumInspection {
  readonly role: "leader" | "follower" | "candidate";
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** The digest of the state at `appliedIndex`. */
  digest(): Uint8Array;
}

/** What the checks need to know about a node. */
export interface ObservedNode {
  readonly nodeId: number;
  /** Whether its process runs. */
  readonly running: boolean;
  /** Whether the node has done anything since the last call. */
  takeActivity(): boolean;
  /** How many times the node was started. */
  readonly startCount: number;
  /** The epoch with which the broker is registered, null if it is not. */
  readonly brokerEpoch: number | null;
  /** The index of the broker's metadata image, null without a broker. */
  readonly imageIndex: number | null;
  /** Null without a controller, or while it is rebuilding its state. */
  readonly quorum: QuorumInspection | null;
  readonly replicas: readonly ReplicaInspection[];
}
