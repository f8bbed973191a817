import { type Frame, LARGE_FRAME_BYTES } from "@ottla/host";
import { isBroker } from "../authentication/identity.ts";
import { MemoryReservation } from "../operations/memory-reservation.ts";
import type { RequestContext } from "../operations/context.ts";
import type { Budget } from "../budget.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { DiskUse } from "./client-protocol.ts";

/** Answers above this size must reserve memory even if they contain no records. */
const LARGE_ANSWER_BYTES = 65_536;
/** The smallest size of a partition in a request without records, to estimate how many partitions a request names. */
const ITEM_BYTES_MIN = 20;

/**
 * One client request, from its arrival until the client has read the answer. It tracks what the request has reserved from budgets (shared
 * pools): memory for its message (the bytes of the request itself), memory for its answer, and a slot in the broker's limit on concurrent
 * reads of the disk.
 */
export class PendingRequest {
  /** Kafka's name of the API, used in metrics; empty until the request is decoded. */
  name = "";
  /** About how many partitions the request names. The scheduler recognizes large requests by this count. The default is estimated from
   * the size of the message, which is far too high for a request with records, so the handler of such a request must overwrite it. */
  itemCount: number;
  readonly connection: ClientConnection;
  /** The size of the message. */
  readonly bytes: number;
  readonly arrivedMs: number;
  /** Undefined until the answer is ready; null for a request that gets none, such as Produce with acks=0. */
  answer: Frame | null | undefined = undefined;
  /** Whether the transport is known to be done with the memory of the answer. */
  isAnswerUnused = false;
  /** Called when all earlier requests of the connection are answered. */
  onTurn: (() => void) | null = null;
  readonly #diskUse: DiskUse;
  #messageBudget: Budget;
  #reservedMessageBytes = 0;
  #holdsSlot = false;
  #reservedAnswerBytes = 0;
  #whenSent: ((isUnused: boolean) => void)[] | null = null;

  constructor(connection: ClientConnection, bytes: number, diskUse: DiskUse, arrivedMs: number) {
    this.connection = connection;
    this.bytes = bytes;
    this.#diskUse = diskUse;
    const { requestBytes, forwardedRequestBytes } = connection.shared;
    this.#messageBudget = isBroker(connection.context.principal) ? forwardedRequestBytes : requestBytes;
    this.arrivedMs = arrivedMs;
    this.itemCount = Math.floor(bytes / ITEM_BYTES_MIN);
  }

  get context(): RequestContext {
    return this.connection.context;
  }

  /** The time since the request arrived, in whole milliseconds. */
  get heldMs(): number {
    return Math.floor(this.connection.shared.clock.monotonicMs() - this.arrivedMs);
  }

  /** The client's budget for answers, then the broker's. {@link MemoryReservation.take} explains the order. */
  get #answerBudgets(): readonly Budget[] {
    return [this.context.quota.answerBytes, this.connection.shared.answerBytes];
  }

  /** Reserves memory for the message, and a slot if the request reads the disk.
   * @returns false if something is not available; then call {@link admit} */
  tryAdmit(): boolean {
    const { smallRequestBytes, requestSlots } = this.connection.shared;
    let bytes = this.#messageBudget.tryTake(this.bytes);
    // Writes hold their memory until the disk and the followers have them. Requests such as heartbeats must not wait that long.
    if (bytes === null && this.#diskUse !== "writes" && this.bytes <= LARGE_FRAME_BYTES) {
      this.#messageBudget = smallRequestBytes;
      bytes = smallRequestBytes.tryTake(this.bytes);
    }
    if (bytes === null) return false;
    // If only the slot is missing, the request keeps the memory, and `admit` waits only for the slot.
    this.#reservedMessageBytes = bytes;
    if (this.#diskUse !== "reads") return true;
    this.#holdsSlot = requestSlots.tryTake(1) !== null;
    return this.#holdsSlot;
  }

  /** Waits for what {@link tryAdmit} could not reserve.
   * @throws the reason of the context's signal when the client disconnects */
  async admit(): Promise<void> {
    const { signal } = this.context;
    if (this.#reservedMessageBytes === 0) this.#reservedMessageBytes = await this.#messageBudget.take(this.bytes, signal);
    if (this.#diskUse !== "reads") return;
    await this.connection.shared.requestSlots.take(1, signal);
    this.#holdsSlot = true;
  }

  /**
   * Releases the memory of the message, for requests that may wait long. Afterwards the handler must not use any part of the message, not
   * even decoded fields that are views of it.
   */
  releaseMessage(): void {
    const bytes = this.#reservedMessageBytes;
    this.#reservedMessageBytes = 0;
    this.#messageBudget.give(bytes);
  }

  /** Gives the slot to another request, because this one only waits from now on: for records or for memory. */
  releaseSlot(): void {
    if (!this.#holdsSlot) return;
    this.#holdsSlot = false;
    this.connection.shared.requestSlots.give(1);
  }

  /**
   * Resolves once all earlier requests are answered, if answers are sent in order; null if there is nothing to wait for. A handler must
   * wait for this before it takes memory for its answer: a later request must not hold memory that an earlier one needs, or the two would
   * deadlock.
   */
  whenEarlierAnswered(): Promise<void> | null {
    return this.connection.answers.whenEarlierAnswered(this);
  }

  /** Reserves memory for a large answer without records, before it is built. Waits for earlier requests first.
   * @param bytes the estimated size of the answer
   * @returns null for a small answer, which needs no reservation */
  reserveMemory(bytes: number): Promise<void> | null {
    return bytes <= LARGE_ANSWER_BYTES ? null : this.#reserveMemory(bytes);
  }

  async #reserveMemory(bytes: number): Promise<void> {
    const { signal } = this.context;
    this.releaseSlot();
    await this.whenEarlierAnswered();
    const memory = await MemoryReservation.take(this.#answerBudgets, bytes, signal);
    this.whenSent(() => memory.shrinkTo(0), bytes);
  }

  /** Registers a function that runs once the answer is sent or dropped, to release memory that was reserved for it.
   * @param bytes the amount of that memory */
  whenSent(run: (isUnused: boolean) => void, bytes: number): void {
    this.#reservedAnswerBytes += bytes;
    (this.#whenSent ??= []).push(run);
  }

  /**
   * Charges the budgets for the part of a large answer that the handler has not reserved. The answer is built already, so this overdraws
   * them instead of waiting.
   */
  chargeForAnswer(answerBytes: number): void {
    const bytes = answerBytes - this.#reservedAnswerBytes;
    if (bytes <= LARGE_ANSWER_BYTES) return;
    const memory = MemoryReservation.overdraw(this.#answerBudgets, bytes);
    this.whenSent(() => memory.shrinkTo(0), bytes);
  }

  /** Releases everything. Call this when the answer is read or dropped. */
  end(): void {
    this.releaseMessage();
    this.releaseSlot();
    for (const run of this.#whenSent ?? []) run(this.isAnswerUnused);
  }
}
