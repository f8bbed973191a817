import { ProtocolError, type pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../../connection/cluster.ts";
import { isFencing } from "../../produce-response.ts";
import type { Coordinator, CoordinatorOptions, Identity, OffsetsToCommit } from "../coordinator.ts";
import { CoordinatorCalls } from "./coordinator-calls.ts";
import { EpochBump, epochsSkippedByAbort, mayHaveTimedOut } from "./epoch-bump.ts";
import { txnOffsetCommit } from "./txn-offset-commit.ts";

/** The versions by which a broker recognizes a client of this protocol. */
export const V2_VERSIONS = { produce: 12, endTxn: 5, txnOffsetCommit: 5 };

/** Kafka's transactions from `transaction.version` 2 on (KIP-890): brokers add the partitions, and each end bumps the epoch. */
export class CoordinatorV2 implements Coordinator {
  readonly partitions = null;
  readonly needsNewEpoch = false;
  readonly hasEpochPerTransaction = true;
  readonly #options: CoordinatorOptions;
  readonly #calls: CoordinatorCalls;
  readonly #bump: EpochBump;
  #begunMs = Number.POSITIVE_INFINITY;

  constructor(options: CoordinatorOptions) {
    this.#options = options;
    this.#calls = new CoordinatorCalls(options);
    this.#bump = new EpochBump(this.#calls);
  }

  initialize(limits: CallLimits): Promise<Identity> {
    return this.#calls.initProducerId(null, limits);
  }

  /** The group coordinator of Kafka 4 keeps only what is in its log. */
  mayLoseOffsets(): boolean {
    return false;
  }

  onBegin(): void {
    this.#begunMs = this.#options.cluster.host.clock.monotonicMs();
  }

  /**
   * The cluster never hears of a transaction in which nothing was sent, so that transaction cannot time out. If the epoch rises afterwards,
   * another instance has raised it.
   */
  onUnused(): void {
    this.#begunMs = Number.POSITIVE_INFINITY;
  }

  commitOffsets(
    producer: pb.TransactionalProducer,
    cluster: Cluster,
    offsets: OffsetsToCommit,
    limits: CallLimits,
  ): Promise<pb.CommitOffsetsAnswer> {
    // Later versions identify topics by id, and the request has only their names.
    const versions = { minVersion: V2_VERSIONS.txnOffsetCommit, maxVersion: V2_VERSIONS.txnOffsetCommit };
    return txnOffsetCommit({ calls: this.#calls, producer, versions }, cluster, offsets, limits);
  }

  commit(producer: pb.TransactionalProducer, limits: CallLimits): Promise<Identity> {
    return this.#end(producer, true, limits);
  }

  async abort(producer: pb.TransactionalProducer, limits: CallLimits): Promise<Identity> {
    if (this.#bump.unconfirmed !== null) return this.#bump.from(this.#bump.unconfirmed, limits);
    try {
      return await this.#end(producer, false, limits);
    } catch (error) {
      if (!isFencing(error)) throw error;
      const stored = await this.#calls.describe(limits);
      // While it writes the markers of the previous transaction, the coordinator accepts only that one's epoch.
      if (stored?.producerId === producer.producerId && stored.producerEpoch === producer.producerEpoch)
        return this.#bump.from(stored, limits);
      // Kafka 4.0 bumps the epoch twice at a timeout, and then does not recognize the producer (KAFKA-19367).
      const { cluster, transactionTimeoutMs } = this.#options;
      const isOverdue = mayHaveTimedOut(cluster.host.clock.monotonicMs() - this.#begunMs, transactionTimeoutMs);
      if (stored !== undefined && isOverdue && epochsSkippedByAbort(stored, producer) === 2) return this.#bump.from(stored, limits);
      throw error;
    }
  }

  describe(limits: CallLimits): Promise<Identity | undefined> {
    return this.#calls.describe(limits);
  }

  isOlder(identity: Identity, other: Identity): boolean {
    return identity.producerId === other.producerId && identity.producerEpoch < other.producerEpoch;
  }

  async #end(producer: pb.TransactionalProducer, commit: boolean, limits: CallLimits): Promise<Identity> {
    try {
      const next = await this.#calls.endTxn(producer, commit, { minVersion: V2_VERSIONS.endTxn }, limits);
      this.#begunMs = Number.POSITIVE_INFINITY;
      return next;
    } catch (cause) {
      // The transaction has ended the other way, so its epoch is over.
      if (cause instanceof ProtocolError && cause.error === "INVALID_TXN_STATE")
        throw new ProtocolError("PRODUCER_FENCED", cause.message, { cause });
      throw cause;
    }
  }
}
