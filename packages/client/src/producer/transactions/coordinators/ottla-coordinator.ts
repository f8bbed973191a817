import type { pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../../connection/cluster.ts";
import type { Coordinator, CoordinatorOptions, Identity, OffsetsToCommit } from "../coordinator.ts";

/**
 * The timeout of one attempt. The cluster usually answers within milliseconds. If it takes longer, as while a partition has no leader, the
 * call is retried.
 */
const ATTEMPT_LIMITS = { attemptMs: 3_000, suspectAfterMs: 3_000 };

/**
 * Transactions over gRPC. The epoch is bumped at the end of each transaction, so that a record that arrives late cannot become part of the
 * next one (KIP-890).
 */
export class OttlaCoordinator implements Coordinator {
  readonly partitions = null;
  readonly needsNewEpoch = false;
  readonly hasEpochPerTransaction = true;
  readonly #options: CoordinatorOptions;

  constructor(options: CoordinatorOptions) {
    this.#options = options;
  }

  async initialize(limits: CallLimits): Promise<Identity> {
    const { cluster, transactionalId, transactionTimeoutMs } = this.#options;
    const call = { case: "initProducerId" as const, value: { transactionalId, transactionTimeoutMs } };
    return await cluster.call("initProducerId", call, { ...limits, ...ATTEMPT_LIMITS });
  }

  mayLoseOffsets(): boolean {
    return false;
  }

  commitOffsets(
    transaction: pb.TransactionalProducer,
    cluster: Cluster,
    offsets: OffsetsToCommit,
    limits: CallLimits,
  ): Promise<pb.CommitOffsetsAnswer> {
    return cluster.call("commitOffsets", { case: "commitOffsets", value: { ...offsets, transaction } }, limits);
  }

  commit(producer: pb.TransactionalProducer, limits: CallLimits): Promise<Identity> {
    return this.#end({ producer, commit: true }, limits);
  }

  abort(producer: pb.TransactionalProducer, limits: CallLimits): Promise<Identity> {
    return this.#end({ producer, commit: false }, limits);
  }

  async describe(limits: CallLimits): Promise<pb.TransactionDescription | undefined> {
    const { cluster, transactionalId } = this.#options;
    const call = { case: "describeTransactions" as const, value: { transactionalIds: [transactionalId], onlyUnfinished: false } };
    return (await cluster.call("describeTransactions", call, { ...limits, ...ATTEMPT_LIMITS })).transactions[0];
  }

  /** Producer ids and epochs only rise. */
  isOlder(identity: Identity, other: Identity): boolean {
    return identity.producerId === other.producerId ? identity.producerEpoch < other.producerEpoch : identity.producerId < other.producerId;
  }

  #end(value: pb.EndTransactionCall, limits: CallLimits): Promise<Identity> {
    return this.#options.cluster.call("endTransaction", { case: "endTransaction", value }, { ...limits, ...ATTEMPT_LIMITS });
  }
}
