import { type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { listOffsets } from "../../connection/list-offsets.ts";
import type { RestoreCheck } from "../../connection/restore-check.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import type { PartitionQueue } from "../partition-queue.ts";
import type { BatchStart } from "../pending-records.ts";
import type { Coordinator, OffsetsToCommit } from "./coordinator.ts";

/** No cluster is stopped, restored and started again between the requests of a check that takes less than this. */
const QUICK_CHECK_MS = 500;
/** A distant client's checks are never quick, and a broker that is down keeps them due. */
const MAX_ROUNDS = 3;
const CANNOT_READ =
  "a connection broke during a transaction, and this user may not read its records back. That matters only if the cluster was restored from a copy meanwhile: the transaction may then be incomplete. Give the user the permission Read on the topic, or use gRPC";

type Place = Pick<PartitionQueue, "topic" | "partition">;
type Ends = Place & { first: BatchStart; last: BatchStart };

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
  readonly #coordinator: Coordinator;
  /** A loss between the first and the last batch would have left a gap in the sequences, which a leader rejects. */
  readonly #ends = new Map<string, Ends>();
  /** By group and member. */
  readonly #offsets = new Map<string, AddedOffsets>();
  readonly #callsByGroup = new Map<string, number>();
  /** The cluster's `connectionFailureCount` at the last check. */
  #checkedAt: number;

  constructor(cluster: Cluster, producer: pb.TransactionalProducer, coordinator: Coordinator) {
    this.#cluster = cluster;
    this.#producer = producer;
    this.#coordinator = coordinator;
    this.#checkedAt = cluster.connectionFailureCount;
  }

  get isDue(): boolean {
    return this.lost === null && this.#checkedAt !== this.#cluster.connectionFailureCount;
  }

  addBatch({ topic, partition }: Place, batch: BatchStart): void {
    const key = `${topic.id}-${partition}`;
    const ends = this.#ends.get(key);
    if (ends === undefined) this.#ends.set(key, { topic, partition, first: batch, last: batch });
    else if (batch.offset > ends.last.offset) ends.last = batch;
    else if (batch.offset < ends.first.offset) ends.first = batch;
  }

  addOffsets(cluster: Cluster, call: OffsetsToCommit, answer: pb.CommitOffsetsAnswer): void {
    const stored = new Set(answer.offsets.filter(({ errorCode }) => errorCode === 0).map(keyOf));
    if (stored.size === 0) return;
    const key = JSON.stringify([call.group, call.member?.memberId]);
    const byPartition = this.#offsets.get(key)?.byPartition ?? new Map<string, pb.OffsetCommit>();
    for (const offset of call.offsets) if (stored.has(keyOf(offset))) byPartition.set(keyOf(offset), offset);
    this.#offsets.set(key, { cluster, lastCall: call, byPartition });
    this.#callsByGroup.set(call.group, (this.#callsByGroup.get(call.group) ?? 0) + 1);
  }

  async check(limits: CallLimits): Promise<void> {
    const cluster = this.#cluster;
    const { clock } = cluster.host;
    for (let round = 1; round <= MAX_ROUNDS && this.isDue; round++) {
      const startedMs = clock.monotonicMs();
      const countAtStart = cluster.connectionFailureCount;
      const stored = await unlessRejected(this.#coordinator.describe(limits));
      // With another identity the transaction has ended, and the response to its commit says how.
      if (stored?.producerId === this.#producer.producerId && stored.producerEpoch === this.#producer.producerEpoch) {
        // Side by side, because the transaction's timeout runs, and each request takes a distant client about a second.
        const found = await Promise.all([
          this.#findLostOffsets(stored.groups, limits),
          this.#findShortLog(limits),
          this.#findLostBatch(limits),
        ]);
        this.lost = found.find((part) => part !== null) ?? null;
      }
      this.#checkedAt = clock.monotonicMs() - startedMs < QUICK_CHECK_MS ? cluster.connectionFailureCount : countAtStart;
    }
  }

  /** The cluster shows only that a group has offsets in a transaction, and not of which call. So several calls are repeated as one. */
  async #findLostOffsets(storedGroups: readonly string[] | undefined, limits: CallLimits): Promise<string | null> {
    for (const added of this.#offsets.values()) {
      const { group } = added.lastCall;
      const areStored =
        this.#callsByGroup.get(group) === 1
          ? (storedGroups?.includes(group) ?? (await arePending(added, limits)))
          : await this.#storeAgain(added, limits);
      if (!areStored) return `its offsets of group "${group}"`;
    }
    return null;
  }

  async #storeAgain({ cluster, lastCall, byPartition }: AddedOffsets, limits: CallLimits): Promise<boolean> {
    const call = { ...lastCall, offsets: [...byPartition.values()] };
    const answer = await unlessRejected(this.#coordinator.commitOffsets(this.#producer, cluster, call, limits));
    return answer?.offsets.every(({ errorCode }) => errorCode === 0) === true;
  }

  /** Unlike a record, the end of a log needs no permission to read. */
  async #findShortLog(limits: CallLimits): Promise<string | null> {
    for (const [place, end] of await this.#list([...this.#ends.values()], LATEST_TIMESTAMP, limits))
      if (end.offset <= place.last.offset) return recordAt(place, place.last);
    return null;
  }

  async #findLostBatch(limits: CallLimits): Promise<string | null> {
    const batches = [...this.#ends.values()].flatMap((place) =>
      Array.from(new Set([place.first, place.last]), (batch) => ({ ...place, atOffset: batch.offset, batch })),
    );
    for (const [{ topic, partition, batch }, found] of await this.#list(batches, LATEST_TIMESTAMP, limits)) {
      if (found.offset === batch.offset && found.timestamp === batch.timestamp) continue;
      // The oldest records of a topic may be deleted during a transaction.
      for (const [place, start] of await this.#list([{ topic, partition }], EARLIEST_TIMESTAMP, limits))
        if (start.offset <= batch.offset) return recordAt(place, batch);
    }
    return null;
  }

  /** Leaves out deleted topics, and what this user may not see. */
  async #list<P extends Place>(places: readonly P[], timestamp: number, limits: CallLimits): Promise<[P, pb.ListedOffset][]> {
    const exists = ({ topic }: Place): boolean => this.#cluster.metadata.topic(topic.name)?.id === topic.id;
    const requests = places.filter(exists).map((place) => ({ ...place, timestamp }));
    const listed: [P, pb.ListedOffset][] = [];
    for (const [place, found] of await listOffsets(this.#cluster, requests, 0, limits)) {
      if (!exists(place)) continue;
      if (!(found instanceof ProtocolError)) listed.push([place, found]);
      else if (found.retriable) throw found;
      else if (found.error === "TOPIC_AUTHORIZATION_FAILED") this.#cluster.warnOnce({ topic: place.topic.name }, CANNOT_READ);
    }
    return listed;
  }
}

async function arePending({ cluster, lastCall, byPartition }: AddedOffsets, limits: CallLimits): Promise<boolean> {
  const value = { group: lastCall.group, partitions: [...byPartition.values()] };
  const { offsets } = await cluster.call("fetchOffsets", { case: "fetchOffsets", value }, limits);
  return offsets.some(({ pending }) => pending);
}

async function unlessRejected<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof ProtocolError && !error.retriable) return undefined;
    throw error;
  }
}

function keyOf({ topicId, partition }: Pick<pb.OffsetCommit, "topicId" | "partition">): string {
  return `${uuidFromBytes(topicId)}-${partition}`;
}

function recordAt({ topic, partition }: Place, { offset }: BatchStart): string {
  return `its record at offset ${offset} of ${topic.name}-${partition}`;
}
