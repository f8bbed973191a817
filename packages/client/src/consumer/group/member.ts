import type { pb, ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import type { GroupError } from "../../errors.ts";
import type { Committer } from "../offsets/offset-requests.ts";
import type { GroupSettings } from "./settings.ts";

export interface MemberOptions {
  readonly cluster: Cluster;
  readonly settings: GroupSettings;
  /** Called with each new target assignment. */
  readonly onAssignment: (partitions: readonly pb.TopicPartitions[]) => void;
  /** Called when the group has removed the member. It joins again by itself. */
  readonly onLost: (reason: ProtocolError) => void;
  /** Called when the member cannot join and retrying does not help. The member has stopped. */
  readonly onRefused: (reason: GroupError) => void;
}

/** The membership of a consumer in its group, by one of the group protocols. */
export interface Member extends Committer {
  /** The member id. It changes when the group answers that it no longer knows this member. */
  readonly id: string;
  /** The error of the last request to the group; null if that succeeded. */
  readonly failure: unknown;
  /** The monotonic time at which the join was last known to wait for other processes, which may take longer than `requestTimeoutMs`. */
  readonly waitedForOthersMs: number;
  /** Starts to join, unless the member runs already. */
  join(): void;
  /**
   * Ends the membership, so that other members get the partitions at once. A static member keeps them reserved, unless its option `returns`
   * is false.
   * @throws ProtocolError when no broker answers. Other members then get the partitions when the session expires
   */
  leave(): Promise<void>;
  /** Ends the heartbeats without telling the cluster. */
  stop(): void;
  /** Reports which partitions the consumer holds. Partitions that are no longer listed may be reassigned at once. */
  reportHeld(held: readonly pb.TopicPartitions[]): void;
  /**
   * Lets the member join in place of a former process with its instance id, whose session need not have expired. A member of a classic
   * group always does.
   * @param transactionalId this process's transactional id; empty without one
   */
  takeOver?(transactionalId: string): void;
  /** Reports the tasks of the {@link GroupSettings.stream} again. A classic group hears of them only in a rebalance. */
  onTasksChanged(change: { readonly rebalances: boolean }): void;
  /** Reports whether the consumer is revoking or taking on partitions. */
  reportReconciling?(isReconciling: boolean): void;
  /**
   * Resolves at once if a heartbeat has succeeded recently. If none has, for example because the process was suspended, it waits until one
   * succeeds.
   * @throws GroupError when this consumer is no longer a member
   */
  confirmMembership(): Promise<void>;
}
