import { type Clock, delay, doublingMs, type Logger, messageOf, NetworkError, type Session } from "@ottla/host";

const FIRST_PAUSE_MS = 50;
const LONGEST_PAUSE_MS = 1000;

export interface LeaderConnectorOptions {
  readonly leader: number;
  readonly clock: Clock;
  readonly logger: Logger;
  /** @throws Error when the leader's address is unknown, or connecting fails or stalls */
  dial(signal: AbortSignal): Promise<Session>;
}

/** Keeps a follower's replication session with one leader open, and dials it again whenever the session ends. */
export class LeaderConnector {
  readonly #options: LeaderConnectorOptions;
  readonly #serve: (session: Session) => Promise<void>;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;
  #pause: AbortController | null = null;
  #failure: string | null = null;
  #isUnreached = false;

  /** @param serve uses a session; resolves or rejects when the session has ended */
  constructor(options: LeaderConnectorOptions, serve: (session: Session) => Promise<void>) {
    this.#options = options;
    this.#serve = serve;
    this.#running = this.#run();
  }

  /** Why the last attempt failed; null while there is a session. */
  get failure(): string | null {
    return this.#failure;
  }

  /** Whether the last attempt to connect failed. The controller uses this to find brokers that others cannot reach. */
  get isUnreached(): boolean {
    return this.#isUnreached;
  }

  get stopped(): boolean {
    return this.#stop.signal.aborted;
  }

  /** Ends the backoff and dials again at once, because the leader may be reachable now. */
  redialNow(): void {
    this.#pause?.abort();
  }

  stop(): void {
    this.#stop.abort(new Error("this broker no longer follows any partition of that leader"));
  }

  /** Resolves when the last attempt or session has ended, after {@link stop}. */
  get whenStopped(): Promise<void> {
    return this.#running;
  }

  async #run(): Promise<void> {
    const { clock, logger, leader, dial } = this.#options;
    let pauses = 0;
    while (!this.stopped) {
      try {
        const session = await dial(this.#stop.signal);
        if (this.stopped) return session.close();
        this.#failure = null;
        this.#isUnreached = false;
        const startedMs = clock.monotonicMs();
        await this.#serve(session);
        // Only a session that has lasted resets the backoff, so that a leader which closes each session at once is not dialled in a tight
        // loop.
        if (clock.monotonicMs() - startedMs >= LONGEST_PAUSE_MS) pauses = 0;
      } catch (error) {
        if (this.stopped) return;
        const isNetworkError = error instanceof NetworkError;
        this.#failure = `broker ${leader}, its leader, cannot be followed: ${messageOf(error)}`;
        // STALE_BROKER_EPOCH does not count: the leader was reached, and only has not learned yet that this broker has restarted.
        this.#isUnreached = !(isNetworkError && error.reason.kind === "rejected" && error.reason.code === "STALE_BROKER_EPOCH");
        logger[isNetworkError ? "debug" : "warn"](
          { leader, err: error },
          `Cannot follow broker ${leader}, which leads some partitions; dialling it again`,
        );
      }
      await this.#backOff(doublingMs(++pauses, { firstMs: FIRST_PAUSE_MS, maxMs: LONGEST_PAUSE_MS }));
    }
  }

  async #backOff(ms: number): Promise<void> {
    this.#pause = new AbortController();
    const wake = (): void => this.#pause?.abort();
    this.#stop.signal.addEventListener("abort", wake, { once: true });
    await delay(this.#options.clock, ms, this.#pause.signal).catch(() => {});
    this.#stop.signal.removeEventListener("abort", wake);
    this.#pause = null;
  }
}
