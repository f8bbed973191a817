import { assert, ProtocolError, type pb } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { withRestoreCheck } from "../../connection/restore-check.ts";
import { TransactionError } from "../../errors.ts";
import type { PartitionQueue } from "../partition-queue.ts";
import type { BatchStart } from "../pending-records.ts";
import { isFencing } from "../produce-response.ts";
import { AcknowledgedParts } from "./acknowledged-parts.ts";
import type { Coordinator, CoordinatorOptions, Identity, OffsetsToCommit } from "./coordinator.ts";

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
  readonly abortDisprovesCommit = true;
  readonly #options: CoordinatorOptions;
  #acknowledged: AcknowledgedParts | null = null;

  constructor(options: CoordinatorOptions) {
    this.#options = options;
  }

  async initialize(limits: CallLimits): Promise<Identity> {
    const { cluster, transactionalId, transactionTimeoutMs } = this.#options;
    const call = { case: "initProducerId" as const, value: { transactionalId, transactionTimeoutMs } };
    const answer = await cluster.call("initProducerId", call, { ...limits, ...ATTEMPT_LIMITS });
    if (answer.transactional) return answer;
    throw new ProtocolError(
      "UNSUPPORTED_VERSION",
      "the brokers run a version without transactions; upgrade them, then run ottla feature upgrade",
    );
  }

  onBegin(producer: pb.TransactionalProducer): void {
    this.#acknowledged = new AcknowledgedParts(this.#options.cluster, producer, (limits) =>
      this.describe({ ...limits, ...ATTEMPT_LIMITS }),
    );
  }

  onAcknowledged(queue: PartitionQueue, batch: BatchStart): void {
    this.#parts.addBatch(queue, batch);
  }

  mayLoseOffsets(): boolean {
    return false;
  }

  async commitOffsets(
    transaction: pb.TransactionalProducer,
    cluster: Cluster,
    offsets: OffsetsToCommit,
    limits: CallLimits,
  ): Promise<pb.CommitOffsetsAnswer> {
    const parts = this.#parts;
    const answer = await cluster.call("commitOffsets", { case: "commitOffsets", value: { ...offsets, transaction } }, limits);
    if (answer.offsets.some(({ errorCode }) => errorCode === 0)) parts.addOffsets(cluster, offsets);
    return answer;
  }

  commit(producer: pb.TransactionalProducer, limits: CallLimits): Promise<Identity> {
    const parts = this.#parts;
    return withRestoreCheck(this.#options.cluster, parts, limits, async (attempt) => {
      if (parts.lost !== null) await this.#abortIncomplete(producer, parts.lost, attempt);
      return this.#end({ producer, commit: true }, attempt);
    });
  }

  abort(producer: pb.TransactionalProducer, limits: CallLimits): Promise<Identity> {
    return this.#end({ producer, commit: false }, limits);
  }

  async describe(limits: CallLimits): Promise<pb.TransactionDescription | undefined> {
    const { cluster, transactionalId } = this.#options;
    const call = { case: "describeTransactions" as const, value: { transactionalIds: [transactionalId], onlyUnfinished: false } };
    return (await cluster.call("describeTransactions", call, limits)).transactions[0];
  }

  /** Producer ids and epochs only rise. */
  isOlder(identity: Identity, other: Identity): boolean {
    return identity.producerId === other.producerId ? identity.producerEpoch < other.producerEpoch : identity.producerId < other.producerId;
  }

  get #parts(): AcknowledgedParts {
    assert(this.#acknowledged !== null, `"${this.#options.transactionalId}" has begun no transaction`);
    return this.#acknowledged;
  }

  /** Returns only if the transaction has ended meanwhile, perhaps by an earlier attempt to commit it. */
  async #abortIncomplete(producer: pb.TransactionalProducer, lost: string, limits: CallLimits): Promise<void> {
    try {
      await this.abort(producer, limits);
    } catch (error) {
      if (isFencing(error)) return;
      throw error;
    }
    const { transactionalId } = producer;
    const text = `The transaction of "${transactionalId}" was aborted: the cluster cannot confirm ${lost}, as after a restore from a backup. Run it again`;
    throw new TransactionError("TRANSACTION_ABORTABLE", transactionalId, "aborted", text);
  }

  #end(value: pb.EndTransactionCall, limits: CallLimits): Promise<Identity> {
    return this.#options.cluster.call("endTransaction", { case: "endTransaction", value }, { ...limits, ...ATTEMPT_LIMITS });
  }
}
