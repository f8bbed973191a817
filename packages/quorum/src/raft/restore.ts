import { assert } from "./assert.ts";
import type { Core, RaftOptions } from "./core.ts";
import { electionTimeout } from "./election.ts";
import { Entries } from "./entries.ts";
import { Outbox } from "./outbox.ts";

/** Creates the state of a node from `restored`, which is what was read from its disk. */
export function restore({ self, limits, random, newWindow, restored }: RaftOptions): Core {
  const entries = new Entries(restored, limits.tailBytes);
  const { commitIndex } = restored;
  assert(commitIndex <= entries.lastIndex, () => `the log ends at ${entries.lastIndex}, before ${commitIndex}, which was committed`);
  assert(
    commitIndex >= entries.firstIndex - 1,
    () => `the log begins at ${entries.firstIndex}, but entries were applied only up to ${commitIndex}`,
  );
  const core: Core = {
    self,
    limits,
    random,
    newWindow,
    entries,
    outbox: new Outbox(),
    role: "follower",
    term: restored.term,
    votedFor: restored.votedFor,
    leader: null,
    commitIndex,
    deliveredIndex: commitIndex,
    elapsedTicks: 0,
    timeoutTicks: 0,
    leaderSilentTicks: null,
    preVoteAttempts: 0,
    graceTicks: 0,
    preVotes: null,
    votes: null,
    leadership: null,
    links: [],
    learners: [],
    suspended: false, // Set when the node turns out to lack entries that it had acknowledged.
    founding: null, // The first entry of a new cluster, while this node campaigns to append it.
  };
  core.timeoutTicks = electionTimeout(core);
  if (entries.last.term > restored.term) voteForSelf(core, entries.last.term);
  return core;
}

/**
 * Restores a term that only the log has, because the process crashed before the vote was on disk. The vote in that term is unknown, but no
 * candidate can have heard of it. This node votes for itself, which prevents a second vote.
 */
function voteForSelf(core: Core, term: number): void {
  core.term = term;
  core.votedFor = core.self;
  core.outbox.vote(term, core.self); // Asks the caller to store the term and the vote.
}
