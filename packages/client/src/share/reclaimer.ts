import { delay, getOrCreate, messageOf } from "@ottla/runtime";
import { type pb, ProtocolError, type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import { type Cluster, untilSilentFor } from "../connection/cluster.ts";
import { errorOfResponse } from "../response-error.ts";
import { type HeldRecord, partitionKey } from "./held-record.ts";
import type { LockRenewer } from "./locks.ts";

/** How long a broker waits for a leader change before it responds. */
const WAIT_MS = 10_000;
const RESPONSE_TIMEOUT_MS = 5_000;
const RETRY_MS = 200;
/**
 * If a topic has more than this many partitions for each one that is assigned to this member, the group has over 200 members. A new
 * partition leader cannot tell when that many members have all reported their locks. So the member then sends no reports for partitions
 * that are not assigned to it and have no record in progress.
 */
const MAX_PARTITIONS_PER_ASSIGNED = 25;

/** A partition under one leader, with the records whose locks that leader does not know yet. */
interface Leadership {
  readonly topicId: Uuid;
  readonly partition: number;
  readonly leaderEpoch: number;
  readonly records: HeldRecord[];
}

/**
 * Moves the locks of a share consumer to the new leaders of their partitions. A new leader waits only briefly for that, and a consumer
 * whose callbacks are all busy sends no fetch that would tell it of the change. So the consumer keeps a request waiting at each leader,
 * which returns when that leadership ends. The same request tells a new leader that it need not wait for this member.
 */
export class Reclaimer {
  readonly #cluster: Cluster;
  readonly #member: Pick<pb.ShareReclaimCall, "group" | "memberId">;
  readonly #locks: LockRenewer;
  /** By node id, the partitions of the newest request in flight. */
  readonly #inFlight = new Map<number, ReadonlyMap<string, Leadership>>();
  /** By partition, the last leader epoch whose leader has answered. */
  readonly #reportedEpochs = new Map<string, number>();
  readonly #ended = new AbortController();
  #assigned: readonly pb.TopicPartitions[] = [];

  constructor(cluster: Cluster, member: Pick<pb.ShareReclaimCall, "group" | "memberId">, locks: LockRenewer) {
    this.#cluster = cluster;
    this.#member = member;
    this.#locks = locks;
  }

  assign(topics: readonly pb.TopicPartitions[]): void {
    this.#assigned = topics;
    this.update();
  }

  /** Call this with the records of each fetch, which may be of a partition that is no longer assigned. */
  watch(records: readonly HeldRecord[]): void {
    const isUnwatched = ({ at, node }: HeldRecord, index: number): boolean =>
      at !== records[index - 1]?.at && !this.#inFlight.get(node)?.has(partitionKey(at));
    if (records.some(isUnwatched)) this.update();
  }

  /** Sends a request to every leader that needs one. Call this when the metadata has changed. */
  update(): void {
    if (this.#ended.signal.aborted || this.#cluster.closing.aborted) return;
    for (const [node, partitions] of this.#leaderships()) {
      const sent = this.#inFlight.get(node);
      if ([...partitions].every(([key, { leaderEpoch }]) => sent?.get(key)?.leaderEpoch === leaderEpoch)) continue;
      this.#inFlight.set(node, partitions);
      void this.#send(node, partitions).then(() => {
        // Keep the entry if it belongs to a newer request.
        if (this.#inFlight.get(node) === partitions) this.#inFlight.delete(node);
        this.update();
      });
    }
  }

  end(): void {
    this.#ended.abort();
  }

  /**
   * Groups by leader the partitions that are assigned to this member or have a record in progress. Each other partition of the topics is
   * included until its leader has answered once, because that leader cannot otherwise know that this member has no locks there.
   */
  #leaderships(): Map<number, Map<string, Leadership>> {
    const byLeader = new Map<number, Map<string, Leadership>>();
    const add = (topicId: Uuid, partition: number): Leadership | null => {
      const { leader = -1, leaderEpoch = -1 } = this.#cluster.metadata.partition(topicId, partition) ?? {};
      if (leader < 0 || leaderEpoch < 0) return null;
      const led = getOrCreate(byLeader, leader, () => new Map<string, Leadership>());
      return getOrCreate(led, partitionKey({ topicId, partition }), () => ({ topicId, partition, leaderEpoch, records: [] }));
    };
    for (const { topicId: idBytes, partitions } of this.#assigned) {
      const topicId = uuidFromBytes(idBytes);
      for (const partition of partitions) add(topicId, partition);
      const all = this.#cluster.metadata.topicById(topicId)?.partitions ?? [];
      if (all.length > MAX_PARTITIONS_PER_ASSIGNED * partitions.length) continue;
      for (const [partition, { leaderEpoch }] of all.entries())
        if (this.#reportedEpochs.get(partitionKey({ topicId, partition })) !== leaderEpoch) add(topicId, partition);
    }
    for (const held of this.#locks.all()) {
      const leadership = add(held.at.topicId, held.at.partition);
      if (leadership !== null && held.leaderEpoch < leadership.leaderEpoch) leadership.records.push(held);
    }
    return byLeader;
  }

  async #send(node: number, leaderships: ReadonlyMap<string, Leadership>): Promise<void> {
    const { host, logger, metadata, closing } = this.#cluster;
    const { signal } = this.#ended;
    const partitions = Array.from(leaderships.values(), ({ topicId, partition, leaderEpoch, records }) => ({
      topicId: uuidToBytes(topicId),
      partition,
      leaderEpoch,
      locks: records.map(({ offset, attempt, leaderEpoch }) => ({ offset, deliveries: attempt, leaderEpoch })),
    }));
    const value = { ...this.#member, partitions, maxWaitMs: WAIT_MS };
    const silenceMs = WAIT_MS + RESPONSE_TIMEOUT_MS;
    // The broker may stay silent for the whole long poll without being suspected to be down.
    const limits = { ...untilSilentFor(silenceMs), node, attemptMs: silenceMs, suspectAfterMs: silenceMs, once: true, signal };
    let pauseMs = RETRY_MS;
    this.#locks.nodes.add(node);
    try {
      const answer = await this.#cluster.call("shareReclaim", { case: "shareReclaim", value }, limits);
      for (const answered of answer.partitions) {
        const leadership = leaderships.get(partitionKey({ topicId: uuidFromBytes(answered.topicId), partition: answered.partition }));
        if (leadership !== undefined) this.#apply(node, leadership, answered);
      }
      if (answer.partitions.every(({ errorCode }) => errorCode === 0)) {
        for (const [key, { leaderEpoch }] of leaderships) this.#reportedEpochs.set(key, leaderEpoch);
        return;
      }
    } catch (error) {
      if (signal.aborted || closing.aborted) return;
      if (error instanceof ProtocolError && !error.retriable) {
        // The broker will deliver these records again, as when this member may no longer read from the group.
        for (const { records } of leaderships.values()) for (const held of records) this.#locks.markLost(held, error);
        pauseMs = WAIT_MS;
      } else metadata.requestRefresh();
      logger.debug({ node, group: this.#member.group, error: messageOf(error) }, "cannot reclaim record locks at a broker");
    }
    await delay(host.clock, pauseMs, signal).catch(() => {});
  }

  #apply(node: number, { topicId, partition, leaderEpoch, records }: Leadership, answered: pb.ReclaimedPartition): void {
    const error = answered.errorCode === 0 ? null : errorOfResponse(answered);
    if (error?.retriable) return this.#cluster.metadata.applyLeaderHint(topicId, partition, answered.leader);
    const [lost, finished] = [new Set(answered.lost), new Set(answered.finished)];
    for (const held of records) {
      // The response of a later leader has arrived first.
      if (held.leaderEpoch >= leaderEpoch) continue;
      if (error === null && !lost.has(held.offset) && !finished.has(held.offset)) {
        this.#locks.onReclaimed(held, node, leaderEpoch);
        continue;
      }
      held.isFinished = finished.has(held.offset);
      const why = `Broker ${node} is the new leader of ${held.at.topic}-${partition}, and has not given back the lock of this record`;
      this.#locks.markLost(held, error ?? new ProtocolError("NOT_LEADER_OR_FOLLOWER", why));
    }
  }
}
