import { ProduceError, SendAllError } from "../errors.ts";
import type { RecordMetadata } from "../records.ts";
import type { BatchOverrides } from "./api.ts";
import type { DeliveryListener } from "./batch.ts";
import { copyOfRecord, type SerializedRecord } from "./outgoing.ts";
import { abortedSend } from "./unsent-errors.ts";

/**
 * A call of `send` or `sendAll` whose records are being added to the producer's buffer. As a `DeliveryListener`, it receives the result of
 * each record, through `delivered` or `failed`.
 */
export interface SendCall extends DeliveryListener {
  readonly count: number;
  /** The index of the first record that is not in the buffer yet. */
  nextIndex: number;
  /** The monotonic time of the call. */
  readonly startedMs: number;
  overrides: BatchOverrides | undefined;
  record(index: number): SerializedRecord;
  /**
   * Copies the records that are not in the buffer yet. Called when the call has to wait, because the application may reuse their memory
   * meanwhile.
   */
  copyRemaining(): void;
  /** Frees the records. Called once all of them are in the buffer, where batches hold their bytes. */
  release(): void;
  /** Rejects the records that are not in the buffer yet. */
  refuse(error: ProduceError): void;
  /**
   * Handles the caller's abort signal. If no record is in the buffer yet, the call rejects with `reason`. If some are, they are still sent,
   * and the rest are refused.
   */
  abort(reason: unknown): void;
  /**
   * A callback that the producer sets while the call waits for metadata or for room in the buffer; otherwise null. It runs when the wait
   * ends: all records are in the buffer or refused, or the call is aborted.
   */
  onWaitEnded: (() => void) | null;
}

/** The memory of the call's records that are not in the buffer yet, including the values that wait for a codec. */
export function remainingBytes(call: SendCall): number {
  let total = 0;
  for (let index = call.nextIndex; index < call.count; index++) {
    const { bytes, pending } = call.record(index);
    total += bytes + (pending?.key?.heldBytes ?? 0) + (pending?.value?.heldBytes ?? 0);
  }
  return total;
}

/** A call of `Producer.send`, with one record. */
export class SingleSendCall implements SendCall {
  readonly count = 1;
  nextIndex = 0;
  overrides: BatchOverrides | undefined;
  readonly startedMs: number;
  readonly failed: (reason: unknown) => void;
  onWaitEnded: (() => void) | null = null;
  #record: SerializedRecord | null;
  readonly #resolve: (metadata: RecordMetadata) => void;

  constructor(record: SerializedRecord, startedMs: number, resolve: (metadata: RecordMetadata) => void, reject: (reason: unknown) => void) {
    this.#record = record;
    this.startedMs = startedMs;
    this.#resolve = resolve;
    this.failed = reject;
  }

  delivered(_: number, topic: string, partition: number, offset: number, timestamp: number): void {
    this.#resolve({ topic, partition, offset, timestamp });
  }

  record(): SerializedRecord {
    if (this.#record === null) throw new Error("Invariant broken: the record was released");
    return this.#record;
  }

  copyRemaining(): void {
    this.#record = copyOfRecord(this.record());
  }

  release(): void {
    this.#record = null;
  }

  refuse(error: ProduceError): void {
    this.failed(error);
  }

  abort(reason: unknown): void {
    this.failed(reason);
  }
}

/** The placeholder that `sendAll` returns for every record with `ignoresMetadata`, which saves an object per record. */
const IGNORED_METADATA: RecordMetadata = { topic: "", partition: -1, offset: -1, timestamp: -1 };

/** A call of `Producer.sendAll`, which settles once every record is acknowledged or has failed. */
export class SendAllCall implements SendCall {
  readonly count: number;
  nextIndex = 0;
  overrides: BatchOverrides | undefined;
  readonly startedMs: number;
  onWaitEnded: (() => void) | null = null;
  readonly #topic: string;
  readonly #ignoresMetadata: boolean;
  #records: readonly SerializedRecord[];
  readonly #results: (RecordMetadata | ProduceError)[] = [];
  readonly #resolve: (metadata: RecordMetadata[]) => void;
  readonly #reject: (reason: unknown) => void;
  #unsettled: number;

  /** @param ignoresMetadata whether the result of each delivered record is {@link IGNORED_METADATA} */
  constructor(
    topic: string,
    records: readonly SerializedRecord[],
    ignoresMetadata: boolean,
    startedMs: number,
    resolve: (metadata: RecordMetadata[]) => void,
    reject: (reason: unknown) => void,
  ) {
    this.#topic = topic;
    this.#ignoresMetadata = ignoresMetadata;
    this.#records = records;
    this.count = this.#unsettled = records.length;
    this.startedMs = startedMs;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  record(index: number): SerializedRecord {
    const record = this.#records[index];
    if (record === undefined) throw new Error(`Invariant broken: record ${index} of ${this.count}`);
    return record;
  }

  copyRemaining(): void {
    this.#records = this.#records.map((record, index) => (index < this.nextIndex ? record : copyOfRecord(record)));
  }

  release(): void {
    this.#records = [];
  }

  delivered(index: number, topic: string, partition: number, offset: number, timestamp: number): void {
    this.#settle(this.#ignoresMetadata ? IGNORED_METADATA : { topic, partition, offset, timestamp }, index);
  }

  failed(error: ProduceError, index: number): void {
    this.#settle(error, index);
  }

  refuse(error: ProduceError): void {
    for (let index = this.nextIndex; index < this.count; index++) this.#settle(error, index);
  }

  abort(reason: unknown): void {
    if (this.nextIndex === 0) this.#reject(reason);
    else this.refuse(abortedSend(this.#topic, reason));
  }

  #settle(result: RecordMetadata | ProduceError, index: number): void {
    this.#results[index] = result;
    if (--this.#unsettled > 0) return;
    const delivered: RecordMetadata[] = [];
    let failure: ProduceError | null = null;
    for (const each of this.#results) {
      if (each instanceof ProduceError) failure ??= each;
      else delivered.push(each);
    }
    if (failure === null) this.#resolve(delivered);
    else this.#reject(new SendAllError(this.#topic, failure, this.#results));
  }
}
