import { abortable, deadline, messageOf, onAbort, type Timer, withLastError } from "@ottla/runtime";
import { ProtocolError } from "@ottla/protocol";
import type { CallbackScope } from "../../callback-scope.ts";
import type { Cluster } from "../../connection/cluster.ts";
import { ClosedError, TransactionError } from "../../errors.ts";
import type { ProducerTransaction, TransactionRunner } from "../api.ts";
import type { ProducerId } from "../partition-queue.ts";
import { isFencing } from "../produce-response.ts";
import { confirmOffsets } from "./confirm-offsets.ts";
import type { TransactionOutcome } from "./coordinator.ts";
import { OpenTransaction, type RecordSender } from "./open-transaction.ts";
import { IDLE_MS, type TransactionalId } from "./transactional-id.ts";

/** The most transactions that may wait for their turn. */
const MAX_WAITING = 10_000;

type Callback<T> = (transaction: OpenTransaction) => T | Promise<T>;

export interface TransactionsOptions {
  readonly cluster: Cluster;
  readonly callbacks: CallbackScope;
  /** The producer's transactional id and epoch. It sends the requests that begin, commit and abort transactions. */
  readonly id: TransactionalId;
  /** Sends the records of the transactions. */
  readonly recordSender: RecordSender;
  /** The longest time that a transaction waits for the end of the one before it. */
  readonly timeoutMs: number;
}

/** Runs the transactions of a producer, one after the other. */
export class Transactions implements TransactionRunner {
  readonly #options: TransactionsOptions;
  /** Settles when all transactions that were requested so far have ended. */
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #open: OpenTransaction | null = null;
  /** The producer id and epoch of the last transaction. */
  #lastIdentity: ProducerId | null = null;
  readonly #closing = new AbortController();
  /** null until the first transaction has begun. */
  #keepAlive: Timer | null = null;

  constructor(options: TransactionsOptions) {
    this.#options = options;
  }

  /** Whether a transaction is running, so that more records may be sent in it. */
  get isOpen(): boolean {
    return this.#open !== null;
  }

  get open(): OpenTransaction | null {
    return this.#open;
  }

  get isClosed(): boolean {
    return this.#closing.signal.aborted || this.#options.cluster.closing.aborted;
  }

  get isFenced(): boolean {
    return this.#options.id.isFenced;
  }

  /**
   * Waits for the earlier transactions, then runs the callback in a new one. Commits it when the callback returns, and aborts it when the
   * callback throws.
   * @throws the error of the callback, or of a send in it; TransactionError; the reason of the signal
   */
  async run<T>(callback: Callback<T>, signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    const before = this.#last;
    let end = (): void => {};
    // The next call waits for `before` as well as for this call, because this call may stop waiting and end while an earlier transaction is
    // still open. The result is dropped, or each promise would keep those of all earlier transactions in memory.
    this.#last = Promise.all([before, new Promise<void>((resolve) => (end = resolve))]).then(() => {});
    try {
      await this.#waitForTurn(before, signal);
      await this.#options.id.begin(signal);
      if (this.#keepAlive === null) this.#scheduleKeepAlive();
      return await this.#runAndNotify(callback, signal);
    } finally {
      end();
    }
  }

  /**
   * Runs an empty transaction every `IDLE_MS`. An idle producer takes a new epoch when it begins a transaction, which keeps its
   * transactional id from expiring. If the producer has been fenced, it also finds that out before the cluster forgets the id.
   */
  #scheduleKeepAlive(): void {
    const { cluster } = this.#options;
    const { signal } = this.#closing;
    if (this.isClosed) return;
    this.#keepAlive = cluster.host.clock.after(IDLE_MS, () => {
      if (this.#open !== null || this.#waiting > 0) return this.#scheduleKeepAlive();
      this.run(() => {}, signal).then(
        () => this.#scheduleKeepAlive(),
        (error: unknown) => {
          if (signal.aborted) return;
          cluster.logger.warn({ error: messageOf(error) }, "an idle producer cannot renew its transactional id");
          if (!isFencing(error)) this.#scheduleKeepAlive();
        },
      );
    });
    this.#keepAlive.unref?.();
  }

  /** Refuses new transactions, and resolves once the open one has ended. When the signal aborts, the open transaction is aborted too. */
  async close(signal: AbortSignal): Promise<void> {
    this.#closing.abort();
    this.#keepAlive?.cancel();
    try {
      await abortable(this.#last, signal);
    } catch (error) {
      this.#open?.fail(error);
      throw error;
    }
  }

  async #waitForTurn(before: Promise<unknown>, signal: AbortSignal | undefined): Promise<void> {
    const { cluster, timeoutMs } = this.#options;
    const refuse = (why: string): ProtocolError => new ProtocolError("CONCURRENT_TRANSACTIONS", `Cannot begin a transaction: ${why}`);
    if (this.#waiting >= MAX_WAITING)
      throw refuse(`${this.#waiting} other transactions of this producer are waiting; await some of them first`);
    const limit = deadline(cluster.host.clock, timeoutMs, "Waiting for another transaction", signal);
    this.#waiting++;
    try {
      await abortable(before, limit.signal);
    } catch (error) {
      if (signal?.aborted) throw error;
      const why = `another transaction of this producer has been open for ${timeoutMs} ms (deliveryTimeoutMs). A nested transaction would wait forever: use a single transaction, or a second producer`;
      throw refuse(withLastError(why, this.#options.id.lastError));
    } finally {
      this.#waiting--;
      limit.cancel();
    }
    if (this.isClosed) throw new ClosedError("begin a transaction", "this producer");
  }

  async #runAndNotify<T>(callback: Callback<T>, signal: AbortSignal | undefined): Promise<T> {
    const offsets = { ...this.#options.id.offsetTransaction, producer: this };
    let outcome: TransactionOutcome = "committed";
    try {
      return await this.#runAndCommit(callback, offsets, signal);
    } catch (error) {
      outcome = error instanceof TransactionError ? error.outcome : "aborted";
      throw error;
    } finally {
      for (const listener of offsets.endListeners) listener(outcome);
    }
  }

  async #runAndCommit<T>(callback: Callback<T>, offsets: ProducerTransaction, signal: AbortSignal | undefined): Promise<T> {
    const { callbacks, id, recordSender } = this.#options;
    if (this.#lastIdentity !== id.identity) recordSender.resetSequences();
    this.#lastIdentity = id.identity;
    const transaction = new OpenTransaction({ offsets, recordSender });
    this.#open = transaction;
    const stopListening = signal === undefined ? null : onAbort(signal, () => transaction.fail(signal.reason));
    let result: T;
    try {
      result = await callbacks.track(callback(transaction));
      // Waits until everything in the transaction is acknowledged.
      await transaction.complete();
    } catch (error) {
      // The transaction may have failed before, as when the cluster refused a send. `abort` checks whether that earlier error was one of
      // fencing.
      const refusal = transaction.failure?.error;
      transaction.fail(error);
      // A transaction in which nothing was sent is unknown to the cluster, and needs neither an abort nor a commit.
      if (transaction.isUsed) await id.abort(refusal);
      else id.onUnused();
      throw error;
    } finally {
      this.#open = null;
      stopListening?.();
    }
    if (transaction.isUsed) await id.commit();
    else id.onUnused();
    for (const stored of offsets.stored) if (id.mayLoseOffsets(stored.group)) await confirmOffsets(stored, this.#options);
    return result;
  }
}
