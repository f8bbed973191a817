import { assert } from "./assert.ts";
import { isVoter, leadershipOf, sendWithTerm, type Core } from "./core.ts";
import { entryBytes } from "./entries.ts";
import { startProbing, onAppendSent, type Progress } from "./progress.ts";
import type { AppendRequest, Entry, LogPosition } from "./types.ts";

// How a Raft leader sends entries and heartbeats. `Core` is the leader's state, and `Progress` is what the leader knows about one follower.
// As in etcd, a follower is in state `probe` (empty requests find where the logs match), `replicate` (requests are pipelined) or `snapshot`.
// No append counts as lost because it takes long. Only a refusal makes the leader send entries again.

/** A window holds several appends, so that the link stays busy while one is acknowledged, and heartbeats can pass between them. */
const APPENDS_PER_WINDOW = 4;

/** Sends a probe, or the entries that the follower lacks, as far as its window allows. */
export function replicate(core: Core, progress: Progress): void {
  const { entries, limits } = core;
  if (!mayGetEntries(core, progress)) return;
  probeIfTrimmed(core, progress);
  if (progress.state === "probe" && !progress.probeSent) probe(core, progress);
  if (progress.state !== "replicate" || progress.loading) return;
  const { limitBytes } = progress.window;
  const maxBytes = Math.min(limits.maxMessageBytes, Math.ceil(limitBytes / APPENDS_PER_WINDOW));
  while (progress.inFlightBytes < limitBytes && progress.nextIndex <= entries.lastIndex) {
    const newEntries = entries.slice(progress.nextIndex, entries.lastIndex + 1, maxBytes);
    if (newEntries === null) {
      // The entries are no longer in memory, where the log begins at `tailFrom`. The outbox asks the code that drives this node to read
      // them from disk.
      progress.loading = true;
      const until = Math.min(entries.tailFrom, entries.lastIndex + 1);
      return core.outbox.requestLoad({ peer: progress.peer.nodeId, from: progress.nextIndex, until, maxBytes });
    }
    sendEntries(core, progress, newEntries);
  }
}

/**
 * Sends an append request without entries that refers to the last entry sent. It arrives after all earlier appends, so the follower
 * refuses it if one of them was lost, and otherwise repeats an acknowledgement that may have been lost.
 */
export function heartbeat(core: Core, progress: Progress): void {
  probeIfTrimmed(core, progress);
  if (progress.state === "probe") probe(core, progress);
  else if (progress.state === "replicate") send(core, progress, positionBefore(core, progress.nextIndex), []);
  // If the follower's last known entry was trimmed here, the request refers to index 0, which every log matches.
  else send(core, progress, positionAt(core, progress.matchIndex) ?? { index: 0, term: 0 }, []);
}

/** Tells a follower at once that entries it has are committed, instead of waiting for the next heartbeat. */
export function sendCommitIndex(core: Core, progress: Progress): void {
  if (progress.state !== "replicate" || Math.min(core.commitIndex, progress.matchIndex) <= progress.commitSent) return;
  // The request refers to an acknowledged entry, because the follower would answer twice for an entry that it is still writing.
  const acknowledged = positionAt(core, progress.matchIndex);
  if (acknowledged !== null) send(core, progress, acknowledged, []);
}

/** Sends the entries from `nextIndex` on to a follower in state `replicate`. */
export function sendEntries(core: Core, progress: Progress, newEntries: readonly Entry[]): void {
  const previous = positionBefore(core, progress.nextIndex);
  send(core, progress, previous, newEntries);
  const bytes = newEntries.reduce((sum, entry) => sum + entryBytes(entry), 0);
  onAppendSent(progress, previous.index + newEntries.length, bytes);
}

/**
 * A probe carries no entries, because it is likely to be refused. The exception is the first entry of the term, which is empty, or small if
 * it founds the cluster: it saves a round trip after an election.
 */
function probe(core: Core, progress: Progress): void {
  const { firstIndex } = leadershipOf(core);
  const carriesFirst = progress.nextIndex === firstIndex && mayGetEntries(core, progress);
  const entries = (carriesFirst ? core.entries.slice(firstIndex, firstIndex + 1, 0) : null) ?? [];
  send(core, progress, positionBefore(core, progress.nextIndex), entries);
  progress.nextIndex += entries.length;
  progress.probeSent = true;
}

/** If only a learner were left with the first entry, no voter could campaign, and its log would keep them from founding the cluster again. */
function mayGetEntries(core: Core, { peer }: Progress): boolean {
  return core.commitIndex > 0 || isVoter(core, peer);
}

/** If the next entry was trimmed, the follower may have it by now. Its answer to a probe decides whether it needs a snapshot. */
function probeIfTrimmed(core: Core, progress: Progress): void {
  const { firstSendableIndex } = core.entries;
  if (progress.state !== "snapshot" && progress.nextIndex < firstSendableIndex) startProbing(core, progress, firstSendableIndex);
}

function send(core: Core, progress: Progress, previous: LogPosition, entries: readonly Entry[]): void {
  const { commitIndex, term } = core;
  // `round` numbers the heartbeat rounds with which the leader confirms its leadership for reads (ReadIndex).
  const message: AppendRequest = { kind: "append-request", term, previous, commitIndex, round: leadershipOf(core).round, entries };
  progress.commitSent = Math.max(progress.commitSent, Math.min(commitIndex, previous.index + entries.length));
  sendWithTerm(core, progress.peer, message);
}

/** The position before the entry at `index`. */
function positionBefore(core: Core, index: number): LogPosition {
  const previous = positionAt(core, index - 1);
  assert(previous !== null, () => `entry ${index} cannot be sent: the lowest entry that can be sent is ${core.entries.firstSendableIndex}`);
  return previous;
}

function positionAt(core: Core, index: number): LogPosition | null {
  const term = core.entries.termAt(index);
  return term === null ? null : { index, term };
}
