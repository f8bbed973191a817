import type { Input, Voters } from "../types.ts";
import { SimulatedDisk } from "./disk.ts";
import type { SentMessage } from "./network.ts";
import { entryText, messageText, persistText } from "./story-text.ts";
import { SimulatedVoter, type StepResult } from "./voter.ts";

export const STORY_LIMITS = { heartbeatTicks: 10, electionTicks: 100, maxMessageBytes: 100, windowBytes: 1000, tailBytes: 10_000 };

/** A source of random numbers that always returns 0, so that election timeouts do not vary. */
const NO_RANDOMNESS = { below: () => 0 };
const NO_SABOTAGE = null;

/**
 * The nodes of a scripted Raft test (a `Story`) and the messages between them. Adds a line to the output for everything that the nodes do.
 */
export class ScriptedCluster {
  /** All nodes by node id, including those that are not in the set of voters. */
  readonly voters = new Map<number, SimulatedVoter>();
  /** The output so far. */
  lines: string[] = [];
  /** The messages that were sent and are not yet delivered. */
  #messages: SentMessage[] = [];

  /** Adds nodes with empty disks.
   * @param voters null if the nodes do not know any voters yet */
  addEmptyNodes(ids: readonly number[], voters: Voters | null): void {
    for (const nodeId of ids) {
      const disk = new SimulatedDisk();
      if (voters !== null) disk.checkpoint = { ...disk.checkpoint, voters: { index: 0, voters } };
      this.voters.set(nodeId, new SimulatedVoter({ nodeId, directoryId: `d${nodeId}` }, disk, STORY_LIMITS, NO_RANDOMNESS, NO_SABOTAGE));
    }
    this.print(`${ids.length} empty ${voters === null ? "node" : "voter"}${ids.length === 1 ? "" : "s"}`);
  }

  /** Sends a leader's snapshot (the checkpoint on its disk) to the next follower that needs one. */
  sendSnapshot(from: SimulatedVoter): void {
    const to = from.snapshotRecipients.shift();
    if (to === undefined) throw new Error(`no follower of node ${from.self.nodeId} needs a snapshot`);
    const { last } = from.disk.checkpoint;
    this.print(`${from.self.nodeId} -> ${to.nodeId} snapshot up to ${last.index}/${last.term}`);
    const receiver = this.voter(to.nodeId);
    if (receiver.raft.needsSnapshot(last)) {
      receiver.install(from.disk.checkpoint, NO_RANDOMNESS);
      this.print(`${to.nodeId} restarts from the snapshot: ${this.summary(receiver)}`);
    }
    this.step(from, { kind: "snapshotEnded", peer: to.nodeId });
  }

  /** Runs something without output. */
  quietly(run: () => void): void {
    const lines = this.lines;
    this.lines = [];
    run();
    this.lines = lines;
  }

  step(voter: SimulatedVoter, input: Input): void {
    this.runAndPrint(voter, () => voter.step(input));
  }

  sync(voter: SimulatedVoter): void {
    while (voter.hasPendingWrites) {
      this.print(`${voter.self.nodeId} has synced its writes`);
      this.runAndPrint(voter, () => voter.sync());
    }
  }

  /** Delivers a message, unless it is addressed to a directory that the node no longer has. */
  deliver({ from, to, message }: SentMessage): void {
    if (this.voter(to.nodeId).self.directoryId !== to.directoryId) return;
    this.step(this.voter(to.nodeId), { kind: "message", from, message });
  }

  /** Takes messages out of the network: all, or only those of the given routes, such as `1->2`; the oldest `count` of them. */
  take(routes: readonly string[], count = Infinity): SentMessage[] {
    const wanted = ({ from, to }: SentMessage): boolean => routes.length === 0 || routes.includes(`${from.nodeId}->${to.nodeId}`);
    const taken = this.#messages.filter(wanted).slice(0, count);
    this.#messages = this.#messages.filter((message) => !taken.includes(message));
    return taken;
  }

  /** Delivers messages between these nodes and syncs their disks until nothing is left to do. Other messages are lost. */
  settle(ids: readonly number[]): void {
    const among = ({ from, to }: SentMessage): boolean => ids.includes(from.nodeId) && ids.includes(to.nodeId);
    for (let rounds = 0; rounds < 100; rounds++) {
      const messages = this.#messages.filter(among);
      this.#messages = [];
      messages.forEach((message) => this.deliver(message));
      const writing = ids.map((id) => this.voter(id)).filter((voter) => voter.hasPendingWrites);
      writing.forEach((voter) => this.sync(voter));
      if (messages.length === 0 && writing.length === 0) return;
    }
    throw new Error("The nodes of this script send messages without end");
  }

  /**
   * Runs a step of a node and prints its effects. Also puts its messages into the network, and answers its requests to read entries from
   * disk.
   */
  runAndPrint(voter: SimulatedVoter, run: () => StepResult): void {
    const node = voter.self.nodeId;
    const role = voter.raft.role;
    // `messagesAfterPersist` are only printed here: they return in the `messages` of the step that syncs the disk.
    const { effects, messages } = run();
    if (voter.raft.role !== role) this.print(`${node} is now ${voter.raft.role} in term ${voter.raft.term}`);
    const { persist, lostTerm, committed, leadingTerm, reads, messagesAfterPersist } = effects;
    if (persist !== null) {
      this.print(`${node} writes ${persistText(persist)}`);
    }
    for (const { to, message } of messagesAfterPersist) this.print(`${node} -> ${to.nodeId} after its sync: ${messageText(message)}`);
    for (const { to, message } of messages) this.print(`${node} -> ${to.nodeId} ${messageText(message)}`);
    if (lostTerm !== null) this.print(`${node} reports that it no longer leads term ${lostTerm}`);
    if (committed !== null) this.print(`${node} delivers entries ${committed.from}..${committed.to}`);
    if (leadingTerm !== null) this.print(`${node} reports that it leads term ${leadingTerm}`);
    for (const { nodeId } of effects.snapshots) this.print(`${node} has to send ${nodeId} a snapshot`);
    // A voter is suspended, and no longer counts, when it lacks entries that it had acknowledged.
    if (effects.suspended !== null) {
      const { voter: who, acknowledgedIndex, heldIndex } = effects.suspended;
      this.print(
        `${node} reports that ${who.nodeId} is suspended: it had acknowledged entry ${acknowledgedIndex}, and its log ends at ${heldIndex}`,
      );
    }
    if (effects.transferFailed) this.print(`${node} reports that the transfer has failed`);
    for (const { id, index } of reads)
      this.print(index === null ? `${node} cannot answer read ${id}` : `${node} answers read ${id} with index ${index}`);
    for (const { to, message } of messages) this.#messages.push({ from: voter.self, to, message });
    for (const { from, peer } of effects.loads) {
      this.print(`${node} reads entries from ${from} on from its disk, for ${peer}`);
      this.runAndPrint(voter, () => voter.answerLoad());
    }
  }

  summary({ raft, disk }: SimulatedVoter): string {
    const entries = disk.read(raft.firstIndex, raft.lastIndex + 1, raft.lastIndex).map(entryText);
    if (raft.firstIndex > 1) entries.unshift(`(${raft.firstIndex - 1} trimmed)`);
    return `${raft.role} in term ${raft.term}, committed ${raft.commitIndex} of ${entries.join(" ") || "nothing"}`;
  }

  voter(nodeId: number): SimulatedVoter {
    const voter = this.voters.get(nodeId);
    if (voter === undefined) throw new Error(`no voter ${nodeId} in this story`);
    return voter;
  }

  print(line: string): void {
    this.lines.push(line);
  }
}
