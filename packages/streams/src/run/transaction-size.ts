import { AdaptiveWindow } from "@ottla/host";
import type { Output } from "../task/outbox.ts";

/** After this many records, processing yields to the event loop so that network I/O can run. */
const MAX_SLICE_RECORDS = 1_000;
/** The assumed output of one input record, until it has been measured. It is high, so that the first slice has few records. */
const FIRST_BYTES_PER_RECORD = 1_024;
/** The size of a record without its key, value and headers. */
const RECORD_OVERHEAD_BYTES = 10;

/**
 * Limits what a transaction writes to what the link to the cluster carries in a few seconds. Records are processed much faster than a slow
 * link carries their results, so the transaction would otherwise time out, and again at each attempt.
 */
export class TransactionSize {
  readonly #window = new AdaptiveWindow({ maxBytes: Number.POSITIVE_INFINITY });
  #bytesPerRecord = FIRST_BYTES_PER_RECORD;
  #records = 0;
  #outputBytes = 0;

  /** Called when a transaction begins. */
  begin(): void {
    this.#records = 0;
    this.#outputBytes = 0;
  }

  /** How many records may be processed next; 0 if the transaction is full.
   * @param changedBytes the size of the transaction's state changes so far */
  sliceRecords(changedBytes: number): number {
    const bytes = this.#outputBytes + changedBytes;
    if (this.#records > 0) this.#bytesPerRecord = Math.max(1, bytes / this.#records);
    return Math.max(0, Math.min(MAX_SLICE_RECORDS, Math.ceil((this.#window.limitBytes - bytes) / this.#bytesPerRecord)));
  }

  onProcessed(records: number): void {
    this.#records += records;
  }

  onOutput({ key, value, headers }: Output): void {
    this.#outputBytes += RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0);
    if (headers !== undefined) for (const [name, headerValue] of headers) this.#outputBytes += name.length + (headerValue?.length ?? 0);
  }

  /** @param commit.fromMs when processing had ended, and the transaction began to wait for its records and its commit */
  onCommitted(commit: { readonly changedBytes: number; readonly fromMs: number; readonly untilMs: number }): void {
    this.#window.complete(this.#window.begin(this.#outputBytes + commit.changedBytes, commit.fromMs), commit.untilMs);
  }
}
