import type { Randomness } from "../core.ts";
import { Raft } from "../raft.ts";
import type { AppendWindow, Effects, Entry, Envelope, Input, Limits, LoadRequest, Voter } from "../types.ts";
import { SimulatedDisk, type Checkpoint } from "./disk.ts";
import { chainHash } from "./hash.ts";
import type { Sabotage } from "./sabotage.ts";

/** How many entries one read of the log returns. */
const LOADED_ENTRIES = 4;

export interface SimulatedLimits extends Limits {
  /** The fixed size of each follower's window. */
  readonly windowBytes: number;
}

/** The result of an input. */
export interface StepResult {
  readonly effects: Effects;
  /** Messages that may be sent now, including those that were waiting for the disk. */
  readonly messages: readonly Envelope[];
}

/** One Raft node with its simulated disk. Each call returns the resulting effects and messages. */
export class SimulatedVoter {
  self: Voter;
  disk: SimulatedDisk;
  raft: Raft;
  /** Ticks since the last start. */
  ticks = 0;
  /** The last entry that the node has applied, and the hash of the log up to it. */
  applied: { readonly index: number; readonly hash: number };
  /** The nodes that need a snapshot from this one, in the order of the requests. */
  snapshotRecipients: Voter[] = [];
  /**
   * Whether this node has lost entries that it had acknowledged, and the leader has told it so. It then ignores all messages, and must be
   * wiped.
   */
  suspended = false;
  readonly #limits: SimulatedLimits;
  readonly #random: Randomness;
  /** A deliberate bug in how this node carries out the effects, which the checks must notice; null for none. */
  readonly #sabotage: Sabotage | null;
  /** Messages that may be sent only once the disk write with the id `after` is synced. */
  #heldMessages: { readonly after: number; readonly envelopes: readonly Envelope[] }[] = [];
  /** Raft's pending requests to read entries from disk, for followers that need entries which are no longer in memory. */
  #loads: LoadRequest[] = [];
  /** The id of the last disk write that Raft asked for. */
  #lastPersist = 0;
  /**
   * Only for the sabotage `persisted-before-synced`, which tells Raft that writes are synced without syncing them: the id of the last such
   * write.
   */
  #reportedWrites = 0;

  constructor(self: Voter, disk: SimulatedDisk, limits: SimulatedLimits, random: Randomness, sabotage: Sabotage | null) {
    this.self = self;
    this.disk = disk;
    this.#limits = limits;
    this.#random = random;
    this.#sabotage = sabotage;
    this.raft = this.#createRaft();
    this.applied = { index: disk.checkpoint.last.index, hash: disk.checkpoint.hash };
  }

  get loads(): readonly LoadRequest[] {
    return this.#loads;
  }

  step(input: Input): StepResult {
    if (input.kind === "tick") this.ticks++;
    return this.#carryOut(this.raft.step(input));
  }

  /**
   * Installs a complete snapshot and restarts the node from it. As in a crash, `random` decides which unsynced writes survive the restart.
   */
  install(snapshot: Checkpoint, random: Randomness): void {
    this.disk.crash(random, snapshot);
    this.#restartFromDisk();
  }

  /** Whether there are writes that {@link sync} can finish. */
  get hasPendingWrites(): boolean {
    return this.#sabotage === "persisted-before-synced" ? this.#reportedWrites < this.#lastPersist : this.disk.writing;
  }

  /** Finishes the oldest write and reports that to Raft. */
  sync(): StepResult {
    return this.#persisted(this.#sabotage === "persisted-before-synced" ? ++this.#reportedWrites : this.disk.sync());
  }

  /** Reads the entries of the oldest pending {@link LoadRequest} from disk and passes them to Raft. */
  answerLoad(): StepResult {
    const load = this.#loads.shift();
    if (load === undefined) throw new Error("nothing is being loaded");
    const entries: readonly Entry[] = this.disk.read(load.from, load.until, LOADED_ENTRIES);
    return this.step({ kind: "entriesLoaded", peer: load.peer, entries });
  }

  /** Saves a checkpoint of the applied state, if the log up to there is on disk. */
  checkpoint(): void {
    const term = this.raft.termAt(this.applied.index);
    if (this.applied.index === 0 || term === null || this.applied.index > this.disk.lastIndex) return;
    const { index, hash } = this.applied;
    this.disk.checkpoint = { last: { index, term }, voters: this.raft.votersAt(index), hash };
  }

  /** Removes the entries before `index` from the log. */
  trim(index: number): void {
    this.raft.onTrimmed(index);
    this.disk.trim(index);
  }

  /** Crashes and restarts the node. Data that was not synced is lost at random; all of it if `random` always returns 0. */
  restart(random: Randomness): void {
    this.disk.crash(random);
    if (this.#sabotage === "forget-vote-on-restart") this.disk.votedFor = null;
    if (this.#sabotage === "forget-term-on-restart") {
      this.disk.term = 0;
      this.disk.votedFor = null;
    }
    if (this.#sabotage === "lose-synced-tail-on-restart" && this.disk.lastIndex > this.disk.checkpoint.last.index)
      this.disk.loseLastEntry();
    this.#restartFromDisk();
  }

  /**
   * Restarts the node with an old copy of its disk. The current term and vote are kept, because Raft cannot be safe if a node forgets its
   * vote.
   */
  restoreDiskCopy(copy: SimulatedDisk): void {
    copy.term = this.disk.term;
    copy.votedFor = this.disk.votedFor;
    this.disk = copy;
    this.#restartFromDisk();
  }

  /** Restarts the node with an empty disk. The new `directoryId` makes it a different voter with the same node id (KIP-853). */
  wipe(directoryId: string): void {
    this.self = { nodeId: this.self.nodeId, directoryId };
    this.disk = new SimulatedDisk();
    this.#restartFromDisk();
  }

  #restartFromDisk(): void {
    this.#heldMessages = [];
    this.#loads = [];
    this.snapshotRecipients = [];
    this.suspended = false;
    this.#lastPersist = 0;
    this.#reportedWrites = 0;
    this.ticks = 0;
    this.raft = this.#createRaft();
    this.applied = { index: this.disk.checkpoint.last.index, hash: this.disk.checkpoint.hash };
  }

  #carryOut(effects: Effects): StepResult {
    const { persist, messagesAfterPersist, messages, committed } = effects;
    for (const load of effects.loads) this.#loads.push(load);
    for (const peer of effects.snapshots) this.snapshotRecipients.push(peer);
    // A leader gets the effect `suspended` too, but there it names a follower.
    if (effects.suspended?.voter === this.self) this.suspended = true;
    if (persist !== null) {
      this.#lastPersist = persist.id;
      this.disk.write(persist);
    }
    if (committed !== null) this.#apply(committed.to);
    if (messagesAfterPersist.length === 0) return { effects, messages };
    if (this.#sabotage === "send-before-persist") return { effects, messages: [...messages, ...messagesAfterPersist] };
    this.#heldMessages.push({ after: this.#lastPersist, envelopes: messagesAfterPersist });
    return { effects, messages };
  }

  #apply(to: number): void {
    let { index, hash } = this.applied;
    while (index < to) {
      const entry = this.disk.entryAt(++index);
      if (entry === undefined) throw new Error(`ApplyOrder: node ${this.self.nodeId} must apply entry ${index}, which it does not have`);
      hash = chainHash(hash, entry);
    }
    this.applied = { index, hash };
  }

  #persisted(id: number): StepResult {
    const released: Envelope[] = [];
    for (let head = this.#heldMessages[0]; head !== undefined && head.after <= id; head = this.#heldMessages[0]) {
      released.push(...head.envelopes);
      this.#heldMessages.shift();
    }
    const { effects, messages } = this.step({ kind: "persisted", id });
    return { effects, messages: [...released, ...messages] };
  }

  #createRaft(): Raft {
    const append = { onAcknowledged: () => {}, onLost: () => {} };
    const newWindow = (): AppendWindow => ({ limitBytes: this.#limits.windowBytes, begin: () => append });
    return new Raft({ self: this.self, limits: this.#limits, random: this.#random, newWindow, restored: this.disk.restoredState() });
  }
}
