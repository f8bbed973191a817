import type { pb, ProtocolError, Uuid } from "@ottla/protocol";
import type { RawRecord } from "../consumer/partitions/partition.ts";
import { NOT_STARTED, type Startable } from "./started-records.ts";

/** A partition, with both the id and the name of its topic. */
export interface NamedPartition {
  readonly topicId: Uuid;
  readonly topic: string;
  readonly partition: number;
}

export function partitionKey({ topicId, partition }: Pick<NamedPartition, "topicId" | "partition">): string {
  return `${topicId}-${partition}`;
}

/** Identifies a record that this share consumer has acquired from a broker. */
export interface HeldRecordId {
  /** The record's partition. */
  readonly at: NamedPartition;
  readonly offset: number;
  /** The broker that keeps the record's lock. */
  readonly node: number;
  /** The leader epoch in which that broker locked the record. */
  readonly leaderEpoch: number;
  /** The broker's id of the lock. */
  readonly lockId: number;
}

/** A record whose lock this consumer holds, until it acknowledges the record or the lock expires. */
export class HeldRecord implements Startable {
  readonly at: NamedPartition;
  readonly offset: number;
  node: number;
  leaderEpoch: number;
  lockId: number;
  readonly record: RawRecord;
  /** The delivery count, including this delivery. */
  readonly attempt: number;
  /** How many of the last deliveries in a row have ended without an acknowledgement, as far as the partition's leader knows. */
  readonly crashes: number;
  /** Whether any delivery has ended that way, also before that row. */
  readonly hasCrashed: boolean;
  /** Whether the delivery count has reached this worker's limit, or the group's limit if the broker runs the last release. */
  readonly isLast: boolean;
  /** When it was received, on the monotonic clock. */
  readonly sinceMs: number;
  slot = NOT_STARTED;
  /** Whether a new leader has reported that the group has finished the record. */
  isFinished = false;
  #isLost = false;
  /** Why the callback should stop; null until the lock is lost or the callback has timed out. */
  #abortReason: unknown = null;
  #controller: AbortController | null = null;

  constructor(
    id: HeldRecordId,
    record: RawRecord,
    { attempt, crashes, isLast, sinceMs }: Pick<HeldRecord, "attempt" | "isLast" | "sinceMs"> & Pick<pb.TakenRecords, "crashes">,
  ) {
    this.at = id.at;
    this.offset = id.offset;
    this.node = id.node;
    this.leaderEpoch = id.leaderEpoch;
    this.lockId = id.lockId;
    this.record = record;
    this.attempt = attempt;
    this.crashes = crashes ?? 0;
    this.hasCrashed = crashes !== undefined;
    this.isLast = isLast;
    this.sinceMs = sinceMs;
  }

  get isLost(): boolean {
    return this.#isLost;
  }

  /** Aborts when the lock is lost, or at {@link abort}. Created lazily, because an AbortController costs more than delivering a record. */
  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#abortReason !== null) this.#controller.abort(this.#abortReason);
    return this.#controller.signal;
  }

  markLost(why: ProtocolError): void {
    this.#isLost = true;
    this.abort(why);
  }

  abort(reason: unknown): void {
    this.#abortReason ??= reason;
    this.#controller?.abort(reason);
  }
}
