import type { Envelope } from "./raft/index.ts";

/** Holds back messages that must not be sent before a write is on disk, such as votes and acknowledgements. */
export class HeldMessages {
  readonly #send: (envelopes: readonly Envelope[]) => void;
  /** Sorted by `after`, the id of the write that the messages wait for. */
  #held: { readonly after: number; readonly envelopes: readonly Envelope[] }[] = [];

  constructor(send: (envelopes: readonly Envelope[]) => void) {
    this.#send = send;
  }

  hold(after: number, envelopes: readonly Envelope[]): void {
    if (envelopes.length > 0) this.#held.push({ after, envelopes });
  }

  /** Sends the messages that waited for the write `id` or an earlier one. */
  onPersisted(id: number): void {
    for (let head = this.#held[0]; head !== undefined && head.after <= id; head = this.#held[0]) {
      this.#held.shift();
      this.#send(head.envelopes);
    }
  }

  clear(): void {
    this.#held = [];
  }
}
