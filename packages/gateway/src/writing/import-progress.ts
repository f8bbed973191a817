import type { ProduceError, RecordMetadata } from "@ottla/client";
import { Fifo } from "@ottla/host";

/** A place in a file from which an import can continue, whatever happens after it. */
export interface Checkpoint {
  /** Every record before this line is stored. */
  readonly line: number;
  /** How many of those records belong to this request. */
  readonly records: number;
  /** By partition: the records before `line` are stored below this offset, and those from `line` on are not. */
  readonly offsets: readonly number[];
}

export interface ImportStatus {
  /** How many records of this request are known to be stored, or in a dry run to be valid. */
  readonly records: number;
  /** Null if this request has not reached one. */
  readonly checkpoint: Checkpoint | null;
  /** Whether no record from the line of the checkpoint on is stored or in flight. */
  readonly isExact: boolean;
  /** The producer ids with which this request writes. They tell its records from the equal records of other producers. */
  readonly producerIds: readonly number[];
}

/** A record that was handed to the producer. */
export interface Sent {
  readonly line: number;
  outcome: Pick<RecordMetadata, "partition" | "offset"> | "found" | "in-flight" | ProduceError["outcome"];
}

/** Follows the records of one request, whose partitions acknowledge them in any order. */
export class ImportProgress {
  #records = 0;
  #producerIds: readonly number[] = [];
  #checkpoint: { line: number; records: number; offsets: number[] } | null = null;
  /** The records from the checkpoint on, in the order of the file. */
  readonly #open = new Fifo<Sent>();
  /** Earlier requests have stored some records of the file. This counts those that the checkpoint has not passed yet. */
  #earlierRecords = 0;

  /** @param offsets the end offset of each partition
   * @param earlierRecords how many records earlier requests have stored since their checkpoint */
  begin(line: number, offsets: readonly number[], earlierRecords: number): void {
    this.#checkpoint = { line, records: 0, offsets: [...offsets] };
    this.#earlierRecords = earlierRecords;
  }

  addProducerId(producerId: number): void {
    this.#producerIds = [...this.#producerIds, producerId];
  }

  countValid(): void {
    this.#records++;
  }

  add(line: number): Sent {
    const sent: Sent = { line, outcome: "in-flight" };
    this.#open.push(sent);
    return sent;
  }

  /** @param outcome `found` if an earlier request has stored the record */
  settle(sent: Sent, outcome: Exclude<Sent["outcome"], "in-flight">): void {
    sent.outcome = outcome;
    if (typeof outcome === "object" || outcome === "found") this.#records++;
    const checkpoint = this.#checkpoint;
    if (checkpoint === null) return;
    for (let first = this.#open.first; first !== undefined; first = this.#open.first) {
      if (first.outcome === "found") this.#earlierRecords--;
      else if (typeof first.outcome === "object") checkpoint.offsets[first.outcome.partition] = first.outcome.offset + 1;
      else return;
      checkpoint.line = first.line + 1;
      checkpoint.records++;
      this.#open.shift();
    }
  }

  get status(): ImportStatus {
    // While records of an earlier request may lie below the offsets, only the checkpoint of that request is valid.
    const checkpoint = this.#earlierRecords === 0 ? this.#checkpoint : null;
    // A partition that was added during the import leaves a hole in the offsets until it has a record.
    return {
      records: this.#records,
      checkpoint: checkpoint && { ...checkpoint, offsets: Array.from(checkpoint.offsets, (offset: number | undefined) => offset ?? 0) },
      isExact: checkpoint !== null && [...this.#open].every(({ outcome }) => outcome === "not-appended"),
      producerIds: this.#producerIds,
    };
  }
}
