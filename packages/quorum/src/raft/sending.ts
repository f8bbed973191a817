import { assert } from "./assert.ts";
import { isVoter, leadershipOf, sendWithTerm, type Core } from "./core.ts";
import { entryBytes } from "./entries.ts";
import { startProbing, onAppendSent, type Progress } from "./progress.ts";
import type { AppendRequest, Entry, LogPosition } from "./types.ts";

// How a Raft leader sends entries and heartbeats. `Core` is the leader's state, and `Progress` is what the leader knows about one follower.
// As in etcd, a follower is in state `probe` (one request at a time, to find where the logs match), `replicate` (requests are pipelined) or
// `snapshot`.

/** Sends the entries that the follower lacks, up to the limit on bytes in flight. */
export function replicate(core: Core, progress: Progress): void {
  const { entries, limits } = core;
  if (progress.state === "snapshot") return;
  // If only a learner were left with the first entry, no voter could campaign, and its log would keep them from founding the cluster again.
  if (core.commitIndex === 0 && !isVoter(core, progress.peer)) return;
  // The next entry was trimmed. The follower may have it by now, so the leader probes; its answer decides whether it needs a snapshot.
  if (progress.nextIndex < entries.firstSendableIndex) startProbing(progress, entries.firstSendableIndex);
  while (progress.state === "replicate" ? progress.inFlightBytes < limits.maxInFlightBytes : !progress.probeSent) {
    if (progress.loading || (progress.state === "replicate" && progress.nextIndex > entries.lastIndex)) return;
    const previous = positionBefore(core, progress.nextIndex);
    const newEntries = entries.slice(progress.nextIndex, entries.lastIndex + 1, limits.maxMessageBytes);
    if (newEntries === null) {
      // The entries are no longer in memory, where the log begins at `tailFrom`. The outbox asks the code that drives this node to read
      // them from disk.
      progress.loading = true;
      const until = Math.min(entries.tailFrom, entries.lastIndex + 1);
      return core.outbox.requestLoad({ peer: progress.peer.nodeId, from: progress.nextIndex, until, maxBytes: limits.maxMessageBytes });
    }
    sendEntries(core, progress, previous, newEntries);
  }
}

/** Sends an append request without entries. It refers to an entry that the follower is known to have, so that it cannot be refused. */
export function heartbeat(core: Core, progress: Progress): void {
  // In state `probe` the probe is repeated instead, unless its entries are still being read from disk.
  if (progress.state === "probe") {
    progress.probeSent = false;
    replicate(core, progress);
    if (progress.probeSent) return;
  }
  // If the follower's last known entry was trimmed here, the request refers to index 0, which every log matches.
  send(core, progress, positionAt(core, progress.matchIndex) ?? { index: 0, term: 0 }, []);
}

/** Tells a follower at once that entries it has are committed, instead of waiting for the next heartbeat. */
export function sendCommitIndex(core: Core, progress: Progress): void {
  if (progress.state !== "replicate" || Math.min(core.commitIndex, progress.matchIndex) <= progress.commitSent) return;
  // A heartbeat that refers to index 0 commits nothing, so each reply to it would cause another one.
  if (positionAt(core, progress.matchIndex) !== null) heartbeat(core, progress);
}

export function sendEntries(core: Core, progress: Progress, previous: LogPosition, newEntries: readonly Entry[]): void {
  send(core, progress, previous, newEntries);
  if (progress.state === "probe") progress.probeSent = true;
  else
    onAppendSent(
      progress,
      previous.index + newEntries.length,
      newEntries.reduce((sum, entry) => sum + entryBytes(entry), 0),
    );
}

function send(core: Core, progress: Progress, previous: LogPosition, entries: readonly Entry[]): void {
  const { commitIndex, term } = core;
  // `round` numbers the heartbeat rounds with which the leader confirms its leadership for reads (ReadIndex).
  const message: AppendRequest = { kind: "append-request", term, previous, commitIndex, round: leadershipOf(core).round, entries };
  progress.commitSent = Math.max(progress.commitSent, Math.min(commitIndex, previous.index + entries.length));
  sendWithTerm(core, progress.peer, message);
}

/** The position before the entry at `index`. */
export function positionBefore(core: Core, index: number): LogPosition {
  const previous = positionAt(core, index - 1);
  assert(previous !== null, () => `entry ${index} cannot be sent: the lowest entry that can be sent is ${core.entries.firstSendableIndex}`);
  return previous;
}

function positionAt(core: Core, index: number): LogPosition | null {
  const term = core.entries.termAt(index);
  return term === null ? null : { index, term };
}
