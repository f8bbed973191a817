import { leadershipOf, mayCampaign, roundTripTicks, sendWithTerm, votersOf, type Core } from "./core.ts";
import { campaign } from "./election.ts";
import type { Progress } from "./progress.ts";
import { isSameVoter } from "./voter-sets.ts";
import type { NodeId, TimeoutNow } from "./types.ts";

/**
 * Hands over leadership: the leader accepts no more proposals, sends the successor the rest of the log and then asks it to campaign at once
 * (Raft dissertation §3.10). If there is no successor, or it does not take over within {@link transferLimitTicks}, the outbox reports that the
 * transfer has failed.
 * @param to the successor; null lets the leader choose one
 */
export function beginTransfer(core: Core, to: NodeId | null): void {
  const { leadership } = core;
  if (leadership === null || leadership.transfer !== null) return;
  const successor = chooseSuccessor(core, to);
  if (successor === null) return core.outbox.reportTransferFailed();
  leadership.transfer = { to: successor.peer.nodeId, ticks: 0, campaignRequested: false };
  continueTransfer(core, successor);
}

/** An election timeout, and a round trip each for the rest of the log, for the request to campaign, and for the vote. */
export function transferLimitTicks(core: Core): number {
  return core.limits.electionTicks + 3 * roundTripTicks(core);
}

export function transferTick(core: Core): void {
  const leadership = leadershipOf(core);
  const { transfer } = leadership;
  if (transfer === null) return;
  transfer.ticks++;
  const successor = leadership.followers.get(transfer.to);
  if (successor === undefined || transfer.ticks >= transferLimitTicks(core)) {
    leadership.transfer = null;
    core.outbox.reportTransferFailed();
  } else if (leadership.ticksToHeartbeat === core.limits.heartbeatTicks) {
    // A heartbeat was sent in this tick. The request to campaign is repeated with each one, because it may have been lost.
    transfer.campaignRequested = false;
    continueTransfer(core, successor);
  }
}

/** Asks the successor to campaign once it has the whole log. Called whenever a follower has acknowledged entries. */
export function continueTransfer(core: Core, progress: Progress): void {
  const { transfer } = leadershipOf(core);
  if (transfer?.to !== progress.peer.nodeId || transfer.campaignRequested || progress.matchIndex < core.entries.lastIndex) return;
  transfer.campaignRequested = true;
  askToCampaign(core, progress);
}

/** Asks the best voter to campaign when this leader stops because it was removed from the voters. */
export function requestSuccessor(core: Core): void {
  const successor = chooseSuccessor(core, null);
  if (successor?.matchIndex === core.entries.lastIndex) askToCampaign(core, successor);
}

export function onTimeoutNow(core: Core, { last }: TimeoutNow): void {
  const own = core.entries.last;
  if (core.role === "leader" || !mayCampaign(core) || last.index !== own.index || last.term !== own.term) return;
  core.preVoteAttempts = 0;
  campaign(core);
}

function askToCampaign(core: Core, { peer }: Progress): void {
  sendWithTerm(core, peer, { kind: "timeout-now", term: core.term, last: core.entries.last });
}

/**
 * Chooses the successor: the voter with the longest log among those that answered within the election timeout, or the one named by `to`.
 */
function chooseSuccessor(core: Core, to: NodeId | null): Progress | null {
  let best: Progress | null = null;
  for (const voter of votersOf(core)) {
    const progress = leadershipOf(core).followers.get(voter.nodeId);
    if (progress === undefined || !isSameVoter(progress.peer, voter) || (to !== null && voter.nodeId !== to)) continue;
    if (progress.silentTicks < core.limits.electionTicks && progress.matchIndex > (best?.matchIndex ?? -1)) best = progress;
  }
  return best;
}
