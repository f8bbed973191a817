import { assert } from "./assert.ts";
import { sendWithTerm, type Core } from "./core.ts";
import { becomeFollower } from "./election.ts";
import type { AppendReply, AppendRequest, LogPosition, Voter } from "./types.ts";

/** Handles an append request or heartbeat from the leader of the current term. */
export function onAppendRequest(core: Core, from: Voter, request: AppendRequest): void {
  assert(core.role !== "leader", () => `nodes ${core.self.nodeId} and ${from.nodeId} both lead term ${core.term}`);
  becomeFollower(core, core.term, from.nodeId);
  // The cluster has a leader, so this node drops the first entry with which it would have created the cluster itself.
  core.founding = null;
  const { entries } = core;
  // `round` numbers the heartbeats with which the leader confirms its leadership (ReadIndex). The reply echoes it.
  const { previous, round } = request;
  requireSameIfCommitted(core, from, previous);
  // Up to the commit index both logs are equal, even where this one has been trimmed.
  if (previous.index > core.commitIndex && entries.termAt(previous.index) !== previous.term) {
    // The refusal names the highest index at which the logs may match. The leader's earlier entries have no term above `previous.term`.
    const matchIndex = Math.max(core.commitIndex, entries.lastWithTermAtMost(previous.term, previous.index - 1));
    return sendWithTerm(core, from, { kind: "append-reply", term: core.term, success: false, matchIndex, round });
  }
  const hasAppended = appendEntries(core, from, request);
  const end = previous.index + request.entries.length;
  core.commitIndex = Math.max(core.commitIndex, Math.min(request.commitIndex, end));
  // Committed entries match the leader's, so those on disk are acknowledged even if the request ends before them.
  const matchIndex = Math.max(end, Math.min(core.commitIndex, entries.durableIndex));
  const message: AppendReply = { kind: "append-reply", term: core.term, success: true, matchIndex, round };
  if (matchIndex <= entries.durableIndex) return sendWithTerm(core, from, message);
  // A heartbeat can refer to an entry that is not on disk yet. The leader would take a slow disk for silence, and step down.
  if (!hasAppended) sendWithTerm(core, from, { ...message, matchIndex: entries.durableIndex });
  core.outbox.sendAfterPersist(from, message);
}

/** @returns whether any entry was new */
function appendEntries(core: Core, from: Voter, request: AppendRequest): boolean {
  const { entries } = core;
  // The first entry that this log lacks or has with another term. Committed entries are skipped, even if they were trimmed.
  const start = request.entries.findIndex((entry) => {
    requireSameIfCommitted(core, from, entry);
    return entry.index > core.commitIndex && entries.termAt(entry.index) !== entry.term;
  });
  if (start === -1) return false;
  const newEntries = request.entries.slice(start);
  const first = newEntries[0];
  if (first !== undefined && first.index <= entries.lastIndex) {
    entries.truncateFrom(first.index);
    core.outbox.truncateFrom(first.index);
  }
  entries.append(newEntries);
  core.outbox.append(newEntries);
  return true;
}

function requireSameIfCommitted(core: Core, leader: Voter, position: LogPosition): void {
  const ownTerm = position.index <= core.commitIndex ? core.entries.termAt(position.index) : null;
  if (ownTerm !== null && ownTerm !== position.term) throw new Error(contradiction(core, leader, position, ownTerm));
}

/**
 * The error for two different committed entries with the same index. Raft makes that impossible, except after `ottla controller recover` if
 * former voters continued without the recovered controller.
 */
function contradiction({ self }: Core, leader: Voter, { index, term }: LogPosition, ownTerm: number): string {
  return `Controllers ${self.nodeId} and ${leader.nodeId} have committed different entries at index ${index}, of terms ${ownTerm} and ${term}. This happens when ottla controller recover was run on one of them while the other kept its old directory. Keep one of them: to follow controller ${leader.nodeId}, remove the controller directory of node ${self.nodeId} (<data.dir>/controller), and nothing else; or stop node ${leader.nodeId} and remove its controller directory`;
}
