import type { Message, Voter } from "../types.ts";
import type { SeededRandom } from "./random.ts";

/** A message that was sent and not delivered yet. */
export interface SentMessage {
  readonly from: Voter;
  readonly to: Voter;
  readonly message: Message;
}

const MAX_MESSAGES = 200;

/** The messages between the nodes. The network can lose, repeat and reorder them, and its links can be cut in one or both directions. */
export class SimulatedNetwork {
  #messages: SentMessage[] = [];
  /** The cut links, each as `from * 100 + to`. */
  readonly #cut = new Set<number>();
  readonly #random: SeededRandom;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  /** Sends a message. If the network is full, a random message is lost. */
  post(message: SentMessage): void {
    this.#messages.push(message);
    if (this.#messages.length > MAX_MESSAGES) this.#messages.splice(this.#random.below(this.#messages.length), 1);
  }

  /** Takes a message to be delivered: usually the oldest, sometimes any. Null when it is lost or when there is none. */
  take(): SentMessage | null {
    if (this.#messages.length === 0) return null;
    const at = this.#random.oneIn(4) ? this.#random.below(this.#messages.length) : 0;
    const message = this.#messages[at];
    if (message === undefined) return null;
    // One message in 30 stays in the network and so is repeated. One in 20 is lost.
    if (!this.#random.oneIn(30)) this.#messages.splice(at, 1);
    return this.isLinkUp(message.from.nodeId, message.to.nodeId) && !this.#random.oneIn(20) ? message : null;
  }

  takeAll(): SentMessage[] {
    const messages = this.#messages;
    this.#messages = [];
    return messages;
  }

  isLinkUp(from: number, to: number): boolean {
    return this.#cut.size === 0 || !this.#cut.has(from * 100 + to);
  }

  cut(from: number, to: number): void {
    this.#cut.add(from * 100 + to);
  }

  heal(): void {
    this.#cut.clear();
  }
}
