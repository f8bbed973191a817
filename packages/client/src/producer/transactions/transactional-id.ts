import { messageOf } from "@ottla/runtime";
import { ProtocolError, type pb } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import { TransactionError } from "../../errors.ts";
import type { ProducerId } from "../partition-queue.ts";
import { isFencing } from "../produce-response.ts";

/**
 * The timeout of one attempt. The cluster usually answers within milliseconds. If it takes longer, as while a partition has no leader, the
 * call is retried.
 */
const ATTEMPT_MS = 3_000;
/**
 * After this time without a transaction, the producer checks that the cluster still knows the id, because ids that are unused for days
 * expire.
 */
const IDLE_MS = 3_600_000;

export interface TransactionalIdOptions {
  readonly cluster: Cluster;
  readonly name: string;
  /** The cluster aborts a transaction that is open for longer than this. */
  readonly transactionTimeoutMs: number;
  /** The longest time for the first request of a transaction, and for its commit. */
  readonly timeoutMs: number;
}

/**
 * The id of a transactional producer, and the epoch in which it writes. The epoch is bumped at the end of each transaction, so that a
 * record that arrives late cannot become part of the next one (KIP-890).
 */
export class TransactionalId {
  readonly #options: TransactionalIdOptions;
  #identity: ProducerId | null = null;
  /** The commit or abort of the last transaction, if the cluster has not confirmed it yet. */
  #unconfirmedEnd: "nothing" | "abort" | "commit" = "nothing";
  #lastUsedMs = 0;
  /** The error that every later transaction gets, once another instance has fenced this producer. */
  #fenced: TransactionError | null = null;

  constructor(options: TransactionalIdOptions) {
    this.#options = options;
  }

  /** The producer id and epoch with which the records of the current transaction are sent. */
  get identity(): ProducerId {
    if (this.#identity === null) throw new Error(`Invariant broken: "${this.#options.name}" writes before its transaction has begun`);
    return this.#identity;
  }

  get producer(): pb.TransactionalProducer {
    const { producerId, epoch } = this.identity;
    return { transactionalId: this.#options.name, producerId, producerEpoch: epoch };
  }

  /**
   * Called before each transaction. The first call fences all earlier producers with this id, and aborts the transaction that they left
   * open.
   * @throws TransactionError when the producer was fenced, or the cluster has no transactions; ProtocolError; the reason of the signal
   */
  async begin(signal: AbortSignal | undefined): Promise<void> {
    if (this.#fenced !== null) throw this.#fenced;
    const { cluster, name, timeoutMs, transactionTimeoutMs } = this.#options;
    const isIdle = cluster.host.clock.monotonicMs() - this.#lastUsedMs > IDLE_MS;
    // An abort serves two purposes here: it ends the last transaction if that end is unconfirmed, and after a long idle time it tests
    // whether the id has expired. If the id has expired, `#abort` sets `#identity` to null, and a new producer id is requested below.
    if (this.#identity !== null && (isIdle || this.#unconfirmedEnd !== "nothing")) await this.#abort(timeoutMs, signal);
    if (this.#identity !== null) return;
    const value = { transactionalId: name, transactionTimeoutMs };
    // `suspectAfterMs`: a broker that sends nothing for this long is suspected to be down.
    const limits = { timeoutMs, signal, attemptMs: ATTEMPT_MS, suspectAfterMs: ATTEMPT_MS };
    try {
      const answer = await cluster.call("initProducerId", { case: "initProducerId", value }, limits);
      if (!answer.transactional)
        throw new ProtocolError(
          "UNSUPPORTED_VERSION",
          "the brokers run a version without transactions; upgrade them, then run ottla feature upgrade",
        );
      this.#setIdentity(answer);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      throw new TransactionError(error.error, name, "aborted", `Cannot begin a transaction of "${name}": ${error.message}`, error);
    }
  }

  /** @throws TransactionError: `outcome` says whether the transaction may have been committed anyway */
  async commit(): Promise<void> {
    const { name, timeoutMs } = this.#options;
    /** Whether an earlier attempt may have reached the cluster. */
    let mayBeCommitted = false;
    const onRetry = (error: ProtocolError): void => {
      mayBeCommitted ||= !error.notAppended;
    };
    this.#unconfirmedEnd = "commit";
    try {
      await this.#end(true, { timeoutMs, onRetry });
    } catch (error) {
      if (isFencing(error)) {
        // The epoch is stale: either the cluster has aborted the transaction, or another instance has fenced this producer. An abort tells
        // which, because it succeeds in the first case and throws in the second. If no attempt can have committed, forget the commit first,
        // so that a refused abort reports "aborted" instead of "unknown".
        if (!mayBeCommitted) this.#unconfirmedEnd = "abort";
        await this.#abort(timeoutMs);
        throw this.#abortedByClusterError(error);
      }
      const isRefused = error instanceof ProtocolError && !error.retriable && !mayBeCommitted;
      const code = error instanceof ProtocolError ? error.error : "REQUEST_TIMED_OUT";
      const what = isRefused ? "was not committed" : "may or may not be committed, because the cluster did not confirm it";
      const outcome = isRefused ? "aborted" : "unknown";
      throw new TransactionError(code, name, outcome, `The transaction of "${name}" ${what}: ${messageOf(error)}`, error);
    }
  }

  /**
   * Aborts the open transaction. If the cluster cannot be reached, {@link begin} retries the abort before the next transaction, or the
   * cluster aborts it after `transactionTimeoutMs`.
   * @param refusal the error with which the transaction failed earlier, if any, such as that of a refused send
   * @throws TransactionError when the producer was fenced, or the cluster had already aborted the transaction
   */
  async abort(refusal: unknown): Promise<void> {
    const { cluster, name } = this.#options;
    this.#unconfirmedEnd = "abort";
    try {
      await this.#abort(cluster.requestTimeoutMs);
    } catch (error) {
      if (error === this.#fenced) throw error;
      cluster.logger.warn(
        { transactionalId: name, error: messageOf(error) },
        "cannot abort a transaction now; trying again before the next one",
      );
    }
    // The abort did not report another instance, so an earlier fencing error is taken to mean that the cluster itself aborted the
    // transaction.
    if (isFencing(refusal)) throw this.#abortedByClusterError(refusal);
  }

  /** Asks the cluster to abort. Sets `#identity` to null if the transactional id has expired.
   * @throws TransactionError if another instance has fenced this producer */
  async #abort(timeoutMs: number, signal?: AbortSignal): Promise<void> {
    try {
      await this.#end(false, { timeoutMs, signal });
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      // INVALID_PRODUCER_ID_MAPPING means that the transactional id has expired or, if the cluster still knows it, that it has another
      // producer id now.
      if (error.error === "INVALID_PRODUCER_ID_MAPPING" && (await this.#describe(signal)) === undefined) {
        this.#identity = null;
        this.#unconfirmedEnd = "nothing";
      } else if (isFencing(error) || error.error === "INVALID_PRODUCER_ID_MAPPING") await this.#onAbortRefused(timeoutMs, error);
      else throw error;
    }
  }

  /**
   * Called when the cluster refuses an abort because this producer's id or epoch is stale. A commit whose response was lost may have bumped
   * the epoch, so an unconfirmed commit is repeated, which returns the current epoch. Without such a commit, or if it is refused too, this
   * producer is fenced.
   */
  async #onAbortRefused(timeoutMs: number, cause: ProtocolError): Promise<void> {
    const { name } = this.#options;
    const mayBeCommitted = this.#unconfirmedEnd === "commit";
    if (mayBeCommitted) {
      try {
        return await this.#end(true, { timeoutMs });
      } catch (error) {
        if (!isFencing(error)) throw error;
      }
    }
    const what = mayBeCommitted ? "it is unknown whether its last transaction was committed" : "its open transaction was aborted";
    const isRolledBack = await this.#isRolledBack();
    const why = isRolledBack
      ? `the cluster has lost the latest transactions of "${name}", as after a restore from a backup, so this producer is closed now`
      : `another instance has started with transactionalId "${name}" and has fenced this producer, which is closed now; ${what}`;
    const advice = isRolledBack ? "Start a new producer, and continue from what the cluster has" : "Give each running instance its own id";
    this.#fenced = new TransactionError(
      "PRODUCER_FENCED",
      name,
      mayBeCommitted ? "unknown" : "aborted",
      `Cannot continue: ${why}. ${advice}`,
      isRolledBack ? new ProtocolError("UNKNOWN_PRODUCER_ID", cause.message, { cause }) : cause,
    );
    throw this.#fenced;
  }

  #abortedByClusterError(cause: unknown): TransactionError {
    const { name, transactionTimeoutMs } = this.#options;
    const why = `it was open for longer than ${transactionTimeoutMs} ms (transactionTimeoutMs), or an administrator has aborted it`;
    const text = `The transaction of "${name}" was aborted: ${why}. Run it again`;
    return new TransactionError("TRANSACTION_ABORTABLE", name, "aborted", text, cause);
  }

  /** Asks the cluster to commit or abort the transaction, and adopts the producer id and epoch that it returns for the next one. */
  async #end(
    commit: boolean,
    limits: { timeoutMs: number; signal?: AbortSignal | undefined; onRetry?: (error: ProtocolError) => void },
  ): Promise<void> {
    const call = { case: "endTransaction" as const, value: { producer: this.producer, commit } };
    const attemptLimits = { attemptMs: ATTEMPT_MS, suspectAfterMs: ATTEMPT_MS };
    this.#setIdentity(await this.#options.cluster.call("endTransaction", call, { ...limits, ...attemptLimits }));
  }

  #setIdentity({ producerId, producerEpoch }: Pick<pb.TransactionalProducer, "producerId" | "producerEpoch">): void {
    this.#identity = { producerId, epoch: producerEpoch, isTransactional: true };
    this.#unconfirmedEnd = "nothing";
    this.#lastUsedMs = this.#options.cluster.host.clock.monotonicMs();
  }

  /** Whether the cluster has an earlier identity for the transactional id than this producer. Producer ids and epochs only rise. */
  async #isRolledBack(): Promise<boolean> {
    const { producerId, epoch } = this.identity;
    const stored = await this.#describe(undefined).catch(() => undefined); // the producer is fenced either way
    return stored !== undefined && (stored.producerId === producerId ? stored.producerEpoch < epoch : stored.producerId < producerId);
  }

  /** @returns undefined if the transactional id has expired, as it does after some days without a transaction */
  async #describe(signal: AbortSignal | undefined): Promise<pb.TransactionDescription | undefined> {
    const { cluster, name } = this.#options;
    const call = { case: "describeTransactions" as const, value: { transactionalIds: [name], onlyUnfinished: false } };
    return (await cluster.call("describeTransactions", call, { signal })).transactions[0];
  }
}
