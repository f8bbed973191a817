import type { Worker } from "node:worker_threads";
import { type Clock, messageOf, ThreadFile, type Timer } from "@ottla/runtime";
import type { OttlaOptions } from "../ottla-options.ts";
import { lockWorkerCode } from "./lock-worker-code.ts";

/** What the thread needs to act on behalf of a member of a share group. */
export interface MemberInfo {
  readonly options: OttlaOptions;
  readonly group: string;
  readonly memberId: string;
  readonly topics: readonly string[];
  /** The brokers that may hold record locks for the member. */
  readonly nodes: readonly number[];
  /** How long the lock on a record lasts unless it is renewed. */
  readonly lockMs: number;
  /** The memory of the member's `StartedRecords`. */
  readonly started: SharedArrayBuffer;
}

export interface LockThreadData {
  /** A counter in shared memory. The main thread increments it as long as its event loop runs. */
  readonly beats: Int32Array;
}

export interface LockThreadListener {
  readonly onTakeoverEnded: () => void;
  /** Called when the thread cannot start, or has ended with an error. */
  readonly onFailed: (why: string) => void;
}

const BEAT_MS = 250;
/** The module that the thread runs. */
const workerFile = new ThreadFile(import.meta.url, "lock-worker", lockWorkerCode);

/**
 * A worker thread that acts for all share consumers of this process while the main event loop is blocked. It renews their record locks, or
 * a callback that computes for a minute would lose its lock and another member would repeat the work. It also releases the records that
 * they have not started, so that other members can, and reclaims the others from a new leader. The thread connects to brokers only once the loop is blocked.
 */
class LockThread {
  readonly #beats = new Int32Array(new SharedArrayBuffer(4));
  readonly #members = new Map<number, LockThreadListener>();
  #worker: Worker | null = null;
  /** Why there is no thread although there are members. */
  #failure: string | null = null;
  #timer: Timer | null = null;
  #lastId = 0;

  /** Registers a member until {@link delete}, and returns its id. The first member starts the thread. */
  add(clock: Clock, listener: LockThreadListener): number {
    if (this.#members.size === 0) this.#start(clock);
    this.#members.set(++this.#lastId, listener);
    if (this.#failure !== null) listener.onFailed(this.#failure);
    return this.#lastId;
  }

  /** Sends the current details of a registered member to the thread. */
  update(id: number, member: MemberInfo): void {
    this.#worker?.postMessage({ id, member });
  }

  delete(id: number): void {
    this.#members.delete(id);
    this.#worker?.postMessage({ id, member: null });
    if (this.#members.size > 0) return;
    this.#stop();
    this.#failure = null;
  }

  #start(clock: Clock): void {
    try {
      const worker = workerFile.start({ beats: this.#beats } satisfies LockThreadData);
      worker.on("message", (id: number) => this.#members.get(id)?.onTakeoverEnded());
      worker.on("error", (error) => worker === this.#worker && this.#fail(messageOf(error)));
      // A listener for messages makes the thread keep the process alive again.
      worker.unref();
      this.#worker = worker;
      this.#beat(clock);
    } catch (error) {
      this.#fail(messageOf(error));
    }
  }

  #fail(why: string): void {
    this.#stop();
    this.#failure = why;
    for (const listener of this.#members.values()) listener.onFailed(why);
  }

  #stop(): void {
    this.#timer?.cancel();
    void this.#worker?.terminate();
    this.#worker = null;
  }

  #beat(clock: Clock): void {
    Atomics.add(this.#beats, 0, 1);
    this.#timer = clock.after(BEAT_MS, () => this.#beat(clock));
  }
}

export const lockThread = new LockThread();
