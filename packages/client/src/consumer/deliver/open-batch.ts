import { OptionError } from "../../errors.ts";
import type { OffsetEvent } from "../offsets/offsets.ts";

/** What an open batch needs of its partition. */
interface Progress {
  readonly label: string;
  readonly generation: number;
  readonly processed: number;
  apply(event: OffsetEvent): unknown;
}

interface Delivered {
  /** That of the partition when the batch was delivered. */
  readonly generation: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
}

/** The batch of a partition that the application is processing, if any, and the part of it that the application wants again. */
export class OpenBatch {
  readonly #partition: Progress;
  #batch: Delivered | null = null;
  #redeliverFrom: number | null = null;
  #lastRedelivered: number | null = null;

  constructor(partition: Progress) {
    this.#partition = partition;
  }

  /** The offset from which the application wants the batch again; null if it does not. */
  get redeliverFrom(): number | null {
    return this.#batch?.generation === this.#partition.generation ? this.#redeliverFrom : null;
  }

  /** Whether the partition has not advanced since the last call of {@link redeliver}. */
  get isAtRedelivered(): boolean {
    return this.#lastRedelivered === this.#partition.processed;
  }

  /** Called before each attempt at a batch: what an earlier attempt wanted to get again no longer counts. */
  begin(batch: Delivered): void {
    this.#batch = batch;
    this.#redeliverFrom = null;
  }

  end(): void {
    this.#batch = null;
  }

  /** Whether a commit of this offset leaves out records of the batch that will not be delivered again. */
  isSplitBy(offset: number): boolean {
    return this.redeliverFrom === null && this.#contains(offset);
  }

  /** Marks the records from `offset` on as not processed.
   * @returns false after a seek, or once another member has the partition: the rest of the batch does not count anyway
   * @throws OptionError if the offset is not in the batch */
  redeliver(offset: number): boolean {
    const partition = this.#partition;
    const batch = this.#batch;
    if (batch !== null && batch.generation !== partition.generation) return false;
    if (!this.#contains(offset)) {
      const why =
        batch === null ? "no batch of it is being processed" : `the batch has offsets ${batch.firstOffset} to ${batch.lastOffset}`;
      throw new OptionError("offset", `Cannot redeliver ${partition.label} from offset ${offset}: ${why}; use seek for other records`);
    }
    const from = Math.min(offset, this.#redeliverFrom ?? offset);
    this.#redeliverFrom = from;
    this.#lastRedelivered = from;
    partition.apply({ kind: "redeliver", offset: from });
    return true;
  }

  #contains(offset: number): boolean {
    return this.#batch !== null && Number.isInteger(offset) && offset >= this.#batch.firstOffset && offset <= this.#batch.lastOffset;
  }
}
