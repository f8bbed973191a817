import type { pb } from "@ottla/protocol";
import type { WrittenBatch } from "../disk/replica-log.ts";

export interface WrittenRecord {
  /** The name of the partition. */
  readonly partition: string;
  readonly offset: number;
  /** Null unless the partition is compacted. */
  readonly key: string | null;
  /** No other record has it. */
  readonly value: string;
  /** The offset of its transaction's marker; its own without a transaction. */
  decidedAt: number;
  /** What a reader of committed records gets. It is "optional" once the record may be gone. */
  fate: "required" | "optional" | "aborted";
}

export type ReadRecord = Pick<WrittenRecord, "offset" | "value">;

/** All records that were acknowledged in a run with incidents, and which of them a reader must get. */
export class WrittenRecords {
  /** By value, in the order of writing. The offsets of lost records are used again. */
  readonly #records = new Map<string, WrittenRecord>();

  add(record: WrittenRecord): void {
    this.#records.set(record.value, record);
  }

  of(partition: string): WrittenRecord[] {
    return [...this.#records.values()].filter((record) => record.partition === partition);
  }

  /** Allows the records at these offsets to be gone. So may be those whose commit marker is there, since their outcome is unknown then. */
  mayLose(partition: string, { from, until }: pb.OffsetRange): void {
    for (const record of this.of(partition))
      if (record.fate === "required" && [record.offset, record.decidedAt].some((offset) => offset >= from && offset < until))
        record.fate = "optional";
  }

  /** Allows the records from this offset on to be gone. Earlier ones keep their outcome, even if their marker is gone. */
  mayLoseEnd(partition: string, from: number): void {
    for (const record of this.of(partition)) if (record.fate === "required" && record.offset >= from) record.fate = "optional";
  }

  /** @param read what a reader of committed records got from the start of the partition
   * @returns a description of the first record that is wrong or was skipped, or null */
  firstWrong(partition: string, read: readonly ReadRecord[]): string | null {
    let last = -1;
    for (const { offset, value } of read) {
      const written = this.#records.get(value);
      if (written?.partition !== partition || written.offset !== offset) return `${partition}@${offset} is not what was written there`;
      if (written.fate === "aborted") return `${partition}@${offset} was read, but its transaction was not committed`;
      if (offset <= last) return `${partition}@${offset} was read after ${last}`;
      last = offset;
    }
    const missing = this.firstMissing(partition, read);
    return missing !== undefined && missing.offset <= last ? `a reader of ${partition} skipped the offset ${missing.offset}` : null;
  }

  firstMissing(partition: string, read: readonly ReadRecord[]): WrittenRecord | undefined {
    const values = new Set(read.map(({ value }) => value));
    const records = this.of(partition).filter(({ fate }) => fate !== "aborted");
    const isReplaced = ({ key, offset }: WrittenRecord): boolean =>
      key !== null && records.some((later) => later.key === key && later.offset > offset);
    return records.find((record) => record.fate === "required" && !values.has(record.value) && !isReplaced(record));
  }
}

/** The offset of the marker that has ended the transaction of a record. */
export function markerOffset(batches: readonly WrittenBatch[], offset: number): number | undefined {
  const own = batches.findLast(({ baseOffset, lastOffset }) => baseOffset <= offset && offset <= lastOffset);
  return batches.find(
    ({ producerId, baseOffset, transaction }) => producerId === own?.producerId && baseOffset > offset && transaction !== "part",
  )?.baseOffset;
}
