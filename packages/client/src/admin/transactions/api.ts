import type { TopicPartition } from "../../records.ts";

/**
 * The state of a transactional id. `none`: no transaction yet; `ongoing`: open; `committing` and `aborting`: decided, but some partitions
 * have no marker yet; `committed` and `aborted`: how the last one ended.
 */
export type TransactionState = "none" | "ongoing" | "committing" | "aborting" | "committed" | "aborted";

/** A transactional id and its last transaction. */
export interface TransactionListing {
  readonly transactionalId: string;
  readonly state: TransactionState;
  readonly producerId: number;
  readonly producerEpoch: number;
  /** Counts the producer's transactions within its epoch. Kafka does not tell it. */
  readonly number?: number;
  /** The cluster aborts a transaction that is open for longer than this. */
  readonly timeoutMs: number;
  /** When the open transaction began, in milliseconds since the Unix epoch; null without one. */
  readonly startedMs: number | null;
  /** When the state last changed. */
  readonly changedMs: number;
  /** The client that began the transaction, and its address. */
  readonly clientId: string;
  readonly clientHost: string;
}

/** What tells a transaction from the others of its transactional id. */
export type TransactionIdentity = Pick<TransactionListing, "producerId" | "producerEpoch" | "number" | "startedMs">;

export interface TransactionDescription extends TransactionListing {
  /** The partitions to which the transaction has written; once it is decided, those that have no marker yet. */
  readonly partitions: readonly TopicPartition[];
  /** The groups for which it commits offsets. */
  readonly groups: readonly string[];
}

/** An operator's decision about a transaction in doubt, for one partition. */
export interface TransactionResolution extends TopicPartition {
  /** The offset of the transaction's first record in the partition. */
  readonly firstOffset: number;
  readonly outcome: "commit" | "abort";
}
