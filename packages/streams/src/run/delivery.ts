import type { Consumer, Ottla, OutgoingRecord, Producer, RecordMetadata, TopicPartitionOffset } from "@ottla/client";
import { MAX_ROUND_TRIP_MS } from "@ottla/host";

export type Send = (topic: string, records: readonly OutgoingRecord[]) => Promise<readonly RecordMetadata[]>;

/** The body of a transaction: processes records and sends the resulting output and state changes.
 * @param send sends output. It may resolve to placeholders instead of the records' real metadata
 * @param sendChanges sends changes of the state to the changelogs, copies of the offsets, and output that must not be repeated
 * @returns the input offsets to commit */
type Work = (send: Send, sendChanges: Send) => Promise<readonly TopicPartitionOffset[]>;

/**
 * Commits the output of a program, the changes of its state and its offsets, with one of the two guarantees: {@link exactlyOnce} or
 * {@link atLeastOnce}.
 */
export interface Delivery extends AsyncDisposable {
  /** Whether the output is part of the transaction with the changes and offsets. */
  readonly isAtomic: boolean;
  /**
   * The transactional id with which state changes are written. A process that starts with the same id fences the previous one. Empty for a
   * stateless at-least-once program, which needs no transactions.
   */
  readonly transactionalId: string;
  /**
   * Confirms that this process is still a member of the group. Called before sending output that cannot be aborted.
   * @throws GroupError if the group may have reassigned this process's partitions. Stale results from this process could otherwise follow
   * the new owner's results
   */
  confirmMembership(): Promise<void>;
  /** Runs `work`. Resolves once everything that `work` has sent is acknowledged, and the offsets that it returns are committed. */
  commit(work: Work): Promise<void>;
}

/** The transaction timeout is three commit intervals plus this margin. */
const EXTRA_TIMEOUT_MS = 10_000;
/**
 * A transaction with a distant cluster gets a second more for each such part of the round trip. It takes about twenty round trips if it has
 * to connect to brokers, and to add its partitions first.
 */
const ROUND_TRIP_MS_PER_SECOND = 50;

export interface DeliveryOptions {
  readonly ottla: Ottla;
  readonly consumer: Consumer<unknown>;
  /** See {@link Delivery.transactionalId}. */
  readonly transactionalId: string;
  /** The commit interval. */
  readonly commitMs: number;
  /** The round trip to the cluster. */
  readonly roundTripMs: number;
}

/** Output, changes and offsets are committed in one transaction. */
export function exactlyOnce(options: DeliveryOptions): Delivery {
  const { consumer, transactionalId } = options;
  const producer = transactionalProducer(options);
  return {
    isAtomic: true,
    transactionalId,
    confirmMembership: () => Promise.resolve(), // not needed: the transaction of a process that has lost its partitions fails, with its output
    commit: (work) =>
      producer.transaction(async (tx) => {
        const offsets = await work(
          (topic, records) => tx.sendAll(topic, records, { ignoresMetadata: true }), // faster, because the offsets of the output are not needed
          (topic, records) => tx.sendAll(topic, records),
        );
        if (offsets.length > 0) await tx.commitOffsets(consumer, offsets);
      }),
    [Symbol.asyncDispose]: () => producer[Symbol.asyncDispose](),
  };
}

/**
 * Output is sent outside the transaction and is visible at once. After it is acknowledged, state changes and offsets are committed in one
 * transaction. The group rejects that transaction if the process has lost its partitions, so that it cannot overwrite newer state.
 */
export function atLeastOnce(options: DeliveryOptions): Delivery {
  const { ottla, consumer, transactionalId } = options;
  const producer = ottla.producer({ lingerMs: 0 });
  const changesProducer = transactionalId === "" ? null : transactionalProducer(options);
  /** Runs `work` and waits until its output is acknowledged. A stateless program has no transactions, and omits `sendChanges`. */
  const deliver = async (work: Work, sendChanges?: Send): Promise<readonly TopicPartitionOffset[]> => {
    const sent: Promise<unknown>[] = [];
    const send: Send = (topic, records) => {
      const sending = producer.sendAll(topic, records, { alwaysWaits: true }); // the size of a commit is limited already
      sending.catch(() => {}); // awaited below
      sent.push(sending);
      return sending;
    };
    const offsets = await work(send, sendChanges ?? send);
    await Promise.all(sent);
    return offsets;
  };
  return {
    isAtomic: false,
    transactionalId,
    confirmMembership: () => consumer.confirmMembership(),
    async commit(work) {
      if (changesProducer !== null)
        return await changesProducer.transaction(async (tx) => {
          const offsets = await deliver(work, (topic, records) => tx.sendAll(topic, records));
          if (offsets.length > 0) await tx.commitOffsets(consumer, offsets);
        });
      const offsets = await deliver(work);
      if (offsets.length > 0) await consumer.commit(offsets);
    },
    async [Symbol.asyncDispose]() {
      await producer[Symbol.asyncDispose]();
      await changesProducer?.[Symbol.asyncDispose]();
    },
  };
}

/**
 * If the process is killed, its open transaction is aborted by the next process with the same transactional id, or else by the cluster
 * after the timeout.
 */
function transactionalProducer({ ottla, transactionalId, commitMs, roundTripMs }: DeliveryOptions): Producer {
  const distanceMs = 1_000 * Math.floor(Math.min(MAX_ROUND_TRIP_MS, roundTripMs) / ROUND_TRIP_MS_PER_SECOND);
  return ottla.producer({ transactionalId, transactionTimeoutMs: EXTRA_TIMEOUT_MS + distanceMs + 3 * commitMs, lingerMs: 0 });
}
