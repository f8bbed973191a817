import type { Voter } from "../../types.ts";
import { includes, isSameVoter } from "../../voter-sets.ts";
import type { SimulatedVoter } from "../voter.ts";
import type { History } from "./history.ts";
import { assertInvariant, type Step } from "./step.ts";

/**
 * Checks the invariants of elections (docs/internals/invariants.md): one leader per term (R1), leader completeness (R4), one vote per term
 * (R8), votes only for up-to-date logs (R10), only voters' votes count (R16), and a leader without a majority steps down (R17).
 * `rule(condition, name, message)` is an assertion: it throws if the condition is false.
 */
export class ElectionChecks {
  readonly #history: History;
  readonly #electionTicks: number;
  /** The leader, by term. */
  readonly #leaderOf = new Map<number, Voter>();
  /** The voters that have sent their vote to each candidate, by term. */
  readonly #grantedVotes = new Map<number, Map<number, Voter[]>>();
  /** For each leader, by node id: the tick at which it last heard from each voter, by the voter's directory id. */
  readonly #lastHeard = new Map<number, { readonly term: number; readonly at: Map<string, number> }>();

  constructor(history: History, electionTicks: number) {
    this.#history = history;
    this.#electionTicks = electionTicks;
  }

  /** Called when a node starts or restarts. */
  onStarted({ self, raft }: SimulatedVoter): void {
    this.#lastHeard.delete(self.nodeId);
    // A sole voter wins before its term is on disk, and sends nothing until it is (R9). If a crash loses the term, it is free again.
    for (const [term, leader] of this.#leaderOf) if (term > raft.term && isSameVoter(leader, self)) this.#leaderOf.delete(term);
  }

  /** Called after each step of a node, that is after it has handled one input. */
  afterStep(step: Step): void {
    const { voter, before, messages } = step;
    const { role, term, votedFor } = voter.raft;
    const node = voter.self.nodeId;
    assertInvariant(term >= before.term, "R9 PersistBeforeReply", () => `node ${node} goes from term ${before.term} back to ${term}`);
    const termOrVoteChanged =
      term > before.term || !(votedFor === null ? before.votedFor === null : isSameVoter(before.votedFor, votedFor));
    if (termOrVoteChanged) this.#checkVoteChange(step, votedFor);
    for (const { to, message } of messages) {
      if (message.kind === "vote-reply" && message.granted && !message.preVote) this.#voteSent(voter, to, message.term);
      // A candidate that requests votes has voted for itself.
      if (message.kind === "vote-request" && !message.preVote) this.#voteSent(voter, voter.self, message.term);
    }
    if (role !== "leader") return;
    if (before.role !== "leader" || before.term !== term) this.#becomesLeader(voter);
    this.#checkQuorum(step);
  }

  #checkVoteChange({ voter, before, input }: Step, votedFor: Voter | null): void {
    const node = voter.self.nodeId;
    const { term } = voter.raft;
    assertInvariant(
      term > before.term || before.votedFor === null,
      "R8 VoteOnce",
      () => `node ${node} changes its vote in term ${term} from ${before.votedFor?.nodeId} to ${votedFor?.nodeId}`,
    );
    if (votedFor === null || isSameVoter(votedFor, voter.self)) return;
    const last = input.kind === "message" && input.message.kind === "vote-request" ? input.message.last : null;
    assertInvariant(last !== null, "R8 VoteOnce", () => `node ${node} votes for ${votedFor.nodeId} without being asked`);
    const own = before.last;
    const upToDate = last.term > own.term || (last.term === own.term && last.index >= own.index);
    assertInvariant(
      upToDate,
      "R10 UpToDateVote",
      () =>
        `node ${node}, whose log ends at ${own.index}/${own.term}, votes for ${votedFor.nodeId}, whose log ends at ${last.index}/${last.term} (index/term)`,
    );
  }

  #voteSent({ self, disk }: SimulatedVoter, candidate: Voter, term: number): void {
    const onDisk = disk.term > term || (disk.term === term && isSameVoter(disk.votedFor, candidate));
    assertInvariant(
      onDisk,
      "R8 VoteOnce",
      () =>
        `node ${self.nodeId} sends its vote for ${candidate.nodeId} in term ${term}; on its disk is term ${disk.term}, vote ${disk.votedFor?.nodeId}`,
    );
    let votes = this.#grantedVotes.get(term);
    if (votes === undefined) this.#grantedVotes.set(term, (votes = new Map()));
    for (const [other, voters] of votes)
      assertInvariant(
        other === candidate.nodeId || !includes(voters, self),
        "R8 VoteOnce",
        () => `node ${self.nodeId} votes for ${other} and ${candidate.nodeId} in term ${term}`,
      );
    const voters = votes.get(candidate.nodeId);
    if (voters === undefined) votes.set(candidate.nodeId, [self]);
    else if (!includes(voters, self)) voters.push(self);
  }

  #becomesLeader(voter: SimulatedVoter): void {
    const { term, commitIndex, lastIndex } = voter.raft;
    const node = voter.self.nodeId;
    const firstLeader = this.#leaderOf.get(term)?.nodeId ?? node;
    assertInvariant(firstLeader === node, "R1 ElectionSafety", () => `nodes ${firstLeader} and ${node} both lead term ${term}`);
    this.#leaderOf.set(term, voter.self);
    // The new leader must have every entry that was committed in an earlier term. `committed[i]` is the entry with the index i + 1, and
    // `hashes[index]` is the hash of the node's log up to that index.
    const hashes = this.#history.hashes(node);
    for (const [i, entry] of this.#history.committed.entries())
      if (entry.committedInTerm < term)
        assertInvariant(
          hashes[i + 1] === entry.hash,
          "R4 LeaderCompleteness",
          () => `node ${node} leads term ${term} without committed entry ${i + 1}`,
        );
    assertInvariant(
      commitIndex <= lastIndex,
      "R11 ApplyOrder",
      () => `node ${node} has commit index ${commitIndex}, but its log ends at ${lastIndex}`,
    );
    const members = voter.raft.voters?.voters ?? [];
    const granted = members.filter(
      (member) => includes(this.#grantedVotes.get(term)?.get(node) ?? [], member) || isSameVoter(voter.self, member),
    );
    assertInvariant(
      granted.length * 2 > members.length,
      "R16 Identity",
      () => `node ${node} leads term ${term} with the votes of ${granted.length} of ${members.length} voters`,
    );
  }

  /** Checks that a leader has heard from a majority within 1.5 election timeouts; otherwise it should have stepped down. */
  #checkQuorum({ voter, before, input }: Step): void {
    const { term, voters } = voter.raft;
    const node = voter.self.nodeId;
    let heard = this.#lastHeard.get(node);
    if (heard === undefined || heard.term !== term) this.#lastHeard.set(node, (heard = { term, at: new Map() }));
    const { at } = heard;
    if (input.kind === "message" && input.message.term === term) at.set(input.from.directoryId, voter.ticks);
    // A voter that this step has added counts as heard now, so that it has time to respond. The `index` of a voter set changes with every
    // new set.
    for (const member of voters?.voters ?? [])
      if (voters?.index !== before.voters?.index && !includes(before.voters?.voters ?? [], member)) at.set(member.directoryId, voter.ticks);
    if (input.kind !== "tick" || voters === null) return;
    let recent = 0;
    for (const member of voters.voters) {
      // A voter that has not responded in this term yet counts as heard at the first tick that is checked.
      const last = isSameVoter(member, voter.self) ? voter.ticks : (at.get(member.directoryId) ?? voter.ticks);
      if (!at.has(member.directoryId)) at.set(member.directoryId, voter.ticks);
      if (voter.ticks - last <= 1.5 * this.#electionTicks) recent++;
    }
    assertInvariant(
      recent * 2 > voters.voters.length,
      "R17 StepDown",
      () => `node ${node} leads term ${term} although only ${recent} of ${voters.voters.length} voters have responded recently`,
    );
  }
}
