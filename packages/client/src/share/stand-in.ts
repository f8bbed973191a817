import { getOrCreate } from "@ottla/runtime";
import { pb, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import { partitionKey } from "./held-record.ts";
import type { MemberInfo } from "./lock-thread.ts";
import { StartedRecords } from "./started-records.ts";

const SILENCE_MS = 5_000;
/** Any epoch that neither joins nor leaves. The member gets its assignment again with its own next heartbeat. */
const MEMBER_EPOCH = 1;

/**
 * Sends the requests of the lock thread for one member of a share group. No method rejects: a failed renewal is followed by the next one,
 * and a member releases its unstarted records itself when its event loop runs again.
 */
export class StandIn {
  readonly #cluster: Cluster;
  readonly #started: StartedRecords;
  /** By partition, the last leader epoch in which the thread has reclaimed locks. */
  readonly #reclaimedEpochs = new Map<string, number>();
  #isReleasing = false;
  #isFollowing = false;
  #watched: ReadonlySet<string> = new Set();

  constructor(cluster: Cluster, started: SharedArrayBuffer) {
    this.#cluster = cluster;
    this.#started = new StartedRecords(started);
  }

  async renewLocks({ group, memberId, nodes }: MemberInfo): Promise<void> {
    const started = this.#started.list();
    // Locks that were reclaimed may be at a broker that the member has never fetched from.
    const leaders = started.map(({ topicId, partition }) => this.#cluster.metadata.partition(uuidFromBytes(topicId), partition)?.leader);
    const all = new Set([...nodes, ...leaders.flatMap((leader = -1) => (leader < 0 ? [] : leader))]);
    await this.#callAll([...all], { group, memberId, keepsAll: true });
  }

  /** Keeps the member in its group while it has jobs, because a new leader waits only for the locks of members. */
  async heartbeat({ group, memberId, topics }: MemberInfo): Promise<void> {
    if (this.#started.list().length === 0) return;
    const value = pb.ShareHeartbeatCall.create({ group, memberId, memberEpoch: MEMBER_EPOCH, topics: [...topics] });
    await this.#cluster.call("shareHeartbeat", { case: "shareHeartbeat", value }, { silenceMs: SILENCE_MS }).catch(() => {});
  }

  /**
   * Looks for new partition leaders, and asks them to restore the locks of the records in progress. A new leader waits for this request
   * even if none of those records is in its partitions.
   */
  async followLeaders({ group, memberId, topics }: MemberInfo, isStillBlocked: () => boolean): Promise<void> {
    if (this.#isFollowing || this.#started.list().length === 0) return;
    this.#isFollowing = true;
    const { metadata } = this.#cluster;
    // The watches end when the thread closes this client.
    for (const topic of new Set(topics).difference(this.#watched)) metadata.watch(topic);
    this.#watched = this.#watched.union(new Set(topics));
    await metadata.refresh().catch(() => {});
    this.#isFollowing = false;
    if (!isStillBlocked()) return;
    const started = this.#started.list();
    const byLeader = new Map<number, pb.ReclaimingPartition[]>();
    for (const { id, partitions } of topics.flatMap((name) => metadata.topic(name) ?? []))
      for (const [partition, { leader, leaderEpoch }] of partitions.entries()) {
        if (leader < 0 || this.#reclaimedEpochs.get(partitionKey({ topicId: id, partition })) === leaderEpoch) continue;
        const locks = started.filter(
          (lock) => lock.partition === partition && uuidFromBytes(lock.topicId) === id && lock.leaderEpoch < leaderEpoch,
        );
        getOrCreate(byLeader, leader, () => []).push({ topicId: uuidToBytes(id), partition, leaderEpoch, locks });
      }
    await Promise.allSettled(
      Array.from(byLeader, async ([node, partitions]) => {
        const call = { case: "shareReclaim", value: pb.ShareReclaimCall.create({ group, memberId, partitions }) } as const;
        const answer = await this.#cluster.call("shareReclaim", call, { node, silenceMs: SILENCE_MS, once: true });
        if (answer.partitions.some(({ errorCode }) => errorCode !== 0)) return;
        for (const { topicId, partition, leaderEpoch } of partitions)
          this.#reclaimedEpochs.set(partitionKey({ topicId: uuidFromBytes(topicId), partition }), leaderEpoch);
      }),
    );
  }

  /** Takes over if the member allows that, and has the brokers release the records that it has not started.
   * @returns whether it took over */
  async releaseUnstarted({ group, memberId, nodes }: MemberInfo, isStillBlocked: () => boolean): Promise<boolean> {
    if (this.#isReleasing || !this.#started.isTakeoverAllowed) return false;
    this.#isReleasing = true;
    try {
      // The member cannot work during a takeover, so that must not wait for brokers that have left the cluster.
      await this.#cluster.metadata.refresh().catch(() => {});
      if (!isStillBlocked()) return false;
      const live = nodes.filter((node) => this.#cluster.connection(node) !== undefined);
      const started = this.#started.beginTakeover();
      if (started !== null) await this.#callAll(live, { group, memberId, releasesUnstarted: true, started });
      this.#started.endTakeover();
      return true;
    } finally {
      this.#isReleasing = false;
    }
  }

  async #callAll(nodes: readonly number[], fields: Partial<pb.ShareAcknowledgeCall>): Promise<void> {
    const call = { case: "shareAcknowledge", value: pb.ShareAcknowledgeCall.create(fields) } as const;
    await Promise.allSettled(nodes.map((node) => this.#cluster.call("shareAcknowledge", call, { node, silenceMs: SILENCE_MS })));
  }
}
