import { ClosedError } from "../../errors.ts";
import type { RecordMetadata, TopicPartitionOffset } from "../../records.ts";
import type { Topic } from "../../topic/topic.ts";
import type { OffsetSource, OutgoingRecord, ProducerTransaction, SendOptions, Transaction } from "../api.ts";
import { transactionClock } from "./transaction-clock.ts";

type AnyTopic = string | Topic<unknown, unknown>;
type AnyRecord = OutgoingRecord<unknown, unknown>;

/** The part of a producer that sends records. */
export interface RecordSender {
  send(topic: AnyTopic, record: AnyRecord, options: SendOptions): Promise<RecordMetadata>;
  sendAll(topic: AnyTopic, records: readonly AnyRecord[], options: SendOptions): Promise<RecordMetadata[]>;
  /** Resolves once every record that was sent is acknowledged or has failed. */
  flush(): Promise<void>;
  /** Fails all records that are still pending. */
  discard(reason: unknown): void;
  /** Called before a transaction with a new producer epoch, in which the sequences of all partitions begin at 0. */
  resetSequences(): void;
}

export interface OpenTransactionOptions {
  readonly offsets: ProducerTransaction;
  readonly recordSender: RecordSender;
}

/** A transaction while its callback runs. If one operation fails, the whole transaction is aborted. */
export class OpenTransaction implements Transaction {
  readonly #options: OpenTransactionOptions;
  readonly #offsetCommits: Promise<void>[] = [];
  /** Whether the callback has returned. Later operations are refused. */
  #isComplete = false;
  /** How many operations may have reached the cluster. */
  #operations = 0;
  /** The error of the first operation that failed. */
  failure: { readonly error: unknown } | null = null;
  /**
   * The promise of the last operation. An exactly-once consumer compares it with the result of the user's callback. If they are the same
   * promise, the consumer goes on to the next record without waiting, because the commit waits for all operations anyway.
   */
  lastOperation: Promise<unknown> | null = null;

  constructor(options: OpenTransactionOptions) {
    this.#options = options;
  }

  /** Whether the cluster may know of the transaction. */
  get isUsed(): boolean {
    return this.#operations > 0;
  }

  /** See {@link ProducerTransaction.followsExpiry}. If it is true, another instance may have run without fencing this producer. */
  get followsExpiry(): boolean {
    return this.#options.offsets.followsExpiry;
  }

  send(topic: AnyTopic, record: AnyRecord, options: SendOptions = {}): Promise<RecordMetadata> {
    return this.#runOperation("send", () => {
      this.#countSend();
      return this.#options.recordSender.send(topic, record, options);
    });
  }

  sendAll(topic: AnyTopic, records: readonly AnyRecord[], options: SendOptions = {}): Promise<RecordMetadata[]> {
    return this.#runOperation("send", () => {
      if (records.length > 0) this.#countSend();
      return this.#options.recordSender.sendAll(topic, records, options);
    });
  }

  commitOffsets(consumer: OffsetSource, offsets?: readonly TopicPartitionOffset[]): Promise<void>;
  /** @internal */
  commitOffsets(source: Pick<OffsetSource, "commitWithin">): Promise<void>;
  commitOffsets(consumer: Pick<OffsetSource, "commitWithin">, offsets?: readonly TopicPartitionOffset[]): Promise<void> {
    const committed = this.#runOperation("commit offsets", async () => {
      this.#operations++;
      const hasSent = await consumer.commitWithin(this.#options.offsets, offsets);
      if (!hasSent) this.#operations--;
    });
    this.#offsetCommits.push(committed);
    return committed;
  }

  /** Called when the callback has returned: resolves once everything in the transaction is acknowledged.
   * @throws the error of the first operation that failed */
  async complete(): Promise<void> {
    this.#isComplete = true;
    await Promise.allSettled(this.#offsetCommits);
    await this.#options.recordSender.flush();
    if (this.failure !== null) throw this.failure.error;
  }

  /** Called when the transaction has to be aborted: nothing more is sent. */
  fail(error: unknown): void {
    if (this.failure !== null) return;
    this.failure = { error };
    this.#options.recordSender.discard(error);
  }

  #countSend(): void {
    this.#operations++;
    this.#options.offsets.firstSentAt ??= ++transactionClock.now;
  }

  #runOperation<T>(action: string, run: () => Promise<T>): Promise<T> {
    // After a failure, every operation rejects with that first error. Otherwise a late one gets "Cannot send: this transaction is over: …".
    if (this.failure === null && this.#isComplete)
      return Promise.reject(new ClosedError(action, "this transaction", "over: its callback has returned without waiting for this call"));
    const done = this.failure === null ? run() : Promise.reject(this.failure.error);
    // The transaction as a whole reports the error, so that the program need not await each operation.
    done.catch((error: unknown) => this.fail(error));
    this.lastOperation = done;
    return done;
  }
}
