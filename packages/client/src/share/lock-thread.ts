import type { Worker } from "node:worker_threads";
import { type Clock, ThreadFile, type Timer } from "@ottla/host";
import type { OttlaOptions } from "../ottla.ts";

/** What the thread needs to renew locks on behalf of a member of a share group. */
export interface MemberInfo {
  readonly options: OttlaOptions;
  readonly group: string;
  readonly memberId: string;
  /** The brokers from which the member has fetched records. */
  readonly nodes: readonly number[];
  /** How long the lock on a record lasts unless it is renewed. */
  readonly lockMs: number;
}

export interface LockThreadData {
  /** A counter in shared memory. The main thread increments it as long as its event loop runs. */
  readonly beats: Int32Array;
}

const BEAT_MS = 250;
/** The module that the thread runs. */
const workerFile = new ThreadFile(import.meta.url, "lock-worker");

/** A worker thread that renews the record locks of all share consumers of this process while the main event loop is blocked. Otherwise a callback that
 * computes for a minute would lose its lock, and another member would repeat the work. The thread connects to brokers only once the loop is blocked. */
class LockThread {
  readonly #beats = new Int32Array(new SharedArrayBuffer(4));
  readonly #members = new Set<number>();
  #worker: Worker | null = null;
  #timer: Timer | null = null;
  #lastId = 0;

  /** False in a program that has bundled this package without the module of the thread. */
  readonly isAvailable: boolean = workerFile.isAvailable;

  /** Registers a member until {@link delete}, and returns its id. The first member starts the thread. */
  add(clock: Clock): number {
    if (this.#members.size === 0) {
      this.#worker = workerFile.start({ beats: this.#beats } satisfies LockThreadData);
      // If the thread fails, locks simply expire while the event loop is blocked, as they do for other clients.
      this.#worker.on("error", () => {});
      this.#beat(clock);
    }
    this.#members.add(++this.#lastId);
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
