import { delay, messageOf, onAbort, withJitter } from "@ottla/runtime";
import type { ClientContext } from "../../client-context.ts";
import { isUnrecoverable, RecordDecodeError } from "../../errors.ts";
import { transactionClock } from "../../producer/transactions/transaction-clock.ts";
import type { Delivered } from "../../telemetry/telemetry.ts";
import type { BadRecords } from "../deliver/bad-records.ts";
import type { CallingTask } from "./calling-task.ts";
import type { DeadLetterWriter } from "./dead-letters.ts";
import type { Pause } from "./parallel-run.ts";
import { backoffAfter, FAILED_WHILE_STALLED, isCausedByClose, withTimeout } from "./retry.ts";
import type { RunSettings } from "./settings.ts";
import { openBatchOf, type Task } from "./task.ts";

type AttemptFunction = (next: unknown, attempt: number) => void | Promise<void>;

/** Returns the function that makes one attempt with the callback of `Consumer.run`. */
export function attemptFunction(client: ClientContext, settings: RunSettings, group: string | null): AttemptFunction {
  const { telemetry } = client;
  const untraced = untracedAttemptFunction(client, settings);
  if (telemetry === null) return untraced;
  return (next, attempt) => telemetry.process(next as Delivered, { group, attempt }, () => untraced(next, attempt));
}

function untracedAttemptFunction({ cluster: { host }, callbacks }: ClientContext, { callback, timeoutMs }: RunSettings): AttemptFunction {
  if (timeoutMs !== null)
    return (next, attempt) => withTimeout(host.clock, timeoutMs, (signal) => callbacks.track(callback(next, { attempt, signal })));
  // A function such as `console.log`, or one with a default for its second parameter, must get only the record.
  if (callback.length < 2) return (next) => callback(next);
  return (next, attempt) => callback(next, new AttemptWithoutTimeout(attempt));
}

/** The end of the task would be too late: while it waits for a retry, it adds nothing to the transactions of other records. */
function noteCallbackEnded({ partition }: Task): void {
  partition.lastFinishedAt = transactionClock.now;
}

class AttemptWithoutTimeout {
  readonly attempt: number;
  #signal: AbortSignal | null = null;

  constructor(attempt: number) {
    this.attempt = attempt;
  }

  /**
   * Created lazily, because an AbortController costs more than delivering a record. A shared one would collect the listeners of all
   * callbacks.
   */
  get signal(): AbortSignal {
    return (this.#signal ??= new AbortController().signal);
  }
}

/**
 * Runs the callback of `Consumer.run` for a task (one record or batch), retries it after failures, and writes a record that fails every
 * attempt to the dead-letter topic.
 */
export class TaskRetrier {
  readonly #client: ClientContext;
  readonly #settings: RunSettings;
  readonly #deadLetters: DeadLetterWriter | null;
  readonly #badRecords: BadRecords | null;
  readonly #caller: CallingTask | null;
  readonly #attempt: AttemptFunction;

  /** @param deadLetters null: a record that fails every time ends the run
   * @param badRecords null: a record that cannot be decoded is treated like one that fails every time */
  constructor(
    client: ClientContext,
    settings: RunSettings,
    group: string | null,
    deadLetters: DeadLetterWriter | null,
    badRecords: BadRecords | null,
    caller: CallingTask | null,
  ) {
    this.#client = client;
    this.#settings = settings;
    this.#deadLetters = deadLetters;
    this.#badRecords = badRecords;
    this.#caller = caller;
    this.#attempt = attemptFunction(client, settings, group);
  }

  /** Runs the callback for the task, with retries.
   * @returns false if it stopped trying because the signal aborted, or the partition went to another consumer
   * @throws the last error of the callback; RecordDecodeError; ConsumeError when the dead-letter topic rejects the record */
  async process(task: Task, signal: AbortSignal, pause: Pause): Promise<boolean> {
    let decoded: unknown;
    try {
      decoded = task.decode();
    } catch (error) {
      if (!(error instanceof RecordDecodeError)) throw error;
      if (this.#badRecords === null) return await this.#failed(task, error, 0); // 0 attempts: the callback was never called
      await this.#badRecords.handle(task.records[0], error);
      noteCallbackEnded(task);
      return true;
    }
    const { retry } = this.#settings;
    const { logger, host } = this.#client.cluster;
    const { stalledSends } = this.#client.topicCodecs;
    // After its pause a task may have to wait for a slot.
    const pauseFor = async (wait: (ended: AbortSignal) => Promise<void>): Promise<boolean> =>
      (await pause(this.#backOff(task, signal, wait))) && !signal.aborted && !task.partition.revokedSignal.aborted;
    for (let attempt = 1; ;) {
      const { mark } = stalledSends;
      if (this.#settings.each === "batch") openBatchOf(task);
      try {
        await (this.#caller === null ? this.#attempt(decoded, attempt) : this.#caller.run(task, () => this.#attempt(decoded, attempt)));
        noteCallbackEnded(task);
        return true;
      } catch (error) {
        noteCallbackEnded(task);
        const { topic, partition, offset } = task.records[0];
        if (signal.aborted && isCausedByClose(error)) return false;
        if (!isUnrecoverable(error) && stalledSends.anySince(mark)) {
          logger.warn({ topic, partition, offset, error: messageOf(error) }, FAILED_WHILE_STALLED);
          if (await pauseFor((ended) => stalledSends.waitUntilNone(ended))) continue;
          return false;
        }
        if (attempt >= retry.attempts || isUnrecoverable(error)) return await this.#failed(task, error, attempt);
        const what = `processing failed; attempt ${attempt + 1} of ${retry.attempts} follows`;
        logger.warn({ topic, partition, offset, error: messageOf(error) }, what);
        const backoffMs = backoffAfter(retry, attempt, error, logger);
        // The jitter keeps records that failed together from being tried again together. A time that the application has chosen is kept
        // exactly.
        const delayMs = typeof retry.backoffMs === "number" ? withJitter(host.random, backoffMs) : backoffMs;
        if (!(await pauseFor((ended) => delay(host.clock, delayMs, ended)))) return false;
        attempt++;
      }
    }
  }

  /**
   * Handles a task that has failed for good. Returns true if its record went to the dead-letter topic, false if it will be delivered again.
   */
  async #failed({ partition, generation, records }: Task, error: unknown, attempts: number): Promise<boolean> {
    // The generation changes with a seek, and when the partition is revoked. The record is then delivered again, and its failure is handled
    // there.
    if (generation !== partition.generation) return false;
    if (this.#deadLetters === null) throw error;
    await this.#deadLetters.add(records[0], error, attempts);
    return true;
  }

  /** Waits before the next attempt.
   * @returns false if the record is not to be tried again */
  async #backOff({ partition }: Task, signal: AbortSignal, wait: (ended: AbortSignal) => Promise<void>): Promise<boolean> {
    const ended = new AbortController();
    const signals = [signal, partition.revokedSignal];
    const stopListening = signals.map((each) => onAbort(each, () => ended.abort()));
    try {
      if (signals.some(({ aborted }) => aborted)) return false;
      await wait(ended.signal);
      return !ended.signal.aborted;
    } catch {
      return false;
    } finally {
      for (const stop of stopListening) stop();
    }
  }
}
