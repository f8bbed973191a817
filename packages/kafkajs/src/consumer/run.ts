import { abortable, delay, messageOf, nodeClock, onAbort } from "@ottla/runtime";
import type { TopicPartition } from "../api/client.ts";
import { KafkaJSNumberOfRetriesExceeded } from "../api/errors.ts";
import { Controls } from "./controls.ts";
import { Member, type MemberOptions } from "./member.ts";
import { watchForOutage } from "./outage.ts";

/** A chain of causes may be a cycle. */
const MAX_CAUSES = 100;

export type RunOptions = Pick<MemberOptions, "session" | "settings" | "run" | "subscription">;

/** One call of `consumer.run`. After a crash it disconnects, and starts a new member if the error allows that. */
export class Run {
  readonly controls = new Controls();
  /** Resolves at the first join, crash or stop. */
  readonly started: Promise<void>;
  /** Null while it connects, and after a crash until the restart. */
  member: Member | null = null;
  /** False after a stop, and after a crash until the restart. */
  isConsuming = false;
  hasStarted = false;
  hasEnded = false;
  /** Set while the listeners of a CRASH with `restart: true` are called. */
  isAnnouncingRestart = false;
  readonly #options: RunOptions;
  readonly #previous: Promise<void>;
  readonly #stopping = new AbortController();
  /** The cluster of the last member. */
  #clusterId: string | undefined;
  #onStarted: () => void = () => {};
  /** Resolves when the member has left its group, with the error if it has crashed. */
  #left: Promise<Error | null> = Promise.resolve(null);

  /** @param previous the last stop or disconnect, which may still wait for a callback */
  constructor(options: RunOptions, previous: Promise<void>) {
    this.#options = options;
    this.#previous = previous;
    this.started = new Promise<void>((resolve) => (this.#onStarted = resolve)).then(() => void (this.hasStarted = true));
    void this.#runAndRestart();
  }

  /** Resolves once the member has left its group. It does not wait for `restartOnFailure`, which may be what calls it. */
  async stop(): Promise<void> {
    this.isConsuming = false;
    this.#stopping.abort();
    await this.#left;
  }

  seek({ topic, partition }: TopicPartition, offset: number): void {
    const { run, subscription } = this.#options;
    // Programs pass on the -1 of a partition without a committed offset. kafkajs then skips to the end only in this case.
    const mayMeanEnd = run.autoCommit && !subscription.get(topic);
    this.controls.seeks.set(`${topic}-${partition}`, offset === -1 && !mayMeanEnd ? -2 : offset);
    void this.member?.applySeeks();
  }

  async #runAndRestart(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted && !this.hasEnded) {
      this.#left = this.#runMember();
      const error = await this.#left;
      if (error !== null) await this.#onCrash(error);
    }
    this.hasEnded = true;
    this.#onStarted();
  }

  async #runMember(): Promise<Error | null> {
    const { session } = this.#options;
    try {
      this.isConsuming = true;
      await this.#previous;
      while (this.isConsuming) {
        await abortable(this.#connect(), this.#stopping.signal);
        if (this.isConsuming) await this.#consume();
      }
      return null;
    } catch (error) {
      return this.#stopping.signal.aborted ? null : (session.translate(error) as Error);
    } finally {
      this.isConsuming = false;
      session.events.emit("STOP");
    }
  }

  async #connect(): Promise<void> {
    const { session, settings, subscription } = this.#options;
    // Health checks that have seen DISCONNECT wait for CONNECT.
    await session.connect();
    if (!this.isConsuming) return;
    const { cluster, topics } = session.connection;
    const previousId = this.#clusterId ?? cluster.id;
    this.#clusterId = cluster.id;
    if (cluster.id === previousId) return;
    const what = `The consumer has moved from cluster ${previousId} to ${cluster.id}, and continues at its group's offsets there`;
    session.logger.warn(what, { groupId: settings.client.group });
    this.controls.seeks.clear();
    // This creates topics as `subscribe` did. The member reports those that stay missing.
    await Promise.allSettled(Array.from(subscription.keys(), (name) => topics.load(name)));
  }

  /** Runs one member until the consumer is stopped or its cluster is replaced.
   * @throws the error with which the consumer crashes */
  async #consume(): Promise<void> {
    const { connection, retry } = this.#options.session;
    const ending = new AbortController();
    const signals = [this.#stopping.signal, connection.replaced];
    const stopListening = signals.map((signal) => onAbort(signal, () => ending.abort()));
    using _ = watchForOutage(connection.cluster, retry.totalMs, (error) => ending.abort(error));
    try {
      this.member = new Member({ ...this.#options, controls: this.controls, stopping: ending.signal, onJoined: this.#onStarted });
      await this.member.consume();
      ending.signal.throwIfAborted();
    } catch (error) {
      if (!signals.some(({ aborted }) => aborted)) throw error;
    } finally {
      this.member = null;
      for (const stop of stopListening) stop();
    }
  }

  async #onCrash(crash: Error & { readonly detail?: string }): Promise<void> {
    const { session, settings } = this.#options;
    const { signal } = this.#stopping;
    const groupId = settings.client.group;
    session.logger.error(`The consumer has crashed: ${crash.name}: ${crash.message}`, {
      groupId,
      detail: crash.detail,
      stack: crash.stack,
    });
    // A listener of STOP may have stopped this run, and begun another one with the same client.
    if (!signal.aborted) await session.disconnect();
    const restart = !signal.aborted && mayRecover(crash) && (await this.#wantsRestart(crash)) && !signal.aborted;
    this.hasEnded = !restart;
    this.isAnnouncingRestart = restart;
    session.events.emit("CRASH", { error: crash, groupId, restart });
    this.isAnnouncingRestart = false;
    this.#onStarted();
    if (!restart) return;
    const retryTime = crash instanceof KafkaJSNumberOfRetriesExceeded ? crash.retryTime : session.retry.waitMs(0);
    session.logger.error(`The consumer restarts in ${retryTime} ms`, { groupId, retryTime });
    await delay(nodeClock, retryTime, signal).catch(() =>
      session.logger.warn("A call of stop, disconnect or run has canceled the restart", { groupId }),
    );
  }

  async #wantsRestart(error: Error): Promise<boolean> {
    const { retry, logger } = this.#options.session;
    try {
      return !retry.restartOnFailure || (await retry.restartOnFailure(error));
    } catch (failure) {
      logger.error("restartOnFailure has thrown an error, so the consumer restarts", { error: messageOf(failure) });
      return true;
    }
  }
}

function mayRecover(error: Error): boolean {
  let origin: { cause?: unknown; retriable?: unknown } = error;
  for (let depth = 0; origin.cause && depth < MAX_CAUSES; depth++) origin = origin.cause;
  return error instanceof KafkaJSNumberOfRetriesExceeded || origin.retriable === true;
}
