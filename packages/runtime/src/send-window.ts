import { NetworkError, type Reason } from "./network.ts";

/** How many bytes may be sent and not yet consumed before `send` waits for the reader. */
export const WINDOW_BYTES = 1 << 20;

/** A message that was sent and whose `send` may still wait. */
export interface SentMessage {
  /** How many bytes were sent before this message. */
  readonly start: number;
  /** True while the transport still reads the message's buffers, so that the sender must not change them. */
  buffersInUse: boolean;
  resolve: () => void;
  reject: (error: NetworkError) => void;
}

/** Flow control for one direction of a session: senders wait while more than {@link WINDOW_BYTES} are not yet consumed. */
export class SendWindow {
  #sentBytes = 0;
  #consumedBytes = 0;
  #waiting: SentMessage[] = [];

  /** Counts a message as sent. Pass the result to {@link waitUntilInWindow}. */
  add(bytes: number, { buffersInUse }: { readonly buffersInUse: boolean }): SentMessage {
    const start = this.#sentBytes;
    this.#sentBytes += bytes;
    return { start, buffersInUse, resolve: () => {}, reject: () => {} };
  }

  /** Resolves once the message is within the window and its sender may change its buffers again. */
  waitUntilInWindow(sending: SentMessage): Promise<void> {
    if (this.#canResolve(sending)) return Promise.resolve();
    return new Promise((resolve, reject) => this.#waiting.push(Object.assign(sending, { resolve, reject })));
  }

  /** Called when the transport has copied the message and no longer reads its buffers. */
  release(sending: SentMessage): void {
    sending.buffersInUse = false;
    this.#resolveWaiting();
  }

  /** Called when the receiver has consumed this number of further bytes. */
  onWindowUpdate(bytes: number): void {
    this.#consumedBytes += bytes;
    this.#resolveWaiting();
  }

  /** Lets all waiting senders go on: the session is closed without an error and delivers what was sent. */
  finish(): void {
    for (const sending of this.#waiting) sending.resolve();
    this.#waiting = [];
  }

  fail(reason: Reason): void {
    for (const sending of this.#waiting) sending.reject(new NetworkError(reason));
    this.#waiting = [];
  }

  #canResolve({ buffersInUse, start }: SentMessage): boolean {
    // Only the start of the message must be within the window, so that a message larger than the window can be sent too.
    return !buffersInUse && start - this.#consumedBytes < WINDOW_BYTES;
  }

  #resolveWaiting(): void {
    for (let first = this.#waiting[0]; first !== undefined && this.#canResolve(first); first = this.#waiting[0]) {
      this.#waiting.shift();
      first.resolve();
    }
  }
}
