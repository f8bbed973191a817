import { abortable, delay, messageOf, nodeClock } from "@ottla/runtime";
import type { TopicPartition } from "../api/client.ts";
import { KafkaJSNumberOfRetriesExceeded } from "../api/errors.ts";
import { Controls } from "./controls.ts";
import { Member, type MemberOptions } from "./member.ts";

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
      // Health checks that have seen DISCONNECT wait for CONNECT.
      if (this.isConsuming) await abortable(session.connect(), this.#stopping.signal);
      if (!this.isConsuming) return null;
      this.member = new Member({ ...this.#options, controls: this.controls, stopping: this.#stopping.signal, onJoined: this.#onStarted });
      await this.member.consume();
      return null;
    } catch (error) {
      return this.#stopping.signal.aborted ? null : (session.translate(error) as Error);
    } finally {
      this.isConsuming = false;
      this.member = null;
      session.events.emit("STOP");
    }
  }

  async #onCrash(crash: Error): Promise<void> {
    const { session, settings } = this.#options;
    const { signal } = this.#stopping;
    const groupId = settings.client.group;
    session.logger.error(`The consumer has crashed: ${crash.name}: ${crash.message}`, { groupId, stack: crash.stack });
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
