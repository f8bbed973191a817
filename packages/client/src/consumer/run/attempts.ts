import { delay, messageOf } from "@ottla/host";
import { onAbort } from "../../connection/abortable.ts";
import { withJitter } from "../../connection/backoff.ts";
import type { Cluster } from "../../connection/cluster.ts";
import type { DeadLetterWriter } from "./dead-letters.ts";
import type { RunSettings } from "./settings.ts";
import type { Task } from "./task.ts";

const MAX_BACKOFF_MS = 60_000;

/** Runs the callback of `Consumer.run` for a task (one record or batch), retries it after failures, and writes a record that fails every attempt to the
 * dead-letter topic. */
export class TaskRetrier {
  readonly #cluster: Cluster;
  readonly #settings: RunSettings;
  readonly #deadLetters: DeadLetterWriter | null;

  /** @param deadLetters null: a record that fails every time ends the run */
  constructor(cluster: Cluster, settings: RunSettings, deadLetters: DeadLetterWriter | null) {
    this.#cluster = cluster;
    this.#settings = settings;
    this.#deadLetters = deadLetters;
  }

  /** Runs the callback for the task, with retries.
   * @returns false if it gave up because the signal aborted, or the partition went to another consumer
   * @throws the last error of the callback; RecordDecodeError; ConsumeError when the dead-letter topic rejects the record */
  async process(task: Task, signal: AbortSignal): Promise<boolean> {
    let decoded: unknown;
    try {
      decoded = task.decode();
    } catch (error) {
      return await this.#failed(task, error, 0); // 0 attempts: the callback was never called
    }
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#settings.callback(decoded);
        return true;
      } catch (error) {
        if (attempt >= this.#settings.attempts) return await this.#failed(task, error, attempt);
        const { topic, partition, offset } = task.records[0];
        const what = `processing failed; attempt ${attempt + 1} of ${this.#settings.attempts} follows`;
        this.#cluster.logger.warn({ topic, partition, offset, error: messageOf(error) }, what);
        if (!(await this.#backOff(task, attempt, signal))) return false;
      }
    }
  }

  /** Handles a task that has failed for good. Returns true if its record went to the dead-letter topic, false if it will be delivered again. */
  async #failed({ partition, generation, records }: Task, error: unknown, attempts: number): Promise<boolean> {
    // The generation changes with a seek, and when the partition is revoked. The record is then delivered again, and its failure is handled there.
    if (generation !== partition.generation) return false;
    if (this.#deadLetters === null) throw error;
    await this.#deadLetters.add(records[0], error, attempts);
    return true;
  }

  /** Waits before the next attempt.
   * @returns false if the record is not to be tried again */
  async #backOff({ partition }: Task, attempt: number, signal: AbortSignal): Promise<boolean> {
    const { clock, random } = this.#cluster.host;
    const { backoffMs } = this.#settings;
    const delayMs = Math.min(backoffMs * 2 ** Math.min(attempt - 1, 30), Math.max(backoffMs, MAX_BACKOFF_MS));
    const ended = new AbortController();
    const signals = [signal, partition.revokedSignal];
    const stopListening = signals.map((each) => onAbort(each, () => ended.abort()));
    try {
      if (signals.some(({ aborted }) => aborted)) return false;
      // The jitter keeps records that failed together from being tried again together.
      await delay(clock, withJitter(random, delayMs), ended.signal);
      return true;
    } catch {
      return false;
    } finally {
      for (const stop of stopListening) stop();
    }
  }
}
