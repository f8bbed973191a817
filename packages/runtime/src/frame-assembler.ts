import { FrameGroup } from "./frame-queue.ts";
import { type MemoryBudget, LARGE_FRAME_BYTES } from "./network.ts";

const SIZE_BYTES = 4;
/** How many of the first bytes of a malformed message are kept, so that the error can describe it. */
const HEAD_BYTES = 64;

export interface AssemblerOptions {
  /** May change between two messages. */
  maxFrameBytes: number;
  /** Limits the memory of messages above {@link LARGE_FRAME_BYTES}: `take` and `tryTake` reserve bytes, and `give` releases them. */
  readonly budget: MemoryBudget;
  /** Gives the memory for a message that takes several reads; by default fresh memory. */
  readonly takeBuffer?: (bytes: number) => Uint8Array;
  /** Called with a message (a frame, without its length prefix) that took more than one read to arrive. */
  onFrame(frame: Uint8Array): void;
  /** Called with the messages that arrived complete with one read. */
  onGroup(group: FrameGroup): void;
  /** Called when a length prefix is invalid. No other callback follows: without the length, the next message cannot be found. */
  onMalformed(head: Uint8Array): void;
  /** Called when the system has no memory for a message of this size. No other callback follows. */
  onNoMemory(bytes: number): void;
  /**
   * Called when the memory budget has no room for the message that has begun. Read no further data before
   * {@link AssemblerOptions.onResumed} is called.
   */
  onWaiting(): void;
  onResumed(): void;
}

/**
 * Splits the byte stream of a connection into length-prefixed messages, also called frames. The socket reads into {@link readBuffer}, and
 * then calls {@link bytesRead}. Between messages, `readBuffer` is a scratch buffer. While a message is incomplete, it is the unfilled part
 * of that message's own memory, which saves a copy.
 */
export class FrameAssembler {
  readonly #options: AssemblerOptions;
  /** The buffer for reads while no message is incomplete. All connections share it, because its content is copied before the next read. */
  readonly #scratch: Uint8Array;
  /** One to three bytes of an incomplete length prefix. */
  #partialPrefix: Uint8Array | null = null;
  /** The message that is being received, allocated at its full size. */
  #frame: Uint8Array | null = null;
  #received = 0;
  /** The bytes of the memory budget that are reserved for `#frame`. */
  #reservedBytes = 0;
  #budgetWait: AbortController | null = null;
  #ended = false;

  constructor(scratch: Uint8Array, options: AssemblerOptions) {
    this.#scratch = scratch;
    this.#options = options;
  }

  /** Limits the messages that begin from now on. */
  set maxFrameBytes(bytes: number) {
    this.#options.maxFrameBytes = bytes;
  }

  /** The size of the partly received message and how much of it has arrived; null between messages. */
  get partialFrame(): { readonly bytes: number; readonly received: number } | null {
    return this.#frame === null ? null : { bytes: this.#frame.byteLength, received: this.#received };
  }

  get readBuffer(): Uint8Array {
    return this.#frame === null ? this.#scratch : this.#frame.subarray(this.#received);
  }

  /**
   * @param into the buffer that the socket has read into. It may be the scratch buffer although `readBuffer` has changed since the socket
   *   asked for it
   */
  bytesRead(bytes: number, into: Uint8Array): void {
    if (this.#ended) return;
    let from = 0;
    const frame = this.#frame;
    if (frame !== null) {
      const frameBytes = Math.min(bytes, frame.byteLength - this.#received);
      // Bytes in the scratch buffer must be copied. In the other case the socket has read directly into the frame.
      if (into === this.#scratch) frame.set(into.subarray(0, frameBytes), this.#received);
      this.#received += frameBytes;
      if (this.#received === frame.byteLength) this.#completeFrame(frame);
      from = frameBytes;
    }
    if (from < bytes && !this.#ended) this.#split(from, bytes);
  }

  /** For a socket that reads into buffers of its own.
   * @returns how many bytes were taken: fewer than all if a message has to wait for the budget. Pass the rest again after `onResumed`. */
  copyFrom(bytes: Uint8Array): number {
    // librdkafka sends a TLS record for each of its records, so most calls add a small piece to a large message.
    if (this.#frame !== null && this.#received + bytes.length < this.#frame.length) {
      this.#frame.set(bytes, this.#received);
      this.#received += bytes.length;
      return bytes.length;
    }
    let at = 0;
    while (at < bytes.byteLength && (this.#budgetWait === null || this.#ended)) {
      const into = this.readBuffer;
      const part = bytes.subarray(at, at + into.byteLength);
      into.set(part);
      this.bytesRead(part.byteLength, into);
      at += part.byteLength;
    }
    return at;
  }

  /** Call when the connection has ended. Releases the memory budget that an incomplete message holds. */
  end(): void {
    this.#ended = true;
    this.#budgetWait?.abort(new Error("the connection has ended"));
    this.#options.budget.give(this.#reservedBytes);
    this.#reservedBytes = 0;
    this.#frame = null;
    this.#partialPrefix = null;
  }

  #completeFrame(frame: Uint8Array): void {
    this.#frame = null;
    // From here on the reader of the message is responsible for releasing its memory budget.
    this.#reservedBytes = 0;
    this.#options.onFrame(frame);
  }

  /**
   * Delivers the complete messages in this range of the scratch buffer. What follows them is a part of a length prefix, the beginning of
   * the next message, or an invalid length.
   */
  #split(start: number, end: number): void {
    const partialPrefix = this.#partialPrefix;
    this.#partialPrefix = null;
    const bytes = partialPrefix === null ? this.#scratch.subarray(start, end) : joined(partialPrefix, this.#scratch.subarray(start, end));
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    const ends: number[] = [];
    let at = 0;
    // After the loop, `size` is the length prefix of the first message that is incomplete or invalid.
    let size = -1;
    while (bytes.byteLength - at >= SIZE_BYTES) {
      size = view.getInt32(at);
      if (size < 0 || size > this.#options.maxFrameBytes || bytes.byteLength - at - SIZE_BYTES < size) break;
      at += SIZE_BYTES + size;
      ends.push(at);
      size = -1;
    }
    const rest = bytes.subarray(at);
    this.#deliverComplete(bytes, ends);
    if (rest.byteLength < SIZE_BYTES) {
      if (rest.byteLength > 0) this.#partialPrefix = rest.slice();
    } else if (size >= 0 && size <= this.#options.maxFrameBytes) {
      this.#beginFrame(size, rest.subarray(SIZE_BYTES));
    } else {
      this.#ended = true;
      this.#options.onMalformed(rest.slice(0, HEAD_BYTES));
    }
  }

  /** Delivers the messages that arrived complete with one read as one group, with a single copy. */
  #deliverComplete(bytes: Uint8Array, ends: readonly number[]): void {
    const last = ends.at(-1);
    if (last === undefined) return;
    this.#options.onGroup(new FrameGroup(bytes.slice(0, last), ends, SIZE_BYTES));
  }

  /** Allocates an incomplete message, after reserving memory budget if it is large.
   * @param start the bytes of the message that have arrived */
  #beginFrame(size: number, start: Uint8Array): void {
    if (size <= LARGE_FRAME_BYTES) return this.#allocateFrame(size, start);
    const reservedBytes = this.#options.budget.tryTake(size);
    if (reservedBytes !== null) {
      this.#reservedBytes = reservedBytes;
      return this.#allocateFrame(size, start);
    }
    // Wait for the budget. `start` is copied, because other connections overwrite the scratch buffer meanwhile.
    void this.#allocateWhenBudgetAllows(size, start.slice());
  }

  async #allocateWhenBudgetAllows(size: number, start: Uint8Array): Promise<void> {
    const wait = new AbortController();
    this.#budgetWait = wait;
    this.#options.onWaiting();
    try {
      this.#reservedBytes = await this.#options.budget.take(size, wait.signal);
    } catch {
      // `end` aborts the wait when the connection has ended.
      return;
    } finally {
      this.#budgetWait = null;
    }
    // If `end` ran just after the budget was granted, it did not see this reservation. Call it again to release the bytes.
    if (this.#ended) return this.end();
    this.#allocateFrame(size, start);
    if (!this.#ended) this.#options.onResumed();
  }

  #allocateFrame(size: number, start: Uint8Array): void {
    const frame = allocate(size, this.#options.takeBuffer);
    if (frame === null) {
      this.#ended = true;
      return this.#options.onNoMemory(size);
    }
    frame.set(start);
    this.#frame = frame;
    this.#received = start.byteLength;
  }
}

/** For the dialling side: what it receives is bounded by the requests that it has sent. */
export const unlimitedBudget: MemoryBudget = {
  limit: Infinity,
  tryTake: (bytes) => bytes,
  take: (bytes) => Promise.resolve(bytes),
  give() {},
};

/** The reason for which the dialling side closes a connection after an invalid length prefix. */
export function invalidLength(head: Uint8Array, maxFrameBytes: number): string {
  const bytes = new DataView(head.buffer, head.byteOffset).getUint32(0);
  return `announces a message of ${bytes} bytes, and the limit is ${maxFrameBytes}`;
}

/** The reason for closing a connection after a failed allocation. It is worded to follow the name of the client. */
export function noMemoryFor(bytes: number): string {
  return `sends a message of ${bytes} bytes, for which this machine has no memory`;
}

/** Returns null when the allocation fails: throwing would crash the process, although smaller messages can still be received. */
function allocate(size: number, takeBuffer: AssemblerOptions["takeBuffer"]): Uint8Array | null {
  try {
    return takeBuffer?.(size) ?? new Uint8Array(Buffer.allocUnsafeSlow(size).buffer);
  } catch {
    return null;
  }
}

function joined(one: Uint8Array, other: Uint8Array): Uint8Array {
  const both = new Uint8Array(one.byteLength + other.byteLength);
  both.set(one);
  both.set(other, one.byteLength);
  return both;
}
