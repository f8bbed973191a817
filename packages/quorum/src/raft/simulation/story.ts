import type { SimulatedDisk } from "./disk.ts";
import { ScriptedCluster, STORY_LIMITS } from "./stage.ts";
import { voterText } from "./story-text.ts";
import type { SimulatedVoter } from "./voter.ts";

/**
 * Runs a scripted Raft test from ../testdata, and writes under each block of commands, after `----`, what the nodes did. Time passes,
 * messages arrive and disks sync only by command. Random numbers are always 0: an election timeout is 100 ticks, and retries come as early
 * as possible.
 *
 * At the beginning:
 * - `voters NODE...`: nodes that know each other as voters
 * - `nodes NODE...`: nodes that do not know any voters
 * - `leader NODE of NODE...`: voters with an elected leader
 *
 * Time, disks and network:
 * - `tick NODE COUNT`: lets time pass on one node
 * - `sync NODE...`: finishes all writes of these nodes
 * - `deliver [FROM->TO]...`: delivers all messages, or those of these routes
 * - `deliver-first FROM->TO`: delivers only the oldest message of this route
 * - `drop [FROM->TO]...`: loses all messages, or those of these routes
 * - `settle [NODE...]`: delivers and syncs until nothing is left to do; messages of other nodes are lost
 * - `connectionBroken NODE PEER`: tells the node that its connection to the peer broke
 * - `peerUnreachable NODE PEER`: tells the node that the first attempt to reconnect failed too
 * - `peerConnected NODE PEER`: tells the node that the connection works
 * - `crash NODE`: restarts the node; unsynced writes are lost
 *
 * Requests to a node:
 * - `propose NODE TEXT...`: appends entries
 * - `read NODE ID`: starts a linearizable read
 * - `found NODE TEXT NODE...`: bootstraps a cluster with these voters and TEXT as its first entry
 * - `change NODE NODE...`: changes the voters to these
 * - `learners NODE NODE...`: sets the learners
 * - `transfer NODE [TO]`: hands over leadership
 *
 * Data of a node:
 * - `trim NODE`: saves a checkpoint and removes all entries but the last from the log
 * - `snapshot NODE`: sends the checkpoint to the first follower that needs it
 * - `wipe NODE`: restarts the node with an empty directory
 * - `save NODE`: copies the disk
 * - `old NODE`: restarts the node with the disk that `save` has copied
 *
 * Output:
 * - `log`: shows the log of every node
 * - `quietly COMMAND`: runs a command without output
 */
export class Story {
  /** The simulated nodes, the messages between them, and the lines of output. */
  readonly #stage = new ScriptedCluster();
  /** The disks that `save` has copied, by node id. */
  readonly #copies = new Map<number, SimulatedDisk>();

  /** @returns the script with the output of this run */
  run(script: string): string {
    const result: string[] = [];
    for (const block of script.trimEnd().split("\n\n")) {
      const [commands = ""] = block.split(/^----$/m);
      this.#stage.lines = [];
      for (const line of commands.trimEnd().split("\n")) if (!line.startsWith("#")) this.#run(line.trim());
      const hasOnlyComments = commands
        .trimEnd()
        .split("\n")
        .every((line) => line.startsWith("#"));
      result.push(
        hasOnlyComments
          ? commands.trimEnd()
          : [commands.trimEnd(), "----", ...(this.#stage.lines.length === 0 ? ["nothing"] : this.#stage.lines)].join("\n"),
      );
    }
    return `${result.join("\n\n")}\n`;
  }

  #run(line: string): void {
    const [command = "", ...words] = line.split(" ");
    const node = (): SimulatedVoter => this.#stage.voter(Number(words[0]));
    switch (command) {
      case "voters":
        return this.#addVoters(words.map(Number));
      case "leader":
        return this.#addVotersAndElect(Number(words[0]), words.slice(2).map(Number));
      case "quietly":
        return this.#stage.quietly(() => this.#run(words.join(" ")));
      case "tick":
        for (let i = 0; i < Number(words[1]); i++) this.#stage.step(node(), { kind: "tick" });
        return;
      case "sync":
        for (const word of words) this.#stage.sync(this.#stage.voter(Number(word)));
        return;
      case "deliver":
        return this.#stage.take(words).forEach((message) => this.#stage.deliver(message));
      case "deliver-first":
        return this.#stage.take(words, 1).forEach((message) => this.#stage.deliver(message));
      case "drop":
        // `take` removes the messages from the network.
        return void this.#stage.take(words);
      case "settle":
        return this.#stage.settle(words.length === 0 ? [...this.#stage.voters.keys()] : words.map(Number));
      case "propose":
        return this.#stage.step(node(), {
          kind: "propose",
          proposals: words.slice(1).map((word) => ({ data: new TextEncoder().encode(word), voters: null })),
        });
      case "nodes":
        return this.#stage.addEmptyNodes(words.map(Number), null);
      case "found": {
        const voters = words.slice(2).map((word) => this.#stage.voter(Number(word)).self);
        return this.#stage.step(node(), {
          kind: "bootstrap",
          voters,
          data: new TextEncoder().encode(words[1]),
          term: Math.max(...[...this.#stage.voters.values()].map(({ raft }) => raft.term)),
        });
      }
      case "change": {
        const voters = words.slice(1).map((word) => this.#stage.voter(Number(word)).self);
        const refusal = node().raft.voterChangeProblem(voters);
        if (refusal !== null) return this.#stage.print(`${words[0]} refuses: ${refusal}`);
        return this.#stage.step(node(), { kind: "propose", proposals: [{ data: new Uint8Array(0), voters }] });
      }
      case "learners":
        return this.#stage.step(node(), {
          kind: "setLearners",
          learners: words.slice(1).map((word) => this.#stage.voter(Number(word)).self),
        });
      case "transfer":
        return this.#stage.step(node(), { kind: "transferLeadership", to: words[1] === undefined ? null : Number(words[1]) });
      case "wipe":
        // An empty directory has a new id: d1 becomes d1'.
        node().wipe(`${node().self.directoryId}'`);
        return this.#stage.print(`${words[0]} restarts with an empty directory, as ${voterText(node().self)}`);
      case "save":
        return void this.#copies.set(Number(words[0]), node().disk.copy());
      case "old": {
        const copy = this.#copies.get(Number(words[0]));
        if (copy === undefined) throw new Error(`no copy of the disk of ${words[0]}`);
        node().restoreDiskCopy(copy);
        return this.#stage.print(`${words[0]} restarts with the old copy of its disk: ${this.#stage.summary(node())}`);
      }
      case "trim":
        node().checkpoint();
        node().trim(node().disk.checkpoint.last.index);
        return this.#stage.print(`${words[0]} has trimmed its log, which now begins at ${node().raft.firstIndex}`);
      case "snapshot":
        return this.#stage.sendSnapshot(node());
      case "read":
        return this.#stage.step(node(), { kind: "read", id: Number(words[1]) });
      case "peerUnreachable":
      case "connectionBroken":
      case "peerConnected":
        return this.#stage.step(node(), { kind: command, peer: Number(words[1]) });
      case "crash":
        // With a random source that always returns 0, the disk loses everything that was not synced.
        node().restart({ below: () => 0 });
        return this.#stage.print(`${words[0]} restarts: ${this.#stage.summary(node())}`);
      case "log":
        for (const voter of this.#stage.voters.values()) this.#stage.print(`${voter.self.nodeId}: ${this.#stage.summary(voter)}`);
        return;
      default:
        throw new Error(`There is no command "${line}"`);
    }
  }

  #addVoters(ids: readonly number[]): void {
    this.#stage.addEmptyNodes(
      ids,
      ids.map((nodeId) => ({ nodeId, directoryId: `d${nodeId}` })),
    );
  }

  #addVotersAndElect(leader: number, ids: readonly number[]): void {
    this.#stage.quietly(() => {
      this.#addVoters(ids);
      this.#run(`tick ${leader} ${STORY_LIMITS.electionTicks}`);
      this.#run("settle");
    });
    this.#run("log");
  }
}
