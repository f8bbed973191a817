import type { Engine } from "./engine.ts";
import type { Snapshots } from "./snapshot/snapshots.ts";

/** Entries that another controller lacks are kept until the log has this size, plus the size of the last snapshot that was sent. */
const MAX_LOG_BYTES = 64 << 20;

/**
 * Removes the entries before `beforeIndex` from the log, except:
 * - the last entry that was delivered to the listener, and all later ones;
 * - those after a snapshot that is being sent, because its receiver needs them next;
 * - on the leader, those that other controllers lack. While the log is too large or damaged, the leader stops keeping entries for the
 *   controller that lags the most, and sends it a snapshot instead.
 */
export async function trimLog(engine: Engine, snapshots: Snapshots, beforeIndex: number): Promise<void> {
  const { raft, log } = engine;
  // A controller that has received a snapshot acknowledges nothing until it has restarted. Meanwhile a learner is also missing
  // from `raft.followers`. So the entries after each recent snapshot are kept too.
  const keepFrom = new Map(Array.from(snapshots.recentIndexes(), ([nodeId, index]) => [nodeId, index + 1]));
  for (const { peer, matchIndex } of raft.followers) keepFrom.set(peer.nodeId, Math.max(matchIndex, keepFrom.get(peer.nodeId) ?? 0));
  for (const index of [...[...keepFrom.values()].toSorted((one, other) => one - other), beforeIndex]) {
    const until = Math.min(index, beforeIndex, engine.deliveredIndex, snapshots.lowestIndexBeingSent + 1);
    if (until > raft.firstIndex && !engine.ended) {
      raft.onTrimmed(until);
      await log.trim(until);
    }
    // If a link can keep up with the log at all, the log grows by less than a snapshot while that link carries the snapshot.
    if (log.sizeBytes <= MAX_LOG_BYTES + snapshots.lastSentBytes && !log.isDamaged) return;
  }
}
