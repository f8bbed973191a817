import { type Job, type JobEvent, type JobState, type Lock, transition } from "./job.ts";
import { KeyOrder } from "./key-order.ts";
import { Schedule } from "./schedule.ts";

/** The part of an index of jobs that other classes may use. */
type Listed = Pick<ReadonlySet<Job>, "size" | typeof Symbol.iterator>;

/** The unfinished jobs of a share group in one partition, with the indexes that find them by state. Every change goes through {@link apply}. */
export class Jobs {
  readonly #byOffset = new Map<number, Job>();
  readonly #available = new Set<Job>();
  readonly #locked = new Set<Job>();
  readonly #dead = new Set<Job>();
  readonly #setAside = new Set<Job>();
  readonly #scheduled = new Schedule<Job>();
  readonly #paused = new Schedule<Job>();
  readonly #order = new KeyOrder<Job>();
  readonly #onChanged: (job: Job, before: JobState) => void;
  #failingCount = 0;

  readonly byOffset: ReadonlyMap<number, Job> = this.#byOffset;
  /** In the order in which they became available. */
  readonly available: Listed = this.#available;
  readonly locked: Listed = this.#locked;
  readonly dead: Listed = this.#dead;
  readonly setAside: Listed = this.#setAside;

  constructor(onChanged: (job: Job, before: JobState) => void) {
    this.#onChanged = onChanged;
  }

  get size(): number {
    return this.#byOffset.size;
  }

  /** How many jobs wait for anything, including their dead letter. */
  get waitingCount(): number {
    return this.size - this.#available.size - this.#locked.size;
  }

  /** How many jobs wait for their delivery time or for a retry. */
  get delayedCount(): number {
    return this.#scheduled.size + this.#paused.size;
  }

  /** How many jobs wait for a retry. */
  get pausedCount(): number {
    return this.#paused.size;
  }

  /** How many jobs have had a failed attempt, and are neither done nor dead. */
  get failingCount(): number {
    return this.#failingCount;
  }

  add(job: Job): void {
    this.#byOffset.set(job.offset, job);
    this.#enter(job, job.state);
  }

  /** @returns whether the event applied to the job */
  apply(job: Job, event: JobEvent): boolean {
    const before = job.state;
    const after = transition(before, event);
    if (after === null || (event.kind === "reclaimed" && !this.#takeTurnOfKey(job))) return false;
    // A schedule has already removed the jobs that it reports as due.
    if (event.kind !== "due") this.#indexOf(before)?.delete(job);
    if (isFailing(before)) this.#failingCount--;
    this.#enter(job, after);
    this.#onChanged(job, before);
    return true;
  }

  /** Applies an event to the jobs from offset `first` to `last`, inclusive. */
  applyAt(first: number, last: number, event: JobEvent): void {
    for (let offset = first; offset <= last; offset++) {
      const job = this.#byOffset.get(offset);
      if (job !== undefined) this.apply(job, event);
    }
  }

  /** Applies an event to the locked jobs that `selects` picks.
   * @returns whether there were any */
  applyToLocked(selects: (lock: Lock, offset: number) => boolean, event: JobEvent): boolean {
    const selected = [...this.#locked].filter(({ state, offset }) => state.kind === "locked" && selects(state.lock, offset));
    for (const job of selected) this.apply(job, event);
    return selected.length > 0;
  }

  /** @returns whether the delivery time of any job has come, or its pause before a retry is over */
  endDueWaits(wallMs: number, monotonicMs: number): boolean {
    const due = [...this.#scheduled.takeDue(wallMs), ...this.#paused.takeDue(monotonicMs)];
    for (const job of due) this.apply(job, { kind: "due" });
    return due.length > 0;
  }

  /** Withholds the available jobs below an offset until {@link resumeSetAside}, so that members get the others meanwhile. */
  setAsideBelow(offset: number): void {
    for (const job of this.#available) if (job.offset < offset) this.apply(job, { kind: "set aside" });
  }

  /**
   * Makes the jobs that were set aside available again, before all others and the lowest offset first. A fetch also reads its records from
   * the lowest offset on, so the next fetch begins with the record whose download was awaited.
   */
  resumeSetAside(): void {
    const others = [...this.#available];
    this.#available.clear();
    for (const job of [...this.#setAside].sort((one, other) => one.offset - other.offset)) this.apply(job, { kind: "resumed" });
    for (const job of others) this.#available.add(job);
  }

  /** Lets the next job of a key have its turn. Until this call, a job that is done keeps its place in the queue of its key. */
  freeKeyOf(done: Job): void {
    const next = done.key === null ? null : this.#order.remove(done.key, done);
    if (next !== null) this.apply(next, { kind: "key freed" });
  }

  /** Gives a job its state, and lists it in the indexes of that state. */
  #enter(job: Job, entered: JobState): void {
    // A locked job is the first of its key already.
    const isQueued =
      job.key !== null &&
      entered.kind !== "done" &&
      entered.kind !== "locked" &&
      !(entered.kind === "waiting" && entered.for === "delivery time");
    const isBlocked = isQueued && !this.#order.add(job.key, job);
    const state = (job.state = (isBlocked ? transition(entered, { kind: "key blocked" }) : null) ?? entered);
    if (isFailing(state)) this.#failingCount++;
    if (state.kind === "done") this.#byOffset.delete(job.offset);
    else this.#indexOf(state)?.add(job, dueMs(state));
  }

  #indexOf(state: JobState): Pick<Schedule<Job>, "add" | "delete"> | null {
    switch (state.kind === "waiting" ? state.for : state.kind) {
      case "available":
        return this.#available;
      case "locked":
        return this.#locked;
      case "awaiting dead letter":
        return this.#dead;
      case "resumption":
        return this.#setAside;
      case "delivery time":
        return this.#scheduled;
      case "retry":
        return this.#paused;
      case "key":
      case "done":
        return null;
    }
  }

  /**
   * Makes a reclaimed job the first of its key, unless another job of that key is locked, or is done and still blocks the key. A delayed
   * job joins its queue only when it is due, so an earlier leader may have delivered the jobs of a key out of offset order.
   */
  #takeTurnOfKey(job: Job): boolean {
    if (job.key === null) return true;
    const first = this.#order.firstOf(job.key);
    if (first === job) return true;
    if (first?.state.kind === "locked" || first?.state.kind === "done") return false;
    this.#order.moveToFront(job.key, job);
    if (first !== null) this.apply(first, { kind: "key blocked" });
    return true;
  }
}

function isFailing(state: JobState): boolean {
  if (state.kind === "done" || state.kind === "awaiting dead letter") return false;
  // The count of a locked job includes the delivery that is running.
  return state.deliveries > (state.kind === "locked" ? 1 : 0);
}

/** The time under which a schedule lists a job; 0 in the states that have no schedule. */
function dueMs(state: JobState): number {
  if (state.kind !== "waiting") return 0;
  return state.for === "delivery time" ? state.notBeforeMs : state.for === "retry" ? state.endMs : 0;
}
