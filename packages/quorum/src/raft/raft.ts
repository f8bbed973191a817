import { advanceCommit } from "./commit.ts";
import { mayCampaign, type Core, type RaftOptions } from "./core.ts";
import { assert } from "./assert.ts";
import { electionTick, becomeFollower, hasLiveLeader, onPeerUnreachable, onPeerConnected } from "./election.ts";
import { startFounding } from "./founding.ts";
import { proposeEntries, hasQuorum, isRemoved, updateFollowers } from "./leadership.ts";
import { onRead, answerConfirmedReads } from "./read-index.ts";
import { receive } from "./receive.ts";
import { onConnectionBroken, onEntriesLoaded, onFollowerConnected, replicationTick } from "./replication.ts";
import { restore } from "./restore.ts";
import { sendCommitIndex } from "./sending.ts";
import { needsSnapshot, onSnapshotEnded } from "./snapshot.ts";
import { beginTransfer, requestSuccessor, transferLimitTicks } from "./transfer.ts";
import type { Effects, Entry, FollowerStatus, Input, LogPosition, NodeId, Role, Suspension, Voter, Voters, VoterSet } from "./types.ts";
import { voterChangeProblem } from "./voter-change.ts";

/**
 * One Raft node, with PreVote, CheckQuorum, ReadIndex, leadership transfer, learners and membership changes (Ongaro's dissertation §3, §4,
 * §6.4, §9.6). It does no I/O: each step takes an input and returns effects, which the caller carries out and whose results it reports as
 * further inputs.
 */
export class Raft {
  readonly #core: Core;

  constructor(options: RaftOptions) {
    this.#core = restore(options);
  }

  get role(): Role {
    return this.#core.role;
  }
  get term(): number {
    return this.#core.term;
  }
  get votedFor(): Voter | null {
    return this.#core.votedFor;
  }
  /** The leader of the current term, null when unknown. */
  get leader(): NodeId | null {
    return this.#core.leader;
  }
  /** Unlike `leader`, this also notices a leader that has gone silent towards a node that never campaigns. */
  get hasLiveLeader(): boolean {
    return hasLiveLeader(this.#core);
  }
  get commitIndex(): number {
    return this.#core.commitIndex;
  }
  get firstIndex(): number {
    return this.#core.entries.firstIndex;
  }
  get lastIndex(): number {
    return this.#core.entries.lastIndex;
  }
  /** The last entry on this node's disk. */
  get durableIndex(): number {
    return this.#core.entries.durableIndex;
  }

  /** The newest set of voters in the log, committed or not; null while this node knows of none. */
  get voters(): VoterSet | null {
    return this.#core.entries.voterSets.newest;
  }
  /** Whether leadership is being handed over. The caller must not propose entries in that time. */
  get transferring(): boolean {
    return this.#core.leadership?.transfer != null;
  }

  /** How long a transfer of the leadership may take. */
  get transferLimitTicks(): number {
    return transferLimitTicks(this.#core);
  }

  /** The voters and learners that this leader sends entries to; empty on other nodes. */
  get followers(): readonly FollowerStatus[] {
    const followers = this.#core.leadership?.followers.values() ?? [];
    return Array.from(followers, ({ peer, matchIndex, silentTicks }) => ({ peer, matchIndex, silentTicks }));
  }

  /**
   * The voters that have lost entries which they had acknowledged. This leader has suspended them: they get no entries and count towards no
   * majority.
   */
  get suspended(): readonly Suspension[] {
    return [...(this.#core.leadership?.suspended.values() ?? [])];
  }

  /** Whether this node needs a snapshot up to `last`. */
  needsSnapshot(last: LogPosition): boolean {
    return needsSnapshot(this.#core, last);
  }

  /** How many ticks can pass without any effect, so that the caller can sleep; null when no tick ever has one. */
  get quietTicks(): number | null {
    const core = this.#core;
    const { leadership, timeoutTicks, elapsedTicks, leaderSilentTicks, limits } = core;
    // A leader sleeps until its next heartbeat, unless it has nobody to send to. Suspended voters count, because each heartbeat reminds
    // them of their state.
    if (leadership !== null) return leadership.followers.size === 0 && leadership.suspended.size === 0 ? null : leadership.ticksToHeartbeat;
    // A node that may campaign sleeps until its election timeout.
    if (mayCampaign(core)) return Math.max(0, timeoutTicks - elapsedTicks);
    // Any other node has one deadline: it begins to grant pre-votes once its leader has been silent for `electionTicks`. It has none if it
    // is without a leader (`leaderSilentTicks` is null), or if that time has passed.
    return leaderSilentTicks === null || leaderSilentTicks >= limits.electionTicks ? null : limits.electionTicks - leaderSilentTicks;
  }

  /** The voters at the entry `index`, null when they are no longer known. */
  votersAt(index: number): VoterSet | null {
    return this.#core.entries.voterSets.at(index);
  }

  /** The term of the entry at `index`, null if the log does not have it. */
  termAt(index: number): number | null {
    return this.#core.entries.termAt(index);
  }

  /** Returns why these voters cannot be proposed now, null when they can. */
  voterChangeProblem(voters: Voters): string | null {
    return voterChangeProblem(this.#core, voters);
  }

  /**
   * The entries from `from` up to, but not including, `until`, as many as fit into `maxBytes` and at least one; null when they are no
   * longer in memory.
   */
  entries(from: number, until: number, maxBytes: number): readonly Entry[] | null {
    return this.#core.entries.slice(from, until, maxBytes);
  }

  /**
   * Must be called when the caller removes the entries before `index` from its log. The last entry that was delivered (returned to the
   * caller as committed) must stay.
   */
  onTrimmed(index: number): void {
    assert(
      index <= this.#core.deliveredIndex,
      () => `entries before ${index} were trimmed, but delivered only up to ${this.#core.deliveredIndex}`,
    );
    this.#core.entries.onTrimmed(index);
  }

  step(input: Input): Effects {
    this.#handleInput(input);
    return this.#finish();
  }

  #handleInput(input: Input): void {
    const core = this.#core;
    switch (input.kind) {
      case "tick":
        core.links = input.links ?? [];
        return this.#tick();
      case "message":
        return receive(core, input.from, input.message);
      case "propose":
        return proposeEntries(core, input.proposals);
      case "persisted":
        return this.#persisted(input.id);
      case "connectionBroken":
        return onConnectionBroken(core, input.peer);
      case "peerUnreachable":
        return onPeerUnreachable(core, input.peer);
      case "peerConnected":
        return core.role === "leader" ? onFollowerConnected(core, input.peer) : onPeerConnected(core, input.peer);
      case "entriesLoaded":
        return onEntriesLoaded(core, input.peer, input.entries);
      case "read":
        return onRead(core, input.id);
      case "bootstrap":
        return startFounding(core, input.voters, input.data, input.term);
      case "setLearners":
        core.learners = input.learners;
        // A follower that is added here starts as silent for an election timeout, so that it does not count as alive before it has
        // answered.
        return core.leadership === null ? undefined : updateFollowers(core, core.limits.electionTicks);
      case "transferLeadership":
        return beginTransfer(core, input.to);
      case "snapshotEnded":
        return onSnapshotEnded(core, input.peer);
    }
  }

  #tick(): void {
    const core = this.#core;
    if (core.role !== "leader") return electionTick(core);
    replicationTick(core);
    if (!hasQuorum(core)) becomeFollower(core, core.term, null);
  }

  #persisted(id: number): void {
    const core = this.#core;
    core.entries.onPersisted(core.outbox.onPersisted(id));
    if (!advanceCommit(core)) return;
    for (const progress of core.leadership?.followers.values() ?? []) sendCommitIndex(core, progress);
    answerConfirmedReads(core);
  }

  /** Ends a step: steps down if this leader was removed from the voters, and returns the effects, including newly committed entries. */
  #finish(): Effects {
    const core = this.#core;
    if (core.leadership !== null && isRemoved(core)) {
      requestSuccessor(core);
      becomeFollower(core, core.term, null);
    }
    const { leadership } = core;
    // A committed entry is delivered only when it is on this node's disk. Otherwise a checkpoint could be ahead of the log after a crash.
    const to = Math.min(core.commitIndex, core.entries.durableIndex);
    const committed = to > core.deliveredIndex ? { from: core.deliveredIndex + 1, to } : null;
    core.deliveredIndex = Math.max(core.deliveredIndex, to);
    // A new leader tells the caller once that it leads: when the first entry of its term has been delivered.
    const announcesLeadership = leadership !== null && !leadership.announced && core.deliveredIndex >= leadership.firstIndex;
    if (announcesLeadership) leadership.announced = true;
    return core.outbox.take(committed, announcesLeadership ? core.term : null);
  }
}
