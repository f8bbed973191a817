import { assert, type pb, ProtocolError } from "@ottla/protocol";
import type { Timeouts } from "../../timeouts.ts";
import type { Transactions } from "./transactions.ts";

/**
 * The transactions that a new leader has found open in its log. Their end markers may have been lost, so the leader asks the controllers
 * which of them have ended. Until the reply arrives, new batches and markers of those producers wait, because they may belong to the
 * producer's next transaction. One that the reply does not identify stays open, "in doubt", until an operator resolves it.
 */
export class InheritedTransactions {
  readonly #timeouts: Timeouts;
  readonly #waiting = new Set<() => void>();
  readonly #producers: Pick<Transactions, "openSince">;
  /**
   * By producer id. An entry stays after the operator's decision, and counts again if a failure of the log loses that marker and so
   * reopens the transaction.
   */
  readonly #doubted = new Map<number, pb.InDoubtTransaction>();
  #isAwaitingReply = false;

  constructor(timeouts: Timeouts, producers: Pick<Transactions, "openSince">) {
    this.#producers = producers;
    this.#timeouts = timeouts;
  }

  /** Whether the controllers were asked and have not replied yet. */
  get isAwaitingReply(): boolean {
    return this.#isAwaitingReply;
  }

  get hasInDoubt(): boolean {
    return this.oldestInDoubt !== undefined;
  }

  /** Every read_committed fetch asks for it, so it builds and sorts no list. */
  get oldestInDoubt(): pb.InDoubtTransaction | undefined {
    let oldest: pb.InDoubtTransaction | undefined;
    for (const { producerId, firstOffset } of this.#doubted.values())
      if (firstOffset < (oldest?.firstOffset ?? Infinity)) oldest = this.inDoubtOf(producerId) ?? oldest;
    return oldest;
  }

  /** The oldest first. */
  get inDoubt(): pb.InDoubtTransaction[] {
    const all = [...this.#doubted.keys()].flatMap((producerId) => this.inDoubtOf(producerId) ?? []);
    return all.toSorted((one, other) => one.firstOffset - other.firstOffset);
  }

  inDoubtOf(producerId: number): pb.InDoubtTransaction | undefined {
    const doubted = this.#doubted.get(producerId);
    return doubted !== undefined && this.#producers.openSince(producerId) === doubted.firstOffset ? doubted : undefined;
  }

  markInDoubt(transaction: pb.InDoubtTransaction): void {
    const { producerId, firstOffset } = transaction;
    assert(this.#producers.openSince(producerId) === firstOffset, `the transaction in doubt at ${firstOffset} is not open`);
    this.#doubted.set(producerId, transaction);
  }

  forgetDoubt(producerId: number): void {
    this.#doubted.delete(producerId);
  }

  /** Call this when the controllers are asked. */
  blockProducers(): void {
    this.#isAwaitingReply = true;
  }

  /** Call this when the controllers have answered, or when the answer no longer matters. */
  unblockProducers(): void {
    this.#isAwaitingReply = false;
    for (const resume of [...this.#waiting]) resume();
  }

  /** Resolves once the controllers have answered.
   * @throws ProtocolError REQUEST_TIMED_OUT */
  async whenAnswered(timeoutMs: number): Promise<void> {
    await new Promise<void>((resolve) => {
      const resume = (): void => {
        timer.cancel();
        this.#waiting.delete(resume);
        resolve();
      };
      const timer = this.#timeouts.after(timeoutMs, resume);
      this.#waiting.add(resume);
    });
    if (this.#isAwaitingReply)
      throw new ProtocolError(
        "REQUEST_TIMED_OUT",
        `The controllers did not reply within ${timeoutMs} ms whether the producer's last transaction has ended`,
      );
  }
}
