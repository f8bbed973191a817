import { delay, messageOf, nodeClock } from "@ottla/runtime";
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
  /** Null after a crash, until the restart. */
  member: Member | null = null;
  hasEnded = false;
  readonly #options: RunOptions;
  readonly #stopping = new AbortController();
  #onStarted: () => void = () => {};
  /** Resolves when the member has left its group, with the error if it has crashed. */
  #left: Promise<Error | null> = Promise.resolve(null);

  constructor(options: RunOptions) {
    this.#options = options;
    this.started = new Promise((resolve) => (this.#onStarted = resolve));
    void this.#runAndRestart();
  }

  /** Resolves once the member has left its group. It does not wait for `restartOnFailure`, which may be what calls it. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#left;
  }

  async #runAndRestart(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted && !this.hasEnded) {
      this.#left = this.#runMember();
      const error = await this.#left;
      if (error !== null && !signal.aborted) await this.#onCrash(error);
    }
    this.hasEnded = true;
    this.#onStarted();
  }

  async #runMember(): Promise<Error | null> {
    const { session } = this.#options;
    try {
      this.member = new Member({ ...this.#options, controls: this.controls, stopping: this.#stopping.signal, onJoined: this.#onStarted });
      await this.member.consume();
      return null;
    } catch (error) {
      return session.translate(error) as Error;
    } finally {
      this.member = null;
      session.events.emit("STOP");
    }
  }

  async #onCrash(error: Error): Promise<void> {
    const { session, settings } = this.#options;
    const { signal } = this.#stopping;
    const groupId = settings.client.group;
    session.logger.error(`The consumer has crashed: ${error.name}: ${error.message}`, { groupId, stack: error.stack });
    await session.disconnect();
    const restart = mayRecover(error) && (await this.#wantsRestart(error)) && !signal.aborted;
    this.hasEnded = !restart;
    session.events.emit("CRASH", { error, groupId, restart });
    this.#onStarted();
    if (!restart) return;
    const retryTime = error instanceof KafkaJSNumberOfRetriesExceeded ? error.retryTime : session.retry.waitMs(0);
    session.logger.error(`The consumer restarts in ${retryTime} ms`, { groupId, retryTime });
    await delay(nodeClock, retryTime, signal).catch(() => {});
    // Health checks that have seen DISCONNECT wait for CONNECT. If no broker responds, the join fails too, and is reported.
    if (!signal.aborted) await session.connect().catch(() => {});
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
