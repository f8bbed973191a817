import { errors, kafka, ProtocolError, type pb } from "@ottla/protocol";
import { abortable } from "@ottla/runtime";
import type { CallLimits, Cluster } from "../../../connection/cluster.ts";
import type { PartitionQueue } from "../../partition-queue.ts";
import { isFencing } from "../../produce-response.ts";
import type { Coordinator, CoordinatorOptions, Identity, OffsetCommitLimits, OffsetsToCommit } from "../coordinator.ts";
import { AddedPartitions } from "./added-partitions.ts";
import { CoordinatorCalls } from "./coordinator-calls.ts";
import { EpochBump, epochsSkippedByAbort, mayHaveTimedOut } from "./epoch-bump.ts";
import { txnOffsetCommit } from "./txn-offset-commit.ts";

/** Later versions of AddPartitionsToTxn are for brokers, and those of the others mean transactions v2. */
const VERSIONS = {
  addPartitionsToTxn: { maxVersion: 3 },
  endTxn: { maxVersion: 4 },
  // Version 3 brought the member's id and generation.
  txnOffsetCommit: { minVersion: 3, maxVersion: 4 },
};

/** How long a request without a response may still arrive: Linux retransmits for about 15 minutes. */
const LATE_REQUEST_MS = 900_000;
/** The same for a request of an earlier process with this transactional id. Its sockets are closed, so they stop resending sooner. */
const LATE_REQUEST_OF_PREDECESSOR_MS = 120_000;

/** What the producer has added to a transaction. */
interface Added {
  readonly identity: Identity;
  readonly partitions: AddedPartitions;
  readonly groups: Set<string>;
  readonly offsetCommits: Promise<unknown>[];
}

/**
 * Kafka's transactions before `transaction.version` 2 (KIP-98). The producer adds each partition and group itself, and its epoch outlasts a
 * transaction, so a broker cannot tell a delayed request of one transaction from a request of the next. The epoch is therefore bumped
 * whenever such a request may exist: after an abort, and after a request that had to be repeated.
 */
export class CoordinatorV1 implements Coordinator {
  readonly hasEpochPerTransaction = false;
  readonly #options: CoordinatorOptions;
  readonly #calls: CoordinatorCalls;
  readonly #bump: EpochBump;
  #last: Added | null = null;
  #isAborted = false;
  /** The monotonic time of the first request that may have opened the transaction. */
  #openedMs = Number.POSITIVE_INFINITY;
  #hasRepeatedRequest = false;
  /** The monotonic time at which this producer took the id over from an earlier one. */
  #tookOverMs = Number.NEGATIVE_INFINITY;

  constructor(options: CoordinatorOptions) {
    this.#options = options;
    this.#calls = new CoordinatorCalls(options);
    this.#bump = new EpochBump(this.#calls);
  }

  get partitions(): AddedPartitions | null {
    return this.#last?.partitions ?? null;
  }

  get needsNewEpoch(): boolean {
    return this.#hasRepeatedRequest;
  }

  async initialize(limits: CallLimits): Promise<Identity> {
    const identity = await this.#calls.initProducerId(null, limits);
    if (identity.producerEpoch > 0) this.#tookOverMs = this.#options.cluster.host.clock.monotonicMs();
    return this.#inNewEpoch(identity);
  }

  /**
   * Kafka 3 keeps pending offsets by producer id alone, and drops them when a TxnOffsetCommit of that id fails. A new epoch does not help:
   * it is what makes the delayed request fail.
   */
  mayLoseOffsets(group: string): boolean {
    const nowMs = this.#options.cluster.host.clock.monotonicMs();
    const unansweredMs = this.#calls.unansweredOffsets.get(group)?.atMs ?? Number.NEGATIVE_INFINITY;
    return nowMs - unansweredMs < LATE_REQUEST_MS || nowMs - this.#tookOverMs < LATE_REQUEST_OF_PREDECESSOR_MS;
  }

  onBegin(producer: pb.TransactionalProducer): void {
    const { clock } = this.#options.cluster.host;
    const partitions = new AddedPartitions(clock, (queues, signal) => this.#addPartitions(producer, queues, signal));
    this.#last = { identity: producer, partitions, groups: new Set(), offsetCommits: [] };
    this.#isAborted = false;
  }

  async commitOffsets(
    producer: pb.TransactionalProducer,
    cluster: Cluster,
    offsets: OffsetsToCommit,
    limits: OffsetCommitLimits,
  ): Promise<pb.CommitOffsetsAnswer> {
    const { groups, offsetCommits } = this.#requireOpen(producer);
    const onRetry = (error: ProtocolError): void => {
      this.#requireOpen(producer);
      limits.onRetry?.(error);
    };
    const watched = this.#watched({ ...limits, onRetry });
    const send = async (): Promise<pb.CommitOffsetsAnswer> => {
      if (!groups.has(offsets.group)) await this.#addGroup(producer, offsets.group, watched);
      groups.add(offsets.group);
      this.#requireOpen(producer);
      const { onUnanswered } = limits;
      return txnOffsetCommit({ calls: this.#calls, producer, versions: VERSIONS.txnOffsetCommit, onUnanswered }, cluster, offsets, watched);
    };
    const sent = send();
    offsetCommits.push(sent);
    return sent;
  }

  async commit(producer: pb.TransactionalProducer, limits: CallLimits): Promise<Identity> {
    await this.#calls.endTxn(producer, true, VERSIONS.endTxn, this.#watched(limits));
    if (!this.#hasRepeatedRequest) this.#openedMs = Number.POSITIVE_INFINITY;
    return producer;
  }

  async abort(producer: pb.TransactionalProducer, limits: CallLimits): Promise<Identity> {
    this.#isAborted = true;
    this.#last?.partitions.close();
    // Kafka 3.6 accepts offsets that arrive after the abort, and the next transaction would commit them.
    await abortable(Promise.allSettled(this.#last?.offsetCommits ?? []), limits.signal);
    const current = this.#bump.unconfirmed ?? producer;
    let hasEnded = false;
    try {
      if (this.#bump.unconfirmed === null) {
        await this.#abortIfOpen(producer, limits);
        hasEnded = true;
      }
      return this.#inNewEpoch(await this.#bump.from(current, limits));
    } catch (error) {
      const { cluster, transactionTimeoutMs } = this.#options;
      // If a delayed request opens a transaction just before the bump, the coordinator aborts it as it does at a timeout.
      const mayBeOwnAbort = hasEnded || mayHaveTimedOut(cluster.host.clock.monotonicMs() - this.#openedMs, transactionTimeoutMs);
      if (!isFencing(error) || !mayBeOwnAbort) throw error;
      // Another instance takes one more epoch after it has aborted the transaction.
      const stored = await this.#calls.describe(limits);
      if (stored === undefined || epochsSkippedByAbort(stored, current) !== 1) throw error;
      return this.#inNewEpoch(await this.#bump.from(stored, limits));
    }
  }

  describe(limits: CallLimits): Promise<Identity | undefined> {
    return this.#calls.describe(limits);
  }

  isOlder(identity: Identity, other: Identity): boolean {
    return identity.producerId === other.producerId && identity.producerEpoch < other.producerEpoch;
  }

  async #abortIfOpen(producer: pb.TransactionalProducer, limits: CallLimits): Promise<void> {
    try {
      await this.#calls.endTxn(producer, false, VERSIONS.endTxn, limits);
    } catch (error) {
      if (!(error instanceof ProtocolError) || error.error !== "INVALID_TXN_STATE") throw error;
    }
  }

  #addPartitions(producer: pb.TransactionalProducer, queues: readonly PartitionQueue[], signal: AbortSignal): Promise<void> {
    const byName = new Map<string, number[]>();
    for (const { topic, partition } of queues) {
      const partitions = byName.get(topic.name) ?? [];
      partitions.push(partition);
      byName.set(topic.name, partitions);
    }
    const request = { ...producer, topics: Array.from(byName, ([name, partitions]) => ({ name, partitions })) };
    const route = { to: { transactionalId: producer.transactionalId }, ...VERSIONS.addPartitionsToTxn };
    const { timeoutMs, onRetry } = this.#options;
    this.#noteOpened();
    return this.#calls.call("AddPartitionsToTxn", this.#watched({ timeoutMs, signal, onRetry }), async (attempt) => {
      const { resultsByTopic } = await attempt.request(kafka.apis.addPartitionsToTxn, request, route);
      const results = resultsByTopic.flatMap(({ name, resultsByPartition }) =>
        resultsByPartition.map(({ partitionIndex, partitionErrorCode: code }) => ({ label: `${name}-${partitionIndex}`, code })),
      );
      const failures = results.filter(({ code }) => code !== 0);
      // All partitions are added or none: those that are not at fault get OPERATION_NOT_ATTEMPTED.
      const failure = failures.find(({ code }) => code !== errors.OPERATION_NOT_ATTEMPTED.code) ?? failures[0];
      if (failure?.code === errors.UNKNOWN_TOPIC_OR_PARTITION.code) this.#options.cluster.metadata.requestRefresh();
      if (failure !== undefined) this.#calls.check(attempt, failure.code, `Cannot add ${failure.label} to the transaction`);
    });
  }

  async #addGroup(producer: pb.TransactionalProducer, groupId: string, limits: CallLimits): Promise<void> {
    this.#noteOpened();
    await this.#calls.call("AddOffsetsToTxn", limits, async (attempt) => {
      const to = { transactionalId: producer.transactionalId };
      const { errorCode } = await attempt.request(kafka.apis.addOffsetsToTxn, { ...producer, groupId }, { to });
      this.#calls.check(attempt, errorCode, `Cannot add group "${groupId}" to the transaction`);
    });
  }

  /** @throws ProtocolError if the transaction of this epoch is aborted */
  #requireOpen({ producerId, producerEpoch }: Identity): Added {
    const last = this.#last;
    if (!this.#isAborted && last?.identity.producerId === producerId && last.identity.producerEpoch === producerEpoch) return last;
    throw new ProtocolError("TRANSACTION_ABORTABLE", "Cannot commit offsets: their transaction is aborted");
  }

  #inNewEpoch(identity: Identity): Identity {
    this.#openedMs = Number.POSITIVE_INFINITY;
    this.#hasRepeatedRequest = false;
    return identity;
  }

  #noteOpened(): void {
    this.#openedMs = Math.min(this.#openedMs, this.#options.cluster.host.clock.monotonicMs());
  }

  /** Adds to the limits of a call that a repeated request is noted. */
  #watched(limits: CallLimits): CallLimits {
    const onRetry = (error: ProtocolError): void => {
      this.#hasRepeatedRequest ||= !error.notAppended;
      limits.onRetry?.(error);
    };
    return { ...limits, onRetry };
  }
}
