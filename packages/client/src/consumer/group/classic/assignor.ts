import type { TopicPartition } from "../../../records.ts";

/** A member of a classic group, as the group leader sees it. */
export interface AssignorMember {
  readonly id: string;
  readonly instanceId: string | null;
  readonly topics: readonly string[];
  /** The partitions that the member holds, including those that it is still revoking. No partition is listed for two members. */
  readonly owned: readonly TopicPartition[];
  readonly userData: Uint8Array | null;
}

/** The partitions of each member, by member id. */
export type GroupAssignment = Map<string, TopicPartition[]>;

/** Assigns the partitions of a classic group. The group leader runs it. */
export interface ClassicAssignor {
  /** The protocol name by which the members of a group agree on an assignor. */
  readonly name: string;
  /** Whether members keep their partitions during a rebalance (KIP-429). Otherwise they revoke all before they rejoin. */
  readonly isCooperative: boolean;
  /** What the member tells the leader's assignor. Called before each JoinGroup request. */
  userData?(generation: number): Uint8Array | null;
  /**
   * Returns the target assignment, even where a partition still has another owner.
   * @param partitionCounts the subscribed topics that exist
   */
  assign(members: readonly AssignorMember[], partitionCounts: ReadonlyMap<string, number>): GroupAssignment;
}

/** An eager assignor that reads and writes the bytes of the consumer protocol itself, as those for kafkajs do. */
export interface RawAssignor {
  readonly name: string;
  readonly isCooperative: false;
  subscription(topics: readonly string[]): Uint8Array;
  /** Both maps are by member id. */
  assignRaw(subscriptions: ReadonlyMap<string, Uint8Array>): Promise<EncodedAssignment>;
}

export type EncodedAssignment = ReadonlyMap<string, Uint8Array>;
export type OfferedAssignor = ClassicAssignor | RawAssignor;

/** Sorts static members first, by instance id, because their member ids change with each restart. */
export function inStableOrder(members: readonly AssignorMember[]): AssignorMember[] {
  const key = ({ id, instanceId }: AssignorMember): string => (instanceId === null ? `1${id}` : `0${instanceId}`);
  return members.toSorted((a, b) => (key(a) < key(b) ? -1 : 1));
}

/** A map key for a partition. */
export function partitionKey({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`;
}
