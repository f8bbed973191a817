import { type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP, listOffsets } from "../../connection/list-offsets.ts";
import type { RestoreCheck } from "../../connection/restore-check.ts";
import type { PartitionQueue } from "../partition-queue.ts";
import type { BatchStart } from "../pending-records.ts";
import type { OffsetsToCommit } from "./coordinator.ts";

/** No cluster is stopped, restored and started again between the requests of a check that takes less than this. */
const QUICK_CHECK_MS = 500;
/** A distant client's checks are never quick, and a broker that is down keeps them due. */
const MAX_ROUNDS = 3;

type Place = Pick<PartitionQueue, "topic" | "partition">;
type Describe = (limits: CallLimits) => Promise<pb.TransactionDescription | undefined>;

/** The last offset of each partition that one consumer has added. */
interface AddedOffsets {
  /** The consumer's, which has the permission for its group. */
  readonly cluster: Cluster;
  readonly lastCall: OffsetsToCommit;
  readonly byPartition: Map<string, pb.OffsetCommit>;
}

/**
 * The records and offsets that the cluster has acknowledged in an open transaction. A commit does not name them, so a cluster that has lost
 * some would commit the rest. They are checked just before the commit, when nothing else of the transaction is in flight.
 */
export class AcknowledgedParts implements RestoreCheck {
  /** Names a part that the cluster no longer has. */
  lost: string | null = null;
  readonly #cluster: Cluster;
  readonly #producer: pb.TransactionalProducer;
  readonly #describe: Describe;
  /** A loss between the first and the last batch would have left a gap in the sequences, which a leader rejects. */
  readonly #ends = new Map<string, Place & { first: BatchStart; last: BatchStart }>();
  /** By group and member. */
  readonly #offsets = new Map<string, AddedOffsets>();
  readonly #callsByGroup = new Map<string, number>();
  /** The metadata's `invalidationCount` at the last check. */
  #checkedAt: number;
  readonly #connectionFailuresBefore: number;

  constructor(cluster: Cluster, producer: pb.TransactionalProducer, describe: Describe) {
    this.#cluster = cluster;
    this.#producer = producer;
    this.#describe = describe;
    this.#connectionFailuresBefore = cluster.connectionFailureCount;
    this.#checkedAt = cluster.metadata.invalidationCount;
  }

  get isDue(): boolean {
    return this.lost === null && this.#checkedAt !== this.#cluster.metadata.invalidationCount;
  }

  addBatch({ topic, partition }: Place, batch: BatchStart): void {
    const key = `${topic.id}-${partition}`;
    const ends = this.#ends.get(key);
    if (ends === undefined) this.#ends.set(key, { topic, partition, first: batch, last: batch });
    else if (batch.offset > ends.last.offset) ends.last = batch;
    else if (batch.offset < ends.first.offset) ends.first = batch;
  }

  addOffsets(cluster: Cluster, call: OffsetsToCommit): void {
    const key = JSON.stringify([call.group, call.member?.memberId]);
    const byPartition = this.#offsets.get(key)?.byPartition ?? new Map<string, pb.OffsetCommit>();
    for (const offset of call.offsets) byPartition.set(`${uuidFromBytes(offset.topicId)}-${offset.partition}`, offset);
    this.#offsets.set(key, { cluster, lastCall: call, byPartition });
    this.#callsByGroup.set(call.group, (this.#callsByGroup.get(call.group) ?? 0) + 1);
  }

  async check(limits: CallLimits): Promise<void> {
    const { host, metadata } = this.#cluster;
    for (let round = 1; round <= MAX_ROUNDS && this.isDue; round++) {
      const startedMs = host.clock.monotonicMs();
      const countAtStart = metadata.invalidationCount;
      const stored = await this.#describe(limits);
      // With another identity the transaction has ended, and the response to its commit says how.
      if (stored?.producerId === this.#producer.producerId && stored.producerEpoch === this.#producer.producerEpoch)
        this.lost = (await this.#findLostOffsets(stored.groups, limits)) ?? (await this.#findLostBatch(limits));
      this.#checkedAt = host.clock.monotonicMs() - startedMs < QUICK_CHECK_MS ? metadata.invalidationCount : countAtStart;
    }
  }

  /** The cluster names only the groups of a transaction. That does not show whether it has all calls for a group, so these are repeated. */
  async #findLostOffsets(storedGroups: readonly string[], limits: CallLimits): Promise<string | null> {
    // A repetition is rejected if the member has left meanwhile, which must not abort a transaction in a healthy cluster.
    const mayHaveRestarted = this.#cluster.connectionFailureCount > this.#connectionFailuresBefore;
    for (const added of this.#offsets.values()) {
      const { group } = added.lastCall;
      const repeats = mayHaveRestarted && this.#callsByGroup.get(group) !== 1;
      const areStored = repeats ? await this.#storeAgain(added, limits) : storedGroups.includes(group);
      if (!areStored) return `its offsets of group "${group}"`;
    }
    return null;
  }

  async #storeAgain({ cluster, lastCall, byPartition }: AddedOffsets, limits: CallLimits): Promise<boolean> {
    const value = { ...lastCall, offsets: [...byPartition.values()], transaction: this.#producer };
    try {
      const { offsets } = await cluster.call("commitOffsets", { case: "commitOffsets", value }, limits);
      return offsets.every(({ errorCode }) => errorCode === 0);
    } catch (error) {
      if (error instanceof ProtocolError && !error.retriable) return false;
      throw error;
    }
  }

  async #findLostBatch(limits: CallLimits): Promise<string | null> {
    const { metadata } = this.#cluster;
    // A topic may be deleted during a transaction, and so may its oldest records.
    const exists = ({ topic }: Place): boolean => metadata.topic(topic.name)?.id === topic.id;
    const requests = [...this.#ends.values()].flatMap(({ topic, partition, first, last }) =>
      Array.from(new Set([first, last]), (batch) => ({ topic, partition, timestamp: LATEST_TIMESTAMP, atOffset: batch.offset, batch })),
    );
    for (const [{ topic, partition, batch }, found] of await listOffsets(this.#cluster, requests.filter(exists), 0, limits)) {
      if (found instanceof ProtocolError && found.retriable && exists({ topic, partition })) throw found;
      if (found instanceof ProtocolError || (found.offset === batch.offset && found.timestamp === batch.timestamp)) continue;
      // An older broker ignores `atOffset`, and responds with the end of the log.
      if (found.offset > batch.offset && found.timestamp === -1) continue;
      const [start] = (await listOffsets(this.#cluster, [{ topic, partition, timestamp: EARLIEST_TIMESTAMP }], 0, limits)).values();
      if (start instanceof ProtocolError) throw start;
      if (start === undefined || start.offset <= batch.offset) return `its record at offset ${batch.offset} of ${topic.name}-${partition}`;
    }
    return null;
  }
}
