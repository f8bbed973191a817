import { messageOf, withLastError } from "@ottla/runtime";
import { ProtocolError, type pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { withRestoreCheck } from "../../connection/restore-check.ts";
import { TransactionError } from "../../errors.ts";
import type { PartitionQueue, ProducerId } from "../partition-queue.ts";
import type { BatchStart } from "../pending-records.ts";
import { isFencing } from "../produce-response.ts";
import { AcknowledgedParts } from "./acknowledged-parts.ts";
import { chooseCoordinator } from "./coordinators/choose-coordinator.ts";
import type { Coordinator, Identity, OffsetTransaction, TransactionPartitions } from "./coordinator.ts";
import { transactionClock } from "./transaction-clock.ts";

/** After this time without a transaction, the producer takes a new epoch, because ids that are unused for days expire. */
export const IDLE_MS = 3_600_000;

export interface TransactionalIdOptions {
  readonly cluster: Cluster;
  readonly name: string;
  /** The cluster aborts a transaction that is open for longer than this. */
  readonly transactionTimeoutMs: number;
  /** The longest time for the first request of a transaction, and for its commit. */
  readonly timeoutMs: number;
}

/** The id of a transactional producer, the epoch in which it writes, and what it knows of the outcome of its last transaction. */
export class TransactionalId {
  readonly #options: TransactionalIdOptions;
  /** null until the protocol of the cluster is known. */
  #chosenCoordinator: Coordinator | null = null;
  /** The same object for as long as the epoch lasts. */
  #identity: ProducerId | null = null;
  /** The commit or abort of the last transaction, if the cluster has not confirmed it yet. */
  #unconfirmedEnd: "nothing" | "abort" | "commit" = "nothing";
  #lastUsedMs = 0;
  /** The error that showed that the transactional id has expired. It is cleared when this producer registers the id again. */
  #expiry: ProtocolError | null = null;
  #hasExpiredSinceCommit = false;
  #fencedOthersAt = 0;
  /** Those of the current transaction; null if they cannot be checked. */
  #parts: AcknowledgedParts | null = null;
  /** The error that every later transaction gets, once another instance has fenced this producer. */
  #fenced: TransactionError | null = null;

  #lastError: ProtocolError | null = null;

  constructor(options: TransactionalIdOptions) {
    this.#options = options;
  }

  /** The producer id and epoch with which the records of the current transaction are sent. */
  get identity(): ProducerId {
    if (this.#identity === null) throw new Error(`Invariant broken: "${this.#options.name}" writes before its transaction has begun`);
    return this.#identity;
  }

  /** null if a partition's leader adds it to the transaction. */
  get partitions(): TransactionPartitions | null {
    return this.#coordinator.partitions;
  }

  /** Commits offsets in the current transaction. */
  get offsetTransaction(): OffsetTransaction {
    const producer = this.#producer;
    const parts = this.#parts;
    return {
      beganAt: ++transactionClock.now,
      firstSentAt: null,
      followsExpiry: this.#hasExpiredSinceCommit,
      fencedOthersAt: this.#fencedOthersAt,
      stored: new Set(),
      endListeners: [],
      commitOffsets: async (cluster, offsets, limits) => {
        const onRetry = (error: ProtocolError): void => {
          this.onRetry(error);
          limits.onRetry?.(error);
        };
        const answer = await this.#coordinator.commitOffsets(producer, cluster, offsets, { ...limits, onRetry });
        parts?.addOffsets(cluster, offsets, answer);
        return answer;
      },
    };
  }

  /** The last error that was retried in the current transaction, which may be why that has taken too long. */
  get lastError(): ProtocolError | null {
    return this.#lastError;
  }

  get isFenced(): boolean {
    return this.#fenced !== null;
  }

  onRetry(error: ProtocolError): void {
    this.#lastError = error;
  }

  onAcknowledged(queue: PartitionQueue, batch: BatchStart): void {
    this.#parts?.addBatch(queue, batch);
  }

  /** See {@link Coordinator.onUnused}. */
  onUnused(): void {
    this.#coordinator.onUnused?.();
  }

  /** See {@link Coordinator.mayLoseOffsets}. */
  mayLoseOffsets(group: string): boolean {
    return this.#coordinator.mayLoseOffsets(group);
  }

  get #producer(): pb.TransactionalProducer {
    const { producerId, epoch } = this.identity;
    return { transactionalId: this.#options.name, producerId, producerEpoch: epoch };
  }

  get #coordinator(): Coordinator {
    if (this.#chosenCoordinator === null) throw new Error(`Invariant broken: "${this.#options.name}" has no coordinator yet`);
    return this.#chosenCoordinator;
  }

  /**
   * Called before each transaction. The first call fences all earlier producers with this id, and aborts the transaction that they left
   * open.
   * @throws TransactionError when the producer was fenced, or the cluster has no transactions; ProtocolError; the reason of the signal
   */
  async begin(signal: AbortSignal | undefined): Promise<void> {
    if (this.#fenced !== null) throw this.#fenced;
    const { cluster, timeoutMs } = this.#options;
    this.#lastError = null;
    const isIdle = cluster.host.clock.monotonicMs() - this.#lastUsedMs > IDLE_MS;
    // An abort ends the last transaction if that end is unconfirmed, and starts a new epoch. After a long idle time it tests whether the id
    // has expired. If it has, `#abort` sets `#identity` to null.
    if (this.#identity !== null && (isIdle || this.#unconfirmedEnd !== "nothing" || this.#coordinator.needsNewEpoch))
      await this.#abort(timeoutMs, signal);
    if (this.#expiry !== null) {
      // Another instance may have started since the expiry was noticed, and this older one must not fence it.
      if ((await this.#coordinator.describe({ timeoutMs, signal })) !== undefined) this.#fence(this.#expiry, { isRolledBack: false });
      this.#expiry = null;
    }
    if (this.#identity === null) await this.#initialize({ timeoutMs, signal });
    this.#coordinator.onBegin?.(this.#producer);
    // Apache Kafka has no restore, and there the check could only fail transactions that are whole.
    const isChecked = cluster.isOttla && this.#coordinator.hasEpochPerTransaction;
    this.#parts = isChecked ? new AcknowledgedParts(cluster, this.#producer, this.#coordinator) : null;
  }

  async #initialize(limits: CallLimits): Promise<void> {
    const { cluster, name, transactionTimeoutMs, timeoutMs } = this.#options;
    const onRetry = (error: ProtocolError): void => this.onRetry(error);
    try {
      this.#chosenCoordinator = await chooseCoordinator(
        { onRetry, cluster, transactionalId: name, transactionTimeoutMs, timeoutMs },
        limits,
      );
      this.#setIdentity(await this.#coordinator.initialize(limits));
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
      this.onRetry(error);
    };
    this.#unconfirmedEnd = "commit";
    try {
      this.#setIdentity(await this.#commitIfWhole({ timeoutMs, onRetry }));
      this.#hasExpiredSinceCommit = false;
    } catch (error) {
      if (error instanceof TransactionError) throw error;
      // The cluster forgets an id only after its transaction has ended. So unless an earlier attempt may have committed this transaction,
      // the cluster has aborted it.
      if (isUnknownId(error) && !mayBeCommitted) await this.abort(error);
      if (isFencing(error)) {
        // The epoch is stale: either the cluster has aborted the transaction, or another instance has fenced this producer. An abort tells
        // which, because it succeeds in the first case and throws in the second. If no attempt can have committed, forget the commit first,
        // so that a refused abort reports "aborted" instead of "unknown".
        if (!mayBeCommitted) this.#unconfirmedEnd = "abort";
        await this.#abort(timeoutMs);
        // If the id has expired meanwhile, the abort proves nothing.
        const isAborted = !mayBeCommitted || (this.#coordinator.hasEpochPerTransaction && this.#identity !== null);
        if (isAborted) throw this.#abortedByClusterError(error);
      }
      const isRefused = error instanceof ProtocolError && !error.retriable && error.error !== "UNKNOWN_SERVER_ERROR" && !mayBeCommitted;
      const code = error instanceof ProtocolError && !isFencing(error) && !isUnknownId(error) ? error.error : "REQUEST_TIMED_OUT";
      const what = isRefused ? "was not committed" : "may or may not be committed, because the cluster did not confirm it";
      const outcome = isRefused ? "aborted" : "unknown";
      throw new TransactionError(code, name, outcome, `The transaction of "${name}" ${what}: ${messageOf(error)}`, error);
    }
  }

  #commitIfWhole(limits: CallLimits): Promise<Identity> {
    const parts = this.#parts;
    if (parts === null) return this.#coordinator.commit(this.#producer, limits);
    return withRestoreCheck(this.#options.cluster, parts, limits, async (attempt) => {
      if (parts.lost !== null) await this.#abortIncomplete(parts.lost, attempt);
      return this.#coordinator.commit(this.#producer, attempt);
    });
  }

  /** Returns only if the transaction has ended meanwhile, perhaps by an earlier attempt to commit it. */
  async #abortIncomplete(lost: string, limits: CallLimits): Promise<void> {
    try {
      this.#setIdentity(await this.#coordinator.abort(this.#producer, limits));
    } catch (error) {
      if (isFencing(error)) return;
      throw error;
    }
    const { name } = this.#options;
    const text = `The transaction of "${name}" was aborted: the cluster cannot confirm ${lost}, as after a restore from a backup. Run it again`;
    throw new TransactionError("TRANSACTION_ABORTABLE", name, "aborted", text);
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
    if (refusal instanceof ProtocolError && cluster.traits.abortableErrors.includes(refusal.error)) {
      const text = `The transaction of "${name}" was aborted, and may be run again: ${refusal.message}`;
      throw new TransactionError("TRANSACTION_ABORTABLE", name, "aborted", withLastError(text, this.#lastError), refusal);
    }
  }

  /** Asks the cluster to abort. Sets `#identity` to null if the transactional id has expired.
   * @throws TransactionError if another instance has fenced this producer */
  async #abort(timeoutMs: number, signal?: AbortSignal): Promise<void> {
    try {
      const previous = this.#producer;
      this.#setIdentity(await this.#coordinator.abort(previous, { timeoutMs, signal }));
      // With transactions v1, an abort registers an expired id again, and only the new producer id shows that.
      if (this.identity.producerId !== previous.producerId) this.#hasExpiredSinceCommit = true;
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      if (isUnknownId(error) && (await this.#coordinator.describe({ signal })) === undefined) {
        this.#identity = null;
        this.#expiry = error;
        this.#hasExpiredSinceCommit = true;
        this.#unconfirmedEnd = "nothing";
      } else if (isFencing(error) || isUnknownId(error)) await this.#onAbortRefused(timeoutMs, error);
      else throw error;
    }
  }

  /**
   * Called when the cluster refuses an abort because this producer's id or epoch is stale. A commit whose response was lost may have bumped
   * the epoch, so an unconfirmed commit is repeated, which returns the current epoch. Without such a commit, or if it is refused too, this
   * producer is fenced.
   */
  async #onAbortRefused(timeoutMs: number, cause: ProtocolError): Promise<void> {
    if (this.#unconfirmedEnd === "commit") {
      try {
        return this.#setIdentity(await this.#coordinator.commit(this.#producer, { timeoutMs }));
      } catch (error) {
        if (!isFencing(error) && !isUnknownId(error)) throw error;
      }
    }
    this.#fence(cause, { isRolledBack: await this.#isRolledBack() });
  }

  #fence(cause: ProtocolError, { isRolledBack }: { readonly isRolledBack: boolean }): never {
    const { name } = this.#options;
    const mayBeCommitted = this.#unconfirmedEnd === "commit";
    const what = mayBeCommitted ? "it is unknown whether its last transaction was committed" : "its open transaction was aborted";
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
    return new TransactionError("TRANSACTION_ABORTABLE", name, "aborted", withLastError(text, this.#lastError), cause);
  }

  #setIdentity({ producerId, producerEpoch }: Identity): void {
    if (this.#identity?.producerId !== producerId) this.#fencedOthersAt = ++transactionClock.now;
    if (this.#identity?.producerId !== producerId || this.#identity.epoch !== producerEpoch)
      this.#identity = { producerId, epoch: producerEpoch, isTransactional: true };
    this.#unconfirmedEnd = "nothing";
    this.#lastUsedMs = this.#options.cluster.host.clock.monotonicMs();
  }

  /** Whether the cluster has an earlier identity for the transactional id than this producer. */
  async #isRolledBack(): Promise<boolean> {
    const stored = await this.#coordinator.describe({}).catch(() => undefined); // the producer is fenced either way
    return stored !== undefined && this.#coordinator.isOlder(stored, this.#producer);
  }
}

/** Whether the error says that the transactional id has expired or, if the cluster still knows it, that it has another producer id now. */
function isUnknownId(error: unknown): boolean {
  return error instanceof ProtocolError && error.error === "INVALID_PRODUCER_ID_MAPPING";
}
