import { type Clock, delay, onAbort } from "@ottla/runtime";

/**
 * The wait after the first poll that finds nothing, depending on what came before that poll: an `outbox.send` in this process, or a poll
 * that found rows. Both waits are short: a send in this process is usually committed within a moment, and rows from other processes tend to
 * be followed by more.
 */
const AFTER_SEND_MS = 1;
const AFTER_ROWS_MS = 8;
/**
 * The fixed cost of a batch is about the same as the cost of 100 rows. So after a batch of at least `fromRows` rows, which suggests a
 * steady load, but fewer than `belowRows`, the relay waits `ms` for more rows to gather.
 */
const LINGER = { fromRows: 4, belowRows: 100, ms: 15 };

/**
 * Decides when the relay polls the outbox table. After a send or a poll that found rows, the relay polls immediately, except for
 * {@link LINGER}. While it finds nothing, its waits double up to the poll interval.
 */
export class PollTimer implements Disposable {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  readonly #listeners: Set<() => void>;
  #waitMs = AFTER_ROWS_MS;
  #hasSendSincePoll = false;
  #wake = (): void => {};

  constructor(clock: Clock, intervalMs: number, onSent: Set<() => void>) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#listeners = onSent.add(this.#onSent);
  }

  onPoll(): void {
    this.#hasSendSincePoll = false;
  }

  async wait(rowsFound: number, signal: AbortSignal): Promise<void> {
    if (rowsFound >= LINGER.fromRows && rowsFound < LINGER.belowRows) await delay(this.#clock, LINGER.ms);
    if (this.#hasSendSincePoll || signal.aborted) return;
    const waitMs = Math.min(this.#waitMs, this.#intervalMs);
    this.#waitMs = rowsFound > 0 ? AFTER_ROWS_MS : 2 * waitMs;
    if (rowsFound > 0) return;
    const woken = new Promise<void>((resolve) => (this.#wake = resolve));
    const timer = this.#clock.after(waitMs, this.#wake);
    await woken.finally(onAbort(signal, this.#wake));
    timer.cancel();
  }

  [Symbol.dispose](): void {
    this.#listeners.delete(this.#onSent);
  }

  readonly #onSent = (): void => {
    this.#hasSendSincePoll = true;
    this.#waitMs = AFTER_SEND_MS;
    this.#wake();
  };
}
