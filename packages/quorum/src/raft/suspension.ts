import { isVoter, leadershipOf, sendWithTerm, type Core } from "./core.ts";
import { hasQuorum, updateFollowers } from "./leadership.ts";
import type { Progress } from "./progress.ts";
import { heartbeat } from "./sending.ts";
import type { AppendReply, Suspended } from "./types.ts";
import { includes } from "./voter-sets.ts";

/** Checks whether a follower has lost entries that it had acknowledged in this term, because an old copy of its disk was restored. A single refusal may be
 * an old message, so the leader sends a heartbeat and decides by the reply to that heartbeat. If the entries are lost, the voter is suspended: it gets no
 * entries and does not count towards a majority as long as it has this directory id.
 * @returns whether the follower was suspended by this call */
export function hasLostEntries(core: Core, progress: Progress, { matchIndex, round }: AppendReply): boolean {
  const leadership = leadershipOf(core);
  const { doubt, peer } = progress;
  if (matchIndex >= progress.matchIndex) return false;
  // Start a check, or restart it if the earlier check covered fewer entries than the follower has acknowledged by now.
  if (doubt === null || matchIndex >= doubt.matchIndex) {
    progress.doubt = { round: ++leadership.round, matchIndex: progress.matchIndex };
    heartbeat(core, progress);
    return false;
  }
  if (round < doubt.round) return false;
  const suspension = { voter: peer, acknowledged: progress.matchIndex, holds: matchIndex };
  leadership.suspended.set(peer.directoryId, suspension);
  updateFollowers(core, core.limits.electionTicks);
  core.outbox.suspended(suspension);
  return true;
}

/** With every heartbeat, tells suspended voters that they are suspended, so that they restart with an empty directory. The leader does so only while it has
 * a majority without them: otherwise the cluster depends on the entries that they still have. */
export function notifySuspended(core: Core): void {
  const { suspended } = leadershipOf(core);
  if (suspended.size === 0 || !hasQuorum(core)) return;
  for (const { voter, acknowledged } of suspended.values())
    if (isVoter(core, voter) || includes(core.learners, voter))
      sendWithTerm(core, voter, { kind: "suspended", term: core.term, matchIndex: acknowledged });
}

/** Stops this node from voting and acknowledging. This holds even if a snapshot has replaced the lost entries, because its votes may be outdated too. */
export function onSuspended(core: Core, { matchIndex }: Suspended): void {
  const { self, entries } = core;
  core.suspended = true;
  core.outbox.suspended({ voter: self, acknowledged: matchIndex, holds: entries.lastIndex });
}
