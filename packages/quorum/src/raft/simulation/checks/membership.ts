import type { Voter, Voters, VoterSet } from "../../types.ts";
import { includes } from "../../voter-sets.ts";
import type { SimulatedVoter } from "../voter.ts";
import type { History } from "./history.ts";
import { assertInvariant, type Step } from "./step.ts";

/**
 * Checks that the voters change one step at a time (R15 of docs/internals/invariants.md), and that only replies from voters are counted
 * (R16).
 */
export class MembershipChecks {
  readonly #history: History;
  /**
   * By node id, the sets of voters in that node's checkpoint and log, oldest first. Each set has the `index` of the entry that introduced
   * it.
   */
  readonly #sets = new Map<number, VoterSet[]>();

  constructor(history: History) {
    this.#history = history;
  }

  /** Called when a node starts or restarts. Checks the voters in its checkpoint, and rebuilds its sets of voters from its disk. */
  onStarted({ self, disk, raft }: SimulatedVoter): void {
    const { last, voters } = disk.checkpoint;
    const expectedVoters = this.#history.votersAt(last.index);
    assertInvariant(
      voters?.index === expectedVoters?.index,
      "R13 Snapshot",
      () =>
        `node ${self.nodeId} restarts at ${last.index} with the voters of entry ${voters?.index} instead of entry ${expectedVoters?.index}`,
    );
    const sets = voters === null ? [] : [voters];
    for (let index = last.index + 1; index <= disk.lastIndex; index++) {
      const set = disk.syncedEntryAt(index)?.voters ?? null;
      if (set !== null) sets.push({ index, voters: set });
    }
    this.#sets.set(self.nodeId, sets);
    this.#checkVotersMatchLog(self, raft.voters);
  }

  /** Called after each step of a node, in which it has handled one input. */
  afterStep(step: Step): void {
    const { voter, input, effects } = step;
    const sets = this.#sets.get(voter.self.nodeId) ?? [];
    // `sets` gets the same truncation and entries as the node's disk.
    const { persist } = effects;
    if (persist !== null) {
      const { truncateFrom } = persist;
      while (truncateFrom !== null && (sets.at(-1)?.index ?? 0) >= truncateFrom) sets.pop();
      for (const { index, voters } of persist.entries) {
        if (voters === null) continue;
        // The role does not tell who decided on the change: the append that ends a leadership may carry one.
        const isCopied = input.kind === "message" && input.message.kind === "append-request";
        if (!isCopied) this.#checkVoterChange(step, sets.at(-1) ?? null, voters);
        sets.push({ index, voters });
      }
      this.#checkVotersMatchLog(voter.self, voter.raft.voters);
    }
    if (input.kind === "message") this.#checkNonVoterIgnored(step, input.from);
  }

  #checkVotersMatchLog({ nodeId }: Voter, set: VoterSet | null): void {
    const newest = this.#sets.get(nodeId)?.at(-1) ?? null;
    assertInvariant(
      newest?.index === set?.index,
      "R15 ConfigChange",
      () => `node ${nodeId} uses the voters of entry ${set?.index}, but the newest in its log are in entry ${newest?.index}`,
    );
  }

  /**
   * @param previous the voters before the change; null if the entry founds (bootstraps) the cluster, and must therefore be the first in the
   *   log
   */
  #checkVoterChange({ voter, before }: Step, previous: VoterSet | null, voters: Voters): void {
    const node = voter.self.nodeId;
    if (previous === null) {
      assertInvariant(
        voter.raft.lastIndex === 1,
        "R15 ConfigChange",
        () => `node ${node} founds a cluster with a log that ends at ${voter.raft.lastIndex}`,
      );
      return;
    }
    assertInvariant(
      previous.index <= before.commitIndex,
      "R15 ConfigChange",
      () => `node ${node} changes the voters while entry ${previous.index}, the previous change, is not committed`,
    );
    // Entry 1 is at position 0 of `committed`.
    const lastCommitted = this.#history.committed[before.commitIndex - 1];
    assertInvariant(
      lastCommitted?.term === before.term,
      "R15 ConfigChange",
      () => `node ${node} changes the voters before it committed an entry of its term ${before.term}`,
    );
    assertInvariant(
      majoritiesOverlap(previous.voters, voters),
      "R15 ConfigChange",
      () =>
        `node ${node} changes from ${previous.voters.length} to ${voters.length} voters so that an old and a new majority need not overlap`,
    );
  }

  /**
   * Checks that a reply from a non-voter commits nothing, confirms no read, and does not change the node's role. A reply with a higher term
   * is exempt, because it may make the node step down.
   */
  #checkNonVoterIgnored({ voter, before, input, effects }: Step, from: Voter): void {
    if (input.kind !== "message" || !input.message.kind.endsWith("-reply") || input.message.term > before.term) return;
    if (includes(before.voters?.voters ?? [], from)) return;
    const { role, commitIndex } = voter.raft;
    const confirmedRead = effects.reads.some(({ index }) => index !== null);
    // A node that founds a cluster has no voters in its log yet, but must be able to win its election.
    const mayChangeRole = before.voters === null;
    assertInvariant(
      commitIndex === before.commitIndex && !confirmedRead && (mayChangeRole || role === before.role),
      "R16 Identity",
      () => `node ${voter.self.nodeId} counts ${input.message.kind} of ${from.nodeId} (${from.directoryId}), which is not a voter`,
    );
  }
}

/** Whether every majority of one set shares a voter with every majority of the other. */
function majoritiesOverlap(a: Voters, b: Voters): boolean {
  const common = a.filter((voter) => includes(b, voter)).length;
  // A majority that takes all the voters that only its own set has still needs this many of the common voters.
  const commonNeeded = (set: Voters): number => Math.max(0, Math.floor(set.length / 2) + 1 - (set.length - common));
  // If the two majorities together need more common voters than there are, they must share one.
  return commonNeeded(a) + commonNeeded(b) > common;
}
