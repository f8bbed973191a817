import { minInSync, replicationFactor } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { RemoteReplica } from "./remote-replica.ts";
import type { Replica } from "../replica.ts";

/** A replica that must leave the in-sync set. */
export interface LeavingReplica {
  readonly nodeId: number;
  /**
   * Whether the replica must not become an eligible leader replica (ELR) either. True if its log is damaged or has lost records, and for a
   * leader that leaves because it refuses writes.
   */
  readonly damaged: boolean;
  /** The reason, for the log message and the cluster event. */
  readonly why: string;
}

/** Whether at least min.insync.replicas members of the ISR meet a condition. Only then does the ISR do without a replica that fails it. */
export interface EnoughMembers {
  /**
   * They accept writes, so a member that refuses writes (its disk is full or has failed) can be removed at once. Otherwise that member
   * stays until it lags: should its disk recover in time, the waiting batches are still acknowledged.
   */
  readonly writable: boolean;
  /** Enough members accept writes and are not demoted. A replicated partition needs two such members even if min.insync.replicas is 1. */
  readonly well: boolean;
}

/** Decides which replicas may be in sync with a leader, in one leader epoch. */
export class InSyncRules {
  /** The leader's own replica. */
  readonly #replica: Replica;
  /** The end of the leader's log when its epoch began. */
  readonly #startOffset: number;
  /** When the leader's epoch began. */
  readonly #startedMs: number;
  readonly #commitAwaitedUntilMs: () => number;

  /** @param commitAwaitedUntilMs until when a producer has waited for the oldest uncommitted batch with acks=all */
  constructor(replica: Replica, startOffset: number, commitAwaitedUntilMs: () => number) {
    this.#commitAwaitedUntilMs = commitAwaitedUntilMs;
    this.#replica = replica;
    this.#startOffset = startOffset;
    this.#startedMs = replica.environment.clock.monotonicMs();
  }

  /**
   * The offset up to which a follower has stored the log as durably as the flush policy requires. Records that are written but not synced
   * count only if the policy is not `commit` (sync before acknowledging) and the follower is `relaxed`: it has noted on disk that a crash
   * may lose its unsynced records.
   */
  heldBy({ reported: { endOffset, durableOffset, relaxed } }: RemoteReplica): number {
    return this.#replica.settings.flushPolicy.kind === "commit" || !relaxed ? durableOffset : endOffset;
  }

  /**
   * @param record the partition's metadata, as the controllers have committed it
   * @param remotes what the leader knows of each follower, by node id
   */
  enoughMembers(record: pb.PartitionRecord, remotes: ReadonlyMap<number, RemoteReplica>): EnoughMembers {
    const { refusesWrites, environment, settings } = this.#replica;
    const writable = record.isr.filter((nodeId) =>
      nodeId === environment.nodeId ? !refusesWrites : remotes.get(nodeId)?.reported.refusesWrites !== true,
    );
    const well = writable.filter((nodeId) => !environment.peers.isDemoted(nodeId));
    const needed = minInSync(settings.minInsyncReplicas, record);
    return { writable: writable.length >= needed, well: well.length >= Math.max(needed, Math.min(2, replicationFactor(record))) };
  }

  /** Why a member must leave the in-sync set; null when it may stay.
   * @param remote undefined for the leader itself, and for a follower that has not reported in this epoch */
  whyLeaving(record: pb.PartitionRecord, nodeId: number, remote: RemoteReplica | undefined, enough: EnoughMembers): LeavingReplica | null {
    const { log, highWatermark, environment } = this.#replica;
    const nowMs = environment.clock.monotonicMs();
    if (nodeId === environment.nodeId) {
      // The leader leaves only when another replica can lead.
      if (record.isr.length === 1) return null;
      if (log.isDamaged) return { nodeId, damaged: true, why: damagedLogReason(nodeId) };
      return this.#replica.refusesWrites && enough.writable ? { nodeId, damaged: true, why: refusesWritesReason(nodeId) } : null;
    }
    if (remote?.reported.damaged === true) return { nodeId, damaged: true, why: damagedLogReason(nodeId) };
    // A follower that has not reported in this epoch counts as lagging since the epoch began.
    const lagMs = remote === undefined ? nowMs - this.#startedMs : remote.lag.ms(nowMs);
    if (remote !== undefined && remote.endOffset < highWatermark)
      return {
        nodeId,
        damaged: true,
        why: `broker ${nodeId} has lost records: its log ends at ${remote.endOffset}, ${highWatermark} was committed`,
      };
    if (remote?.reported.refusesWrites === true && enough.writable) return { nodeId, damaged: false, why: refusesWritesReason(nodeId) };
    if (enough.well && environment.peers.isDemoted(nodeId)) return { nodeId, damaged: false, why: `broker ${nodeId} is demoted` };
    if (lagMs <= environment.lagMaxMs) return null;
    if (remote !== undefined && (this.#isOwnDiskToBlame(remote) || this.#isLinkToBlame(remote, nowMs))) return null;
    return { nodeId, damaged: false, why: `broker ${nodeId} lags by ${(lagMs / 1000).toFixed(1)} s` };
  }

  /**
   * Whether a follower lags only by records that this leader has not been able to write. The follower must then stay in the ISR, so
   * that it can take over from a leader whose disk hangs.
   */
  #isOwnDiskToBlame(remote: RemoteReplica): boolean {
    const { writtenOffset, endOffset } = this.#replica.log;
    return remote.isAttached && writtenOffset < endOffset && this.heldBy(remote) >= writtenOffset;
  }

  /**
   * Whether a lagging follower may stay, because it keeps receiving data and its lag is only the time that the link needs (ADR 0007).
   *
   * If it keeps up with the fastest members, nothing would be committed sooner without it. It then stays while producers with acks=all
   * wait, since they slow down to the rate of the link, and the time of one large batch does not count. If it is slower than the others,
   * it delays every producer, so a large batch may at most double the allowed lag.
   */
  #isLinkToBlame({ isAttached, link, lag, lagBehindFastest, largeBatchMs }: RemoteReplica, nowMs: number): boolean {
    const { lagMaxMs } = this.#replica.environment;
    if (!isAttached || link === null || nowMs - link.acknowledgedAtMs > lagMaxMs) return false;
    const keepsUp = lagBehindFastest.ms(nowMs) <= lagMaxMs;
    // A producer whose request has timed out needs some time to resend the batch.
    if (keepsUp && nowMs - this.#commitAwaitedUntilMs() <= lagMaxMs) return true;
    return lag.ms(nowMs) <= lagMaxMs + (keepsUp ? largeBatchMs : Math.min(largeBatchMs, lagMaxMs));
  }

  /** Invariant P8 (docs/internals/invariants.md): whether a follower has caught up, so that it may join the ISR. */
  mayJoin(record: pb.PartitionRecord, remote: RemoteReplica | undefined, enough: EnoughMembers, nowMs: number): boolean {
    const { environment, log, highWatermark, settings } = this.#replica;
    // A follower is `isAttached` while the leader is replicating the partition to it.
    if (remote === undefined || !remote.isAttached || remote.reported.damaged) return false;
    // A follower that refuses writes may join only an ISR that is smaller than min.insync.replicas. Such an ISR needs it: the high
    // watermark cannot rise without it, so no records could be deleted to free its full disk.
    if (remote.reported.refusesWrites && record.isr.length >= minInSync(settings.minInsyncReplicas, record)) return false;
    if (enough.well && environment.peers.isDemoted(remote.nodeId)) return false;
    if (remote.lag.ms(nowMs) > environment.lagMaxMs) return false;
    // The follower still has records that the leader has deleted. They would reappear if it became the leader.
    if (remote.reported.startOffset < log.startOffset) return false;
    // The follower must hold all committed records, and all from before this epoch, which a former leader may have committed.
    // `peers.mayJoin` checks that its broker is registered with this broker epoch, and is neither fenced nor shutting down.
    return (
      this.heldBy(remote) >= Math.max(highWatermark, this.#startOffset) && environment.peers.mayJoin(remote.nodeId, remote.brokerEpoch)
    );
  }
}

export function damagedLogReason(nodeId: number): string {
  return `the log of broker ${nodeId} is damaged`;
}

function refusesWritesReason(nodeId: number): string {
  return `the log of broker ${nodeId} accepts no writes, because its disk is full or has failed`;
}

/**
 * The candidate for the high watermark: the offset up to which all members of the maximal ISR (the committed ISR and the proposed one) hold
 * the log, so that whichever of them is elected has all records below it. Null when the high watermark cannot rise, because the committed
 * ISR is too small or a member has not reported yet.
 */
export function committedOffset(
  inSync: { readonly committed: readonly number[]; readonly maximal: readonly number[] },
  minInSync: number,
  held: (nodeId: number) => number | undefined,
): number | null {
  if (inSync.committed.length < minInSync) return null;
  let least = Infinity;
  for (const nodeId of inSync.maximal) {
    const offset = held(nodeId);
    if (offset === undefined) return null;
    if (offset < least) least = offset;
  }
  return least === Infinity ? null : least;
}
