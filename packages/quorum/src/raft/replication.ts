import { assert } from "./assert.ts";
import { advanceCommit } from "./commit.ts";
import { leadershipOf, linkTo, type Core } from "./core.ts";
import { onAppendAcknowledged, awaitSnapshot, startProbing, onAppendRefused } from "./progress.ts";
import { answerConfirmedReads } from "./read-index.ts";
import { suspendIfEntriesLost, notifySuspended } from "./suspension.ts";
import { heartbeat, replicate, sendCommitIndex, sendEntries } from "./sending.ts";
import { continueTransfer, transferTick } from "./transfer.ts";
import type { AppendReply, Entry, NodeId, Voter } from "./types.ts";
import { isSameVoter } from "./voter-sets.ts";

/**
 * Runs on the leader at every tick: counts the silence of the followers, and sends the heartbeats that are due.
 * @param core the Raft state of this node
 */
export function replicationTick(core: Core): void {
  const leadership = leadershipOf(core);
  leadership.ticksToHeartbeat--;
  const heartbeatDue = leadership.ticksToHeartbeat <= 0;
  if (heartbeatDue) leadership.ticksToHeartbeat = core.limits.heartbeatTicks;
  for (const progress of leadership.followers.values()) {
    progress.silentTicks++;
    // A follower cannot answer the heartbeats that wait behind a large entry. Otherwise only its answers show that its Raft node works.
    if (progress.inFlight.length > 0 || progress.state === "snapshot")
      progress.silentTicks = Math.min(progress.silentTicks, linkTo(core, progress.peer.nodeId)?.sinceReceiptTicks ?? Infinity);
    if (heartbeatDue) heartbeat(core, progress);
  }
  // Tells suspended voters that they are suspended: they have lost entries that they had acknowledged, and no longer count towards a
  // majority.
  if (heartbeatDue) notifySuspended(core);
  transferTick(core);
}

/**
 * Called when the connection to a follower broke, so that appends in flight may be lost. The next heartbeat finds out what the follower
 * has.
 */
export function onConnectionBroken(core: Core, peer: NodeId): void {
  const progress = core.leadership?.followers.get(peer);
  if (progress === undefined) return;
  startProbing(core, progress, progress.nextIndex);
  progress.probeSent = true; // Holds the probe back until the next heartbeat.
}

/** Sends a heartbeat to a follower that has just connected, so that it learns at once who leads. */
export function onFollowerConnected(core: Core, peer: NodeId): void {
  const progress = leadershipOf(core).followers.get(peer);
  if (progress !== undefined) heartbeat(core, progress);
}

/** Called when the entries that a follower needs have been read from disk. Sends them, unless they have become outdated during the read. */
export function onEntriesLoaded(core: Core, peer: NodeId, loaded: readonly Entry[]): void {
  const progress = core.leadership?.followers.get(peer);
  if (progress === undefined || !progress.loading) return;
  progress.loading = false;
  if (progress.state !== "replicate") return;
  // The entries are outdated if the log was trimmed past them, or if they are not the log's entries from the follower's `nextIndex` on.
  const isStillNeeded =
    progress.nextIndex >= core.entries.firstSendableIndex &&
    loaded.length > 0 &&
    loaded.every((entry, i) => entry.index === progress.nextIndex + i && core.entries.termAt(entry.index) === entry.term);
  if (!isStillNeeded) {
    // Try again with a probe. Marking it as sent holds it back until the next heartbeat.
    startProbing(core, progress, progress.nextIndex);
    progress.probeSent = true;
    return;
  }
  sendEntries(core, progress, loaded);
  replicate(core, progress);
}

/**
 * Handles a follower's reply to an append or a heartbeat: updates its progress, commits what a majority now has, and sends it what comes
 * next.
 */
export function onAppendReply(core: Core, from: Voter, answer: AppendReply): void {
  const progress = leadershipOf(core).followers.get(from.nodeId);
  if (progress === undefined || !isSameVoter(progress.peer, from)) return;
  progress.silentTicks = 0;
  // Heartbeats are numbered in rounds. A read is confirmed once a majority has answered its round (ReadIndex).
  progress.round = Math.max(progress.round, answer.round);
  if (answer.success) {
    assert(
      answer.matchIndex <= core.entries.lastIndex,
      () => `node ${from.nodeId} acknowledges entry ${answer.matchIndex}, but the log ends at ${core.entries.lastIndex}`,
    );
    onAppendAcknowledged(progress, answer.matchIndex);
    // A follower that waited for a snapshot has got far enough to continue from the log.
    if (progress.state === "snapshot" && progress.matchIndex + 1 >= core.entries.firstSendableIndex)
      startProbing(core, progress, progress.matchIndex + 1);
    // The probe has found the last common entry, so appends can be pipelined from here on.
    if (progress.state === "probe" && progress.matchIndex >= progress.nextIndex - 1) progress.state = "replicate";
    if (advanceCommit(core)) for (const other of leadershipOf(core).followers.values()) sendCommitIndex(core, other);
    continueTransfer(core, progress);
  } else if (suspendIfEntriesLost(core, progress, answer)) return;
  // In a refusal, `answer.matchIndex` is the highest entry that the logs may have in common. Go back to it, or send a snapshot if the next
  // entry was trimmed. Ignore a refusal below what the follower has acknowledged: it is a delayed message, or a loss of entries that
  // `suspendIfEntriesLost` is still checking. Also ignore the refusals of requests that were already on their way when the probe began.
  else if (answer.matchIndex >= progress.matchIndex && answer.round >= progress.probeRound && progress.state !== "snapshot") {
    if (answer.matchIndex + 1 < core.entries.firstSendableIndex) {
      awaitSnapshot(core, progress);
      core.outbox.requestSnapshot(progress.peer);
    } else onAppendRefused(core, progress, answer.matchIndex);
  }
  replicate(core, progress);
  sendCommitIndex(core, progress);
  answerConfirmedReads(core);
}
