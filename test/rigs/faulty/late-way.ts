import type { Socket } from "node:net";

/** Above it nothing more is taken in: the sender has to wait, as for any network. */
const MOST_HELD_BYTES = 8 << 20;

/** One direction of a connection: what goes in comes out in its order, later, and also when the sender has gone meanwhile. */
export class LateWay {
  readonly #from: Socket;
  readonly #to: Socket;
  readonly #delayMs: () => number;
  /** null is the end. */
  #pieces: { readonly dueMs: number; readonly bytes: Buffer | null }[] = [];
  #heldBytes = 0;
  #timer: NodeJS.Timeout | undefined;
  #isStalled = false;

  /** @param delayMs drawn anew for every piece */
  constructor(from: Socket, to: Socket, delayMs: () => number) {
    this.#from = from;
    this.#to = to;
    this.#delayMs = delayMs;
    from.on("data", (bytes: Buffer) => this.#take(bytes));
    from.once("close", () => this.#take(null));
    to.once("close", () => {
      clearTimeout(this.#timer);
      this.#pieces = [];
      this.#heldBytes = 0;
      from.resume();
    });
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** Nothing comes out until {@link flow}. */
  stall(): void {
    this.#isStalled = true;
  }

  flow(): void {
    this.#isStalled = false;
    this.#deliver();
  }

  #take(bytes: Buffer | null): void {
    if (this.#to.destroyed) return;
    this.#heldBytes += bytes?.length ?? 0;
    if (this.#heldBytes > MOST_HELD_BYTES) this.#from.pause();
    const dueMs = Math.max(performance.now() + this.#delayMs(), this.#pieces.at(-1)?.dueMs ?? 0);
    this.#pieces.push({ dueMs, bytes });
    if (this.#pieces.length === 1) this.#deliver();
  }

  #deliver(): void {
    clearTimeout(this.#timer);
    while (!this.#isStalled) {
      const [next] = this.#pieces;
      if (next === undefined) return;
      const earlyMs = next.dueMs - performance.now();
      if (earlyMs > 0) {
        this.#timer = setTimeout(() => this.#deliver(), earlyMs);
        return;
      }
      this.#pieces.shift();
      if (next.bytes === null) {
        this.#to.end();
        return;
      }
      this.#to.write(next.bytes);
      this.#heldBytes -= next.bytes.length;
      if (this.#from.isPaused() && this.#heldBytes <= MOST_HELD_BYTES) this.#from.resume();
    }
  }
}
