import type { Random } from "@ottla/host";
import { isClusterRecord, type Change } from "@ottla/metadata";
import { pb } from "@ottla/protocol";
import { storedForm } from "./level-16.ts";
import type { State } from "./state.ts";

/** A savepoint in a pending entry that {@link PendingEntry.rollBack} returns to. `records` and `changes` are the lengths of those lists. */
export interface Savepoint {
  readonly records: number;
  readonly changes: number;
  readonly bytes: number;
  readonly holdsClusterRecords: boolean;
}

/**
 * A log entry that the leading controller is still building. Its records are applied to the state as they are written, so that the next
 * decision in the same entry sees them.
 */
export class PendingEntry {
  readonly state: State;
  readonly random: Random;
  /** The index that the entry will have in the log. */
  readonly index: number;
  /** The leader's wall clock. */
  readonly decidedAtMs: number;
  readonly records: pb.MetadataRecord[] = [];
  /** What the records have changed in the state, so that it can be undone. */
  readonly changes: Change[] = [];
  /** The hash of the state before this entry. The other controllers compare it with that of their own state. */
  readonly digestBefore: Uint8Array;
  #bytes = 0;
  /** Whether the pending entry has cluster records: those that brokers replay too, and not only the controllers. */
  #holdsClusterRecords = false;
  /** The index of the last earlier entry with cluster records. */
  readonly #lastClusterIndex: number;

  constructor(state: State, random: Random, index: number, decidedAtMs: number, lastClusterIndex: number) {
    this.state = state;
    this.random = random;
    this.index = index;
    this.decidedAtMs = decidedAtMs;
    this.#lastClusterIndex = lastClusterIndex;
    this.digestBefore = state.digest;
  }

  /** The approximate size of the encoded records. */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * The index of the last entry with records that brokers replay, counting this pending entry. A decision made now may depend on entries up
   * to it.
   */
  get clusterIndex(): number {
    return this.#holdsClusterRecords ? this.index : this.#lastClusterIndex;
  }

  /** Adds a record to the entry, in the form that the cluster's level allows, and applies it to the state. */
  write(record: pb.MetadataRecord["record"]): void {
    const written = { record: storedForm(this.state, record) };
    this.records.push(written);
    const recordBytes = this.state.replay(written, this.changes);
    this.#bytes += RECORD_OVERHEAD_BYTES + recordBytes;
    if (isClusterRecord(record)) this.#holdsClusterRecords = true;
  }

  mark(): Savepoint {
    return {
      records: this.records.length,
      changes: this.changes.length,
      bytes: this.#bytes,
      holdsClusterRecords: this.#holdsClusterRecords,
    };
  }

  rollBack(mark: Savepoint): void {
    this.state.undo(this.changes.splice(mark.changes));
    this.records.length = mark.records;
    this.#bytes = mark.bytes;
    this.#holdsClusterRecords = mark.holdsClusterRecords;
  }

  encode(): Uint8Array {
    return pb.Entry.encode({ digest: this.digestBefore, decidedAtMs: this.decidedAtMs, records: this.records });
  }
}

/**
 * An estimate of the bytes that `State.replay` does not count: the tag and length of a record, and the content of a record that removes
 * something.
 */
const RECORD_OVERHEAD_BYTES = 16;
