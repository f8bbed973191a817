import type { Input, Voter, Voters } from "../types.ts";
import { includes } from "../voter-sets.ts";
import { Checks } from "./checks/index.ts";
import { SimulatedDisk, type Checkpoint } from "./disk.ts";
import { mixHash } from "./hash.ts";
import { SimulatedNetwork, type SentMessage } from "./network.ts";
import { SeededRandom } from "./random.ts";
import type { Sabotage } from "./sabotage.ts";
import { SimulatedVoter, type SimulatedLimits, type StepResult } from "./voter.ts";

/** A snapshot that is being sent. */
interface SentSnapshot {
  readonly from: Voter;
  readonly to: Voter;
  readonly snapshot: Checkpoint;
}

/** Raft nodes with simulated disks and a simulated network. Every step is checked, and one seed determines everything. */
export class World {
  readonly random: SeededRandom;
  readonly limits: SimulatedLimits;
  readonly nodes = new Map<number, SimulatedVoter>();
  readonly all: readonly SimulatedVoter[];
  /** All disks by directory id, including lost ones. */
  readonly #disks = new Map<string, SimulatedDisk>();
  readonly network: SimulatedNetwork;
  readonly checks: Checks;
  /** The node ids of the first voters. */
  readonly initialVoterIds: readonly number[];
  /** The last four proposed sets of voters. A set that no log has now may still reach one, in a message that is not delivered yet. */
  #proposedSets: Voters[] = [];
  sentSnapshots: SentSnapshot[] = [];
  /** Old copies of disks, by directory id. */
  readonly diskCopies = new Map<string, SimulatedDisk>();
  /** By directory id, the term in which an old copy was last restored. */
  readonly #restoredInTerm = new Map<string, number>();
  /** How often each kind of event happened. */
  readonly counts = { crashes: 0, wipes: 0, oldDisks: 0, suspensions: 0, reads: 0, changes: 0, transfers: 0, installs: 0, elections: 0 };
  #trace = 0;
  #lastProposalId = 0;
  #lastReadId = 0;

  /** Creates one node more than `voters`: the extra node is not a voter at first.
   * @param sabotage a deliberate bug of the nodes, such as sending before persisting, which the checks must notice */
  constructor(seed: number, voters: number, sabotage: Sabotage | null) {
    this.random = new SeededRandom(seed);
    const { random } = this;
    this.network = new SimulatedNetwork(random);
    this.limits = {
      heartbeatTicks: 2,
      electionTicks: 10 + random.below(10),
      maxMessageBytes: 40 * (1 + random.below(4)),
      windowBytes: 80 * (1 + random.below(8)),
      tailBytes: random.oneIn(2) ? 100 : 10_000,
    };
    this.initialVoterIds = Array.from({ length: voters }, (_, i) => i + 1);
    for (let nodeId = 1; nodeId <= voters + 1; nodeId++)
      this.nodes.set(nodeId, new SimulatedVoter({ nodeId, directoryId: `d${nodeId}` }, new SimulatedDisk(), this.limits, random, sabotage));
    this.all = [...this.nodes.values()];
    for (const { self, disk } of this.all) this.#disks.set(self.directoryId, disk);
    this.checks = new Checks(this.#disks, this.limits.electionTicks);
    for (const voter of this.all) this.checks.onStarted(voter);
  }

  /** A hash of all steps so far. */
  get traceHash(): number {
    return this.#trace;
  }

  node(nodeId: number): SimulatedVoter {
    const voter = this.nodes.get(nodeId);
    if (voter === undefined) throw new Error(`no node ${nodeId}`);
    return voter;
  }

  randomOtherNode(voter: SimulatedVoter): SimulatedVoter {
    return this.random.pick(this.all.filter((other) => other !== voter));
  }

  /** Whether the node still has this directory, that is, it was not wiped since. */
  directoryExists(who: Voter): boolean {
    return this.nodes.get(who.nodeId)?.self.directoryId === who.directoryId;
  }

  /** The leader of the highest term, null without one. */
  leader(): SimulatedVoter | null {
    let best: SimulatedVoter | null = null;
    for (const voter of this.all) if (voter.raft.role === "leader" && voter.raft.term > (best?.raft.term ?? 0)) best = voter;
    return best;
  }

  step(voter: SimulatedVoter, input: Input): void {
    this.#runChecked(voter, input, () => voter.step(input));
  }

  deliver({ from, to, message }: SentMessage): void {
    if (this.directoryExists(to)) this.step(this.node(to.nodeId), { kind: "message", from, message });
  }

  /** Finishes the node's oldest pending disk write, if it has one. */
  sync(voter: SimulatedVoter): void {
    // Here and in `finishLoad` the input only tells the checks the kind of the step; the voter builds the real input.
    if (voter.hasPendingWrites) this.#runChecked(voter, { kind: "persisted", id: 0 }, () => voter.sync());
  }

  /** Finishes the node's oldest pending disk read, of entries that a follower needs and that are no longer in memory. */
  finishLoad(voter: SimulatedVoter): void {
    if (voter.loads.length > 0) this.#runChecked(voter, { kind: "entriesLoaded", peer: 0, entries: [] }, () => voter.answerLoad());
  }

  propose(voter: SimulatedVoter): void {
    if (voter.raft.role !== "leader" || voter.raft.transferring) return;
    const data = (): Uint8Array => new TextEncoder().encode(`p${++this.#lastProposalId}`);
    const proposals = Array.from({ length: 1 + this.random.below(3) }, () => ({ data: data(), voters: null }));
    this.step(voter, { kind: "propose", proposals });
  }

  /** Starts a linearizable read (ReadIndex) at the node. */
  startRead(voter: SimulatedVoter): void {
    const id = ++this.#lastReadId;
    this.checks.readBegins(id);
    this.step(voter, { kind: "read", id });
  }

  /**
   * Sends the node's checkpoint (its stored snapshot) to the next follower that needs one. If the checkpoint is still empty, the transfer
   * ends at once.
   */
  sendSnapshot(voter: SimulatedVoter): void {
    const to = voter.snapshotRecipients.shift();
    if (to === undefined) return;
    const snapshot = voter.disk.checkpoint;
    if (snapshot.last.index > 0) {
      this.checks.checkSnapshot(voter, snapshot);
      this.sentSnapshots.push({ from: voter.self, to, snapshot });
    } else this.step(voter, { kind: "snapshotEnded", peer: to.nodeId });
  }

  /** Delivers a snapshot. A receiver that still needs the snapshot installs it and restarts. */
  receiveSnapshot({ from, to, snapshot }: SentSnapshot): void {
    const receiver = this.node(to.nodeId);
    if (this.directoryExists(to) && receiver.raft.needsSnapshot(snapshot.last)) {
      this.counts.installs++;
      const committedBefore = this.checks.committedIndexesOnDisk(receiver);
      receiver.install(snapshot, this.random);
      this.checks.onStarted(receiver);
      this.checks.checkInstall(receiver, committedBefore);
    }
    this.snapshotEnded(from, to);
  }

  snapshotEnded(from: Voter, to: Voter): void {
    if (this.directoryExists(from)) this.step(this.node(from.nodeId), { kind: "snapshotEnded", peer: to.nodeId });
  }

  restart(voter: SimulatedVoter): void {
    this.counts.crashes++;
    voter.restart(this.random);
    this.checks.onStarted(voter);
  }

  /** Restarts a node with an empty directory. */
  wipe(voter: SimulatedVoter): void {
    voter.wipe(`d${voter.self.nodeId}.${++this.counts.wipes}`);
    this.#disks.set(voter.self.directoryId, voter.disk);
    this.checks.onStarted(voter);
  }

  /** Restarts a node with an old copy of its disk. */
  restoreDiskCopy(voter: SimulatedVoter, copy: SimulatedDisk): void {
    this.counts.oldDisks++;
    this.checks.beforeDiskRestore(voter);
    this.#restoredInTerm.set(voter.self.directoryId, voter.disk.term);
    voter.restoreDiskCopy(copy);
    this.#disks.set(voter.self.directoryId, voter.disk);
    this.checks.onStarted(voter);
  }

  /** Counts on the restored nodes again, if they have all their entries and are not suspended. */
  forgetRestores(): void {
    this.#restoredInTerm.clear();
  }

  /**
   * Whether a majority of the voters would remain without `lost`. Nodes that were restored from an old copy of their disk do not count,
   * because a leader will suspend them: tell them to stop voting, as they lack entries that they had acknowledged.
   */
  keepsMajority(voters: readonly Voter[], lost: SimulatedVoter | null): boolean {
    const left = voters.filter(
      (voter) => this.directoryExists(voter) && !this.#mayBeSuspended(this.node(voter.nodeId)) && voter.nodeId !== lost?.self.nodeId,
    );
    return left.length * 2 > voters.length;
  }

  /** Called when a set of voters is proposed. */
  noteProposedVoters(voters: Voters): void {
    this.#proposedSets = [...this.#proposedSets.slice(-3), voters];
  }

  /** The sets of voters that some node uses or may still come to use. */
  get voterSetsInUse(): readonly Voters[] {
    return [...this.#proposedSets, ...this.all.flatMap(({ raft }) => (raft.voters === null ? [] : [raft.voters.voters]))];
  }

  /** Whether the cluster can lose this node's data, because no set of voters in use would lose its majority. Always false while a node uses
   * a set that is not committed. */
  canLose(lost: SimulatedVoter): boolean {
    // The initial set of voters, at index 1, counts as committed.
    if (this.all.some(({ raft }) => (raft.voters?.index ?? 0) > Math.max(1, this.checks.committedIndex))) return false;
    return this.voterSetsInUse.every((voters) => this.keepsMajority(voters, lost));
  }

  isMember({ raft, self }: SimulatedVoter): boolean {
    return includes(raft.voters?.voters ?? [], self);
  }

  /** A late append or snapshot can replace the lost entries after the leader has noticed the loss. Its verdict holds for its term. */
  #mayBeSuspended(voter: SimulatedVoter): boolean {
    const isSameTerm = this.#restoredInTerm.get(voter.self.directoryId) === voter.disk.term;
    return voter.suspended || isSameTerm || this.checks.lacksEntriesAfterRestore(voter);
  }

  /** Runs a step of a node, checks it, and sends its messages. */
  #runChecked(voter: SimulatedVoter, input: Input, run: () => StepResult): void {
    const before = this.checks.beforeStep(voter);
    const result = run();
    this.checks.afterStep(voter, before, input, result);
    const { raft, self } = voter;
    const { effects, messages } = result;
    // Both the leader and the suspended voter report a suspension; count only the leader's report.
    if (effects.suspended !== null && effects.suspended.voter !== self) this.counts.suspensions++;
    if (raft.role === "leader" && before.role !== "leader") this.counts.elections++;
    for (const { index } of effects.reads) if (index !== null) this.counts.reads++;
    for (const { to, message } of messages) this.network.post({ from: self, to, message });
    // The factors are arbitrary, and of the strings `kind` and `role` only the length is hashed: the hash only has to tell different runs
    // apart.
    this.#trace = mixHash(this.#trace, self.nodeId * 31 + input.kind.length);
    this.#trace = mixHash(this.#trace, raft.term * 1009 + raft.commitIndex);
    this.#trace = mixHash(this.#trace, raft.lastIndex * 31 + raft.role.length + messages.length * 7);
  }
}
