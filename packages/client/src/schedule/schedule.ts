import { abortable, forwardAbort, messageOf } from "@ottla/runtime";
import type { ClientContext } from "../client-context.ts";
import { ClosedError } from "../errors.ts";
import { runSchedule } from "./election.ts";
import { runSettings, type ScheduleOptions, type ScheduleRunOptions, type ScheduleSettings, scheduleSettings } from "./options.ts";

/**
 * Sends records at recurring times. Created by `Ottla.schedule`. Any number of processes may run a schedule of the same name, and each tick
 * sends its records exactly once. After an outage the schedule fires once, however many ticks it has missed. Times follow the cluster's
 * clock, and not that of the process.
 *
 * ```ts
 * await ottla.schedule({ name: "cleanup", everyMs: 3_600_000 }).run({
 *   eachTick: ({ scheduledAt }, tx) => tx.send("cleanups", { value: scheduledAt.toISOString() }),
 * });
 * ```
 */
export class Schedule implements AsyncDisposable {
  readonly #client: ClientContext;
  readonly #settings: ScheduleSettings;
  readonly #onClosed: () => void;
  /** The call of `run` in progress. */
  #running: { readonly stop: AbortController; readonly ended: Promise<void> } | null = null;
  #closed: Promise<void> | null = null;

  /** @internal */
  constructor(client: ClientContext, options: ScheduleOptions, onClosed: (schedule: Schedule) => void) {
    this.#settings = scheduleSettings(options);
    this.#client = { ...client, callbacks: client.callbacks.child() };
    this.#onClosed = () => onClosed(this);
  }

  /**
   * Calls `eachTick` for each tick while this process is the elected one, and stands by otherwise. Resolves after `close`, after `signal`
   * aborts, or when `next` returns null. Failed ticks and outages of the cluster are logged, and retried without limit.
   * @throws OptionError for invalid options, a failure of `next`, or a topic that the schedule cannot use; ProtocolError if the cluster
   *   refuses the user, or the user lacks a permission for the schedule's topic, group or transactional id
   */
  async run(options: ScheduleRunOptions): Promise<void> {
    const action = `run schedule "${this.#settings.name}"`;
    if (this.#closed !== null) throw new ClosedError(action, "it");
    if (this.#running !== null) throw new ClosedError(action, "it", "already running");
    const settings = runSettings(this.#settings, options);
    const stop = new AbortController();
    using _ = options.signal && forwardAbort(options.signal, stop);
    this.#running = { stop, ended: runSchedule(this.#client, settings, stop.signal) };
    try {
      await this.#running.ended;
    } finally {
      this.#running = null;
    }
  }

  /**
   * Waits for the tick in progress, and hands the schedule over to another process. If `eachTick` awaits `close`, it resolves immediately,
   * and the schedule closes after that tick.
   */
  close(): Promise<void> {
    return this.#client.callbacks.waitUnlessAwaitedByCallback((this.#closed ??= this.#close()));
  }

  /** Closes the schedule, and waits for the tick in progress in any case. */
  [Symbol.asyncDispose](): Promise<void> {
    return (this.#closed ??= this.#close());
  }

  async #close(): Promise<void> {
    const { cluster, shutdown } = this.#client;
    const silence = new AbortController();
    using _ = shutdown.limitSilence((reason) => silence.abort(reason));
    this.#running?.stop.abort();
    // An error of `run` goes to the caller of `run`, so `close` ignores it.
    const ended = Promise.allSettled([this.#running?.ended]);
    try {
      await abortable(ended, silence.signal);
    } catch (error) {
      cluster.logger.warn({ schedule: this.#settings.name, error: messageOf(error) }, "the schedule was closed in the middle of a tick");
    }
    this.#onClosed();
  }
}
