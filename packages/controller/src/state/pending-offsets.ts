import { type FactChange, type FactKey, type FactHandlers, putNested, sortableNumber } from "@ottla/metadata";
import { assert, type pb, type Uuid, uuidFromBytes } from "@ottla/protocol";
import { offsetKey } from "./offsets.ts";
import type { State } from "./state.ts";

/** A pending offset record whose `offset` field is set. The generated type makes it optional, but every such record has it. */
export type PendingOffset = pb.PendingOffsetRecord & { readonly offset: pb.OffsetRecord };

/**
 * Offsets that were committed in transactions which are still open. Each is a fact, an entry of the controller's key-value state; this
 * class indexes those entries by transaction and by group and partition.
 */
export class PendingOffsets {
  readonly #byTransaction = new Map<string, Map<FactKey, PendingOffset>>();
  /** By the key under which the offset is stored once its transaction is committed. */
  readonly #byOffset = new Map<FactKey, Map<FactKey, PendingOffset>>();

  get isEmpty(): boolean {
    return this.#byTransaction.size === 0;
  }

  of(transactionalId: string): Iterable<PendingOffset> {
    return this.#byTransaction.get(transactionalId)?.values() ?? [];
  }

  /** The pending offsets of all transactions for this group and partition. */
  ofPartition(group: string, topicId: Uuid, partition: number): Iterable<PendingOffset> {
    return this.#byOffset.get(offsetKey(topicId, partition, group))?.values() ?? [];
  }

  *all(): Iterable<PendingOffset> {
    for (const pending of this.#byTransaction.values()) yield* pending.values();
  }

  /** The keys under which the controller's state stores the pending offsets of a topic. */
  *keysOf(topicId: Uuid): Iterable<FactKey> {
    for (const pending of this.#byTransaction.values())
      for (const [key, { offset }] of pending) if (uuidFromBytes(offset.topicId) === topicId) yield key;
  }

  /**
   * Updates both indexes when a pending offset is set or removed. For a removal `after` is null and `value` is the last value; `putNested`
   * then deletes the entry.
   */
  applyChange({ key, value, after }: FactChange<pb.PendingOffsetRecord>): void {
    const { transactionalId } = value;
    const offset = offsetOf(value);
    const pending = after && { ...after, offset };
    putNested(this.#byTransaction, transactionalId, key, pending);
    putNested(this.#byOffset, offsetKey(uuidFromBytes(offset.topicId), offset.partition, offset.group), key, pending);
  }
}

function offsetOf({ transactionalId, offset }: pb.PendingOffsetRecord): pb.OffsetRecord {
  assert(offset !== undefined, `a pending offset record of transaction "${transactionalId}" has no offset`);
  return offset;
}

type GroupPartition = Pick<pb.OffsetRecord, "group" | "topicId" | "partition">;

function pendingOffsetKey(transactionalId: string, { group, topicId, partition }: GroupPartition): FactKey {
  return `f/pending-offset/${uuidFromBytes(topicId)}/${sortableNumber(partition)}/${group.length}/${group}/${transactionalId}`;
}

/** How the records of pending offsets change the state: the key that each one sets or removes. */
export const pendingOffsetFacts: FactHandlers<State, "pendingOffset" | "removePendingOffset"> = {
  pendingOffset: {
    key: (record) => pendingOffsetKey(record.transactionalId, offsetOf(record)),
    updateTables: (change, { pendingOffsets }) => pendingOffsets.applyChange(change),
  },
  removePendingOffset: (record) => [pendingOffsetKey(record.transactionalId, record)],
};
