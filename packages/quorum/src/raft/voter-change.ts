import type { Core } from "./core.ts";
import type { Voters } from "./types.ts";
import { changesBetween, assertValidVoters } from "./voter-sets.ts";

/* Why an uncommitted change is never skipped, even if its voters have lost their majority: Suppose node 1 has appended the change from {1 2 3} to {1 2}, and the
 * disk of node 2 is lost. Nodes 1 and 3 would be a majority of the old voters. But node 1 cannot know that node 2 is lost. If node 2 is
 * only cut off, it may have committed {1 2} with the acknowledgement of node 1, and then {1 2 4}. The majority {2 4} has no voter in common
 * with {1 3}, so both could commit. Only the operator knows that node 2 is lost, and can then continue with node 1 alone by `ottla
 * controller recover`. */

/**
 * Returns why these voters cannot be proposed now, null when they can. A change adds or removes one voter. It must wait until the previous
 * change is committed, and until this leader has committed an entry of its own term, because an earlier leader's change might still be
 * overwritten (Ongaro's message "bug in single-server membership changes", 2015).
 */
export function voterChangeProblem(core: Core, voters: Voters): string | null {
  assertValidVoters(voters);
  const { leadership, commitIndex, entries } = core;
  const { newest } = entries.voterSets;
  if (leadership === null) return `node ${core.self.nodeId} is not the leader`;
  if (leadership.transfer !== null) return `leadership is being handed over to ${leadership.transfer.to}`;
  if (newest === null) return "there are no voters yet";
  if (commitIndex < leadership.firstIndex) return `entry ${leadership.firstIndex}, the first of term ${core.term}, is not committed`;
  if (newest.index > commitIndex) return `the previous change, entry ${newest.index}, is not committed`;
  const changes = changesBetween(newest.voters, voters);
  return changes === 1 ? null : `${changes} voters would be added or removed, and only one can be at a time`;
}
