import type { Clock, Random, Timer } from "@ottla/host";
import { assert, ProtocolError, type pb } from "@ottla/protocol";
import { NotLeaderError, type Quorum, VoterChangeError, type Voters, votersIn } from "@ottla/quorum";
import { HeldAnswers } from "./answers.ts";
import { LeadershipConfirmer } from "./confirmations.ts";
import { PendingEntry } from "../state/pending-entry.ts";
import type { UncommittedEntries } from "../state/in-flight.ts";
import type { State } from "../state/state.ts";
import { internalTask, TaskQueue, type Task } from "./task.ts";

type ProposerQuorum = Pick<Quorum, "propose" | "transferring" | "readIndex">;

/** No further task is added to an entry once it has this size. A single task may exceed it. */
const ENTRY_BYTES = 512 * 1024;
const MAX_IN_FLIGHT_BYTES = 16 * 1024 * 1024;
const MAX_IN_FLIGHT_ENTRIES = 1024;
/**
 * Commands wait for the entries in flight to be committed, so that they share the next entry with its messages and syncs. They wait at most
 * this long, because a commit may need a later entry, such as one that removes a voter that is down.
 */
const GATHER_MS = 20;

interface DecidedTask {
  readonly task: Task;
  /** Sends the task's answer. */
  readonly deliver: () => void;
}

/**
 * Decides queued tasks in order on the leading controller, and proposes the resulting records to Raft. To decide is to read the state and
 * write records to a pending entry. Tasks that wait at the same time share an entry. Each decision sees the uncommitted entries before it,
 * and is answered only when these and its own are committed.
 */
export class Proposer {
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #state: State;
  /** The entries that are appended and already applied to the state, but not yet committed. */
  readonly #inFlight: UncommittedEntries;
  readonly #quorum: ProposerQuorum;
  /** Reports an unexpected error, from which the controller cannot recover. */
  readonly #fail: (error: Error) => void;
  readonly #queue = new TaskQueue();
  /** Holds back the answers of decided tasks until their entries are committed. */
  readonly #answers = new HeldAnswers();
  /** Confirms with a majority that this node still leads (Raft's ReadIndex), before tasks that only read are answered. */
  readonly #confirmations: LeadershipConfirmer;
  #scheduled: Timer | null = null;
  /** Runs while tasks wait for the entries in flight. */
  #gathering: Timer | null = null;
  #leadership: AbortController | null = null;
  #committedIndex = 0;
  /** The last entry that was committed or appended. */
  #lastIndex = 0;
  /**
   * The index of the last entry that has records for brokers; other entries concern only the controllers. A new leader does not know this
   * index, and starts with the last committed index as an upper bound.
   */
  #lastClusterIndex = 0;

  constructor(
    clock: Clock,
    random: Random,
    state: State,
    inFlight: UncommittedEntries,
    quorum: ProposerQuorum,
    fail: (error: Error) => void,
  ) {
    this.#clock = clock;
    this.#random = random;
    this.#state = state;
    this.#inFlight = inFlight;
    this.#quorum = quorum;
    this.#fail = fail;
    this.#confirmations = new LeadershipConfirmer(quorum, fail);
  }

  get queued(): number {
    return this.#queue.length;
  }

  get leading(): boolean {
    return this.#leadership !== null;
  }

  /** Queues a task.
   * @returns false when the queue is full */
  submit(task: Task): boolean {
    const accepted = this.#queue.offer(task);
    if (accepted) this.#schedule();
    return accepted;
  }

  /** Queues a decision that the controller makes by itself. The queue always has room for it.
   * @param o.refused called when the records could not be appended */
  decide(run: (entry: PendingEntry) => void, o: { place?: "first"; refused?: (error: ProtocolError) => void } = {}): void {
    this.#queue.add(internalTask(run, o.refused), o.place ?? "last");
    // These do not wait for the entries in flight: some are urgent, and large ones are spread over several turns on purpose.
    if (this.#maySchedule()) this.#runSoon();
  }

  /** Begins to decide tasks. Everything in the log must be committed and replayed. */
  startLeading(): void {
    this.#leadership = new AbortController();
    this.#lastIndex = this.#committedIndex;
    this.#lastClusterIndex = this.#committedIndex;
    this.#schedule();
  }

  /**
   * Stops deciding and undoes uncommitted entries, after leadership is lost. Waiting commands get no answer, because the next leader may
   * still commit them.
   */
  stop(): void {
    this.#leadership?.abort(new DOMException("Leadership of the controllers was lost", "AbortError"));
    this.#leadership = null;
    this.#scheduled?.cancel();
    this.#scheduled = null;
    this.#gathering?.cancel();
    this.#gathering = null;
    this.#inFlight.undo();
    this.#queue.clear();
    this.#confirmations.discardRetries();
    this.#answers.discardAll();
  }

  /** Called when everything up to `index` is committed and replayed. */
  onCommitted(index: number): void {
    this.#committedIndex = index;
    this.#answers.deliver(index);
    this.#schedule();
  }

  /** Resumes after a leadership transfer has failed. */
  resume(): void {
    this.#confirmations.retryFailed();
    this.#schedule();
  }

  /** Expires queued tasks whose deadline has passed. */
  expire(nowMs: number): void {
    this.#queue.expire(nowMs);
  }

  #schedule(): void {
    if (!this.#maySchedule()) return;
    if (this.#inFlight.count === 0) this.#runSoon();
    else this.#gathering ??= this.#clock.after(GATHER_MS, () => this.#runSoon());
  }

  #maySchedule(): boolean {
    return this.#scheduled === null && this.#leadership !== null && this.#queue.length > 0 && !this.#isBlocked();
  }

  #runSoon(): void {
    this.#gathering?.cancel();
    this.#gathering = null;
    this.#scheduled = this.#clock.soon(() => {
      this.#scheduled = null;
      try {
        this.#run();
      } catch (error) {
        this.#fail(error instanceof Error ? error : new Error(String(error)));
      }
    });
  }

  /** Whether decisions must pause. The event that ends the pause also calls `#schedule`. */
  #isBlocked(): boolean {
    return this.#quorum.transferring || this.#inFlight.bytes >= MAX_IN_FLIGHT_BYTES || this.#inFlight.count >= MAX_IN_FLIGHT_ENTRIES;
  }

  #run(): void {
    const leadership = this.#leadership;
    const reads: (() => void)[] = [];
    const indexBefore = this.#lastIndex;
    while (this.#queue.length > 0 && !this.#isBlocked() && this.#leadership) this.#decideEntry(reads);
    if (reads.length > 0 && leadership) {
      // Reads are answered once every entry that they may have seen is committed, and a majority has confirmed that this node still leads.
      const waiting = this.#answers.holdReads(this.#lastIndex, reads);
      // The commit of an entry that was proposed after the reads arrived is such a confirmation.
      if (this.#lastIndex > indexBefore) waiting.confirmed = true;
      else
        this.#confirmations.confirm(leadership.signal, () => {
          waiting.confirmed = true;
          this.#answers.deliver(this.#committedIndex);
        });
    }
    this.#schedule();
  }

  /** Decides the tasks at the front of the queue that fit one log entry, and proposes that entry.
   * @param reads collects the answers of the tasks that wrote no records; the caller confirms the leadership before they are sent */
  #decideEntry(reads: (() => void)[]): void {
    const entry = new PendingEntry(this.#state, this.#random, this.#lastIndex + 1, this.#clock.wallMs(), this.#lastClusterIndex);
    const nowMs = this.#clock.monotonicMs();
    const writers: DecidedTask[] = [];
    const readers: DecidedTask[] = [];
    let count = 0;
    let voters: Voters | null = null;
    // A task that changes the voters ends the entry, which is then proposed together with the new `voters`.
    for (; entry.bytes < ENTRY_BYTES && voters === null; count++) {
      const task = this.#queue.peek(count);
      // The records of a task with `startsEntry` must be the first in their entry, so that task may have to wait for the next entry.
      if (!task || (task.startsEntry && entry.records.length > 0)) break;
      if (task.deadlineMs < nowMs) {
        task.expire();
        continue;
      }
      const before = entry.records.length;
      const deliver = task.decide(entry);
      (entry.records.length > before ? writers : readers).push({ task, deliver });
      voters = votersSetBy(entry.records.slice(before));
    }
    this.#queue.removeFirst(count);
    const refused = entry.records.length > 0 ? this.#append(entry, voters) : null;
    if (refused) {
      for (const { task } of writers) task.refuse(refused);
      // The reads may have seen records that are undone now, so they are decided again.
      return this.#queue.putBack(readers.map(({ task }) => task));
    }
    for (const { deliver } of writers) this.#answers.holdWrite(entry.index, deliver);
    for (const { deliver } of readers) reads.push(deliver);
  }

  /** Proposes the entry to Raft.
   * @returns why it was refused; the state is then as before the entry */
  #append(entry: PendingEntry, voters: Voters | null): ProtocolError | null {
    const data = entry.encode();
    const { digestBefore, records, changes } = entry;
    try {
      const index = this.#quorum.propose(data, voters);
      assert(index === entry.index, `an entry decided for index ${entry.index} was appended at ${index}`);
    } catch (error) {
      // The disk is full, or the voters cannot be changed now.
      const refused =
        error instanceof VoterChangeError ? new ProtocolError("VOTER_CHANGE_PENDING", `${error.message}; try again in a moment`) : error;
      if (refused instanceof ProtocolError) {
        this.#state.undo(changes);
        return refused;
      }
      if (!(error instanceof NotLeaderError)) throw error;
      // Leadership is lost, so `stop` will be called. The entry is still added to `#inFlight` below, so that `stop` undoes its changes to
      // the state.
      this.#leadership = null;
    }
    this.#lastIndex = entry.index;
    this.#lastClusterIndex = entry.clusterIndex;
    this.#inFlight.append({ index: entry.index, bytes: data.length, digestBefore, records, changes });
    return null;
  }
}

function votersSetBy(records: readonly pb.MetadataRecord[]): Voters | null {
  for (const { record } of records) if (record.case === "voters") return votersIn(record.value);
  return null;
}
