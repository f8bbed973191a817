// The two packages that steer a group member beyond its public options.
import type { pb } from "@ottla/protocol";
import type { TopicPartition } from "../../records.ts";
import type { ClassicAssignor, OfferedAssignor } from "./classic/assignor.ts";

/** What `@ottla/streams` adds to its member. A task is one partition number across all topics of a stream stage. */
export interface StreamMember {
  /** The tasks whose state this process has. A task that has to move goes to such a member. */
  tasks(): pb.Tasks;
  /** Does the same over Kafka's protocol, where the member is always a classic one. */
  readonly classicAssignor: ClassicAssignor;
  /** Ends every member id that the consumer chooses, for the other members to see. */
  idSuffix(): string;
}

/**
 * What `@ottla/kafkajs` chooses and observes of its member. The functions must not throw. As in kafkajs, such a member may have no topics,
 * gets batches as large as `maxBytes` allows, and stays in its group without a reader.
 */
export interface DropInMember {
  /** Replace the built-in assignors of the classic protocol. */
  readonly assignors: readonly OfferedAssignor[] | null;
  readonly heartbeatIntervalMs: number;
  /** The topics for which `offsetReset` is `earliest` in any case. */
  readonly earliestTopics: ReadonlySet<string>;
  /** Called when a member of a classic group learns that it has to join again. */
  onRebalancing(): void;
  /** Called with the result of SyncGroup. */
  onSynced(result: {
    readonly generation: number;
    readonly leader: string;
    readonly assignor: string;
    readonly partitions: readonly TopicPartition[];
  }): void;
  /** Called when the member holds exactly what is assigned to it, before it delivers records of new partitions. */
  onReconciled(): void;
  onHeartbeat(generation: number): void;
  /** @returns what to call with the response */
  onFetch(node: number): (response: pb.FetchResponse) => void;
}
