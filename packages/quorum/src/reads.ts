import { onAbort } from "@ottla/host";
import type { NotLeaderError } from "./errors.ts";

interface PendingRead {
  readonly resolve: (index: number) => void;
  readonly reject: (error: unknown) => void;
}

/** The pending calls of `readIndex`. Calls in the same turn of the event loop share one round of heartbeats. */
export class PendingReads {
  /** Asks Raft to confirm the leadership for the read `id`. The result comes back through {@link answer}. */
  readonly #startRead: (id: number) => void;
  readonly #notLeader: () => NotLeaderError;
  #nextId = 1;
  /** The calls of the current turn of the event loop, for which no read has been started yet. */
  #gathering: PendingRead[] = [];
  #closed = false;
  readonly #inFlight = new Map<number, PendingRead[]>();

  constructor(startRead: (id: number) => void, notLeader: () => NotLeaderError) {
    this.#startRead = startRead;
    this.#notLeader = notLeader;
  }

  /** Resolves with the read index, once a majority has confirmed that this node still leads. */
  wait(signal: AbortSignal): Promise<number> {
    return new Promise((resolve, reject) => {
      if (signal.aborted) return reject(signal.reason);
      const done = onAbort(signal, () => reject(signal.reason));
      if (this.#gathering.length === 0) queueMicrotask(() => this.#begin());
      this.#gathering.push({
        resolve: (index) => {
          done();
          resolve(index);
        },
        reject: (error) => {
          done();
          reject(error);
        },
      });
    });
  }

  /** Settles the calls that share the read `id`. A null `index` means that this node could not confirm its leadership. */
  answer(id: number, index: number | null): void {
    for (const waiting of this.#inFlight.get(id) ?? []) {
      if (index === null) waiting.reject(this.#notLeader());
      else waiting.resolve(index);
    }
    this.#inFlight.delete(id);
  }

  close(): void {
    this.#closed = true;
    for (const waiting of [this.#gathering, ...this.#inFlight.values()].flat()) waiting.reject(this.#notLeader());
    this.#gathering = [];
    this.#inFlight.clear();
  }

  #begin(): void {
    if (this.#closed) return;
    const id = this.#nextId++;
    this.#inFlight.set(id, this.#gathering);
    this.#gathering = [];
    this.#startRead(id);
  }
}
