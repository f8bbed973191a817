import type { Clock, Logger } from "@ottla/host";
import {
  assert,
  type Effects,
  type Entry,
  type Envelope,
  type Input,
  type LinkState,
  type LoadRequest,
  type Proposal,
  type Raft,
  type Voter,
  type Voters,
} from "./raft/index.ts";
import { Delivery } from "./delivery.ts";
import type { EntryLog } from "./entry-log.ts";
import { NotLeaderError, VoterChangeError } from "./errors.ts";
import { type QuorumListener } from "./listener.ts";
import { encodeMessage } from "./messages.ts";
import { HeldMessages } from "./held-messages.ts";
import { Proposals } from "./proposals.ts";
import { PendingReads } from "./reads.ts";
import { Ticker } from "./ticker.ts";
import type { VoteFile } from "./vote-file.ts";
import { Writer } from "./writer.ts";

export interface EngineOptions {
  readonly clock: Clock;
  readonly nodeId: number;
  readonly logger: Logger;
  readonly listener: QuorumListener;
  readonly log: EntryLog;
  /** Stores this node's term and vote. */
  readonly votes: VoteFile;
  readonly raft: Raft;
  send(to: Voter, bytes: Uint8Array): void;
  links(): readonly LinkState[];
  /**
   * Called after each step of Raft, for the effects that the engine leaves to its caller: sending snapshots, following a leadership
   * transfer, and suspending a voter that has lost acknowledged entries.
   */
  afterStep(input: Input, effects: Effects): void;
  /** Called once, when an error has stopped the engine. */
  onFailed(error: Error): void;
}

/**
 * Carries out the effects of Raft and reports their results as further inputs. It never waits for the disk: the end of a write is an input
 * like any other.
 */
export class Engine {
  readonly raft: Raft;
  readonly log: EntryLog;
  readonly proposals: Proposals;
  readonly writer: Writer;
  readonly #options: EngineOptions;
  readonly #delivery: Delivery;
  readonly #ticker: Ticker;
  readonly #reads: PendingReads;
  readonly #heldMessages: HeldMessages;
  /** The id of the last write that was started. */
  #lastPersistId = 0;
  #ended = false;
  #stepping = false;

  constructor(options: EngineOptions) {
    const { clock, logger, listener, log, votes, raft } = options;
    this.#options = options;
    this.raft = raft;
    this.log = log;
    const onFatal = (error: Error): void => this.fail(error);
    this.writer = new Writer({ votes, log, clock, logger, onPersisted: (id) => this.#persisted(id), onFatal });
    this.#delivery = new Delivery(raft, log, listener, onFatal);
    this.#reads = new PendingReads(
      (id) => this.step({ kind: "read", id }),
      () => this.notLeader("read"),
    );
    this.proposals = new Proposals((proposals, term) => this.#append(proposals, term));
    this.#heldMessages = new HeldMessages((envelopes) => this.#send(envelopes));
    this.#ticker = new Ticker(
      clock,
      () => raft.quietTicks,
      () => this.step({ kind: "tick", links: options.links() }),
    );
  }

  /** The index of the last committed entry that was passed to the listener. */
  get deliveredIndex(): number {
    return this.#delivery.deliveredIndex;
  }

  /** Whether the engine is closed or has failed. It then sends, answers and delivers nothing. */
  get ended(): boolean {
    return this.#ended;
  }

  start(): void {
    this.#ticker.start();
  }

  /** Called when more of the log is on disk, or when the log has failed. */
  onLogProgress(): void {
    if (!this.#ended) this.writer.checkProgress();
  }

  /** Proposes an entry for the log.
   * @param voters the voters from this entry on; null if the entry does not change them
   * @returns the index that the entry has if it is committed
   * @throws NotLeaderError if this node does not lead, has not yet told the listener that it leads, or is transferring its leadership
   * @throws VoterChangeError
   * @throws LogFailedError while the log refuses appends, such as on a full disk */
  propose(data: Uint8Array, voters: Voters | null): number {
    assert(data.length > 0, () => "an empty entry was proposed, but empty entries are reserved to mark the beginning of a term");
    const { raft } = this;
    if (this.#ended || raft.role !== "leader" || this.#delivery.leadingTerm !== raft.term || raft.transferring)
      throw this.notLeader("append an entry");
    if (this.log.failure !== null) throw this.log.failure;
    // Proposals are normally gathered and passed to Raft together. But Raft checks a change of the voters against its log, so that log must
    // be up to date: flush the earlier proposals before the check, and the change itself right after it.
    if (voters !== null) {
      // A majority of the new voters may already have earlier entries, which commits them at once. The caller must first note its own entry
      // as uncommitted, or a checkpoint of those entries would include it.
      this.#delivery.postpone();
      this.proposals.flush();
      const why = raft.voterChangeProblem(voters);
      if (why !== null) throw new VoterChangeError(why);
    }
    const index = this.proposals.add({ data, voters }, raft.term, raft.lastIndex);
    if (voters !== null) this.proposals.flush();
    return index;
  }

  /** @throws NotLeaderError */
  readIndex(signal: AbortSignal): Promise<number> {
    if (this.#ended || this.raft.role !== "leader") return Promise.reject(this.notLeader("read"));
    return this.#reads.wait(signal);
  }

  step(input: Input): void {
    if (this.#ended) return;
    assert(!this.#stepping, () => `input ${input.kind} arrived while another step was running`);
    this.#stepping = true;
    let effects: Effects;
    try {
      effects = this.raft.step(input);
      this.#carryOut(effects);
    } catch (error) {
      return this.fail(error instanceof Error ? error : new Error(String(error)));
    } finally {
      this.#stepping = false;
    }
    this.#deliver(effects);
    this.#options.afterStep(input, effects);
    // The ticker sleeps until Raft's next deadline (`quietTicks`), which this input may have moved.
    if (input.kind !== "tick") this.#ticker.reschedule();
  }

  notLeader(action: string): NotLeaderError {
    const { role, leader } = this.raft;
    const { nodeId } = this.#options;
    return new NotLeaderError(action, nodeId, role === "leader" ? nodeId : (leader ?? -1));
  }

  /** Stops everything after an error, because Raft's state and the disk may no longer agree. */
  fail(error: Error): void {
    if (this.#ended) return;
    this.#end();
    this.#heldMessages.clear();
    void this.#delivery.stop();
    this.#options.onFailed(error);
  }

  async close(): Promise<void> {
    this.#end();
    await this.#delivery.stop();
    await this.writer.close();
  }

  #end(): void {
    this.#ended = true;
    this.#ticker.stop();
    this.#reads.close();
  }

  #carryOut(effects: Effects): void {
    this.#send(effects.messages);
    const { persist } = effects;
    if (persist !== null) {
      this.#lastPersistId = persist.id;
      this.writer.save(persist);
    }
    this.#heldMessages.hold(this.#lastPersistId, effects.messagesAfterPersist);
    for (const load of effects.loads) void this.#load(load);
    for (const read of effects.reads) this.#reads.answer(read.id, read.index);
  }

  /** Passes changes of the leadership and newly committed entries on to the listener. */
  #deliver({ lostTerm, committed, leadingTerm, transferFailed }: Effects): void {
    if (lostTerm !== null) {
      this.proposals.onLeadershipLost();
      this.#delivery.push({ kind: "lost", term: lostTerm });
    }
    if (committed !== null) {
      this.proposals.onCommitted(committed.to);
      this.#delivery.push({ kind: "committed", ...committed });
    }
    if (leadingTerm !== null) this.#delivery.push({ kind: "leading", term: leadingTerm });
    // A leadership transfer has failed and this node still leads, so the listener may propose again.
    if (transferFailed && this.#delivery.leadingTerm === this.raft.term) this.#options.listener.onTransferFailed();
  }

  #send(envelopes: readonly Envelope[]): void {
    for (const { to, message } of envelopes) this.#options.send(to, encodeMessage(message));
  }

  /** Passes gathered proposals to Raft. If this node no longer leads in `term`, they are dropped, as any uncommitted entry may be. */
  #append(proposals: readonly Proposal[], term: number): void {
    if (this.raft.role === "leader" && this.raft.term === term) this.step({ kind: "propose", proposals });
  }

  #persisted(id: number): void {
    if (this.#ended) return;
    this.#heldMessages.onPersisted(id);
    this.step({ kind: "persisted", id });
  }

  /** Reads entries that a follower needs and that are no longer in memory, and passes them to Raft. */
  async #load(load: LoadRequest): Promise<void> {
    let entries: readonly Entry[] = [];
    try {
      entries = await this.log.read(load.from, load.until, load.maxBytes);
    } catch (error) {
      if (this.#ended) return;
      const { from, until, peer } = load;
      this.#options.logger.error({ error, from, until, peer }, "Cannot read log entries for another controller");
    }
    this.step({ kind: "entriesLoaded", peer: load.peer, entries });
  }
}
