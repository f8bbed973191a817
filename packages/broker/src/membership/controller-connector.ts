import { type Attributes, type Clock, delay, doublingMs, type Logger, NetworkError, type Session, stallDeadline } from "@ottla/host";
import type { DialTarget } from "./controllers.ts";

const FIRST_PAUSE_MS = 20;
const LONGEST_PAUSE_MS = 500;
/**
 * How long one step of connecting to a nearby controller may take. The operating system still accepts connections for a frozen process, and
 * this leaves time to try the other controllers.
 */
const DIAL_STEP_MS = 1000;
/** A step may take this many round trips, as TLS 1.2 does, or the first one through a proxy. */
const ROUND_TRIPS_PER_STEP = 2;
/** The round trip that is assumed while none is known and the first attempts have failed: that of the slowest supported link. */
const UNKNOWN_ROUND_TRIP_MS = 600;
/** Errors that retrying does not fix: a wrong setting, the data directory of another cluster, or another process with this node's id. */
const PERMANENT_ERRORS = new Set(["INCONSISTENT_CLUSTER_ID", "UNSUPPORTED_PROTOCOL", "INVALID_REGISTRATION"]);

export interface ControllerConnectorOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The name of the controller's service to open sessions with. */
  readonly service: string;
  /** The longest round trip between this broker and the active controller, or between controllers; null until one has answered. */
  roundTripMs(): number | null;
  /** The controllers that this broker may dial. */
  candidates(): DialTarget[];
  /** What this broker sends to a controller when it opens a session, like request headers. */
  attributes(): Attributes;
  /**
   * Uses the session until it ends or another controller should be tried. The session is closed afterwards, even if this rejects.
   * @returns whether the controller served this broker, rather than only referring it to the leader. If so, all earlier failures are
   *   forgotten
   */
  serve(session: Session, nodeId: number): Promise<boolean>;
  /** Called when every controller rejects this node with a permanent error, and none has served it before. */
  onRefused(error: NetworkError): void;
}

/**
 * Keeps a session open with one of the controllers. It tries the preferred one first, then each of the others once, then pauses and starts
 * again.
 */
export class ControllerConnector {
  readonly #options: ControllerConnectorOptions;
  readonly #stop = new AbortController();
  /** Aborts the current attempt, session or pause. */
  #interrupt = new AbortController();
  #preferred: number | null = null;
  #current: DialTarget | null = null;
  /** The candidates that have failed since the last pause. */
  readonly #failedNames = new Set<string>();
  /** The last error of each candidate. Cleared when a controller has served this broker. */
  readonly #failures = new Map<string, Error>();
  #wasEverServed = false;
  #running: Promise<void> = Promise.resolve();

  constructor(options: ControllerConnectorOptions) {
    this.#options = options;
  }

  /** Why no controller can be reached: one message for each controller that was tried. */
  get failures(): string[] {
    return [...this.#failures].map(([name, error]) => `${name}: ${error.message}`);
  }

  start(): void {
    this.#running = this.#run();
  }

  async close(): Promise<void> {
    this.#stop.abort(new Error("the broker is shutting down"));
    this.#interrupt.abort(this.#stop.signal.reason);
    await this.#running;
  }

  /** Makes this controller the next one to try, unless it has failed since the last pause. The current session continues. */
  redirect(nodeId: number): void {
    this.#preferred = nodeId;
  }

  /** Switches to this controller now, even if it has just failed. If it is the current one, its session continues. */
  prefer(nodeId: number): void {
    this.#preferred = nodeId;
    if (this.#current?.nodeId === nodeId) return;
    for (const { name, nodeId: candidate } of this.#options.candidates()) if (candidate === nodeId) this.#failedNames.delete(name);
    this.#interrupt.abort(new Error(`Switching to the controller on node ${nodeId}`));
  }

  async #run(): Promise<void> {
    const { clock } = this.#options;
    let pauses = 0;
    while (!this.#stop.signal.aborted) {
      this.#interrupt = new AbortController();
      this.#current = this.#nextCandidate();
      if (this.#current === null) {
        this.#reportIfAllRefuse();
        await delay(clock, doublingMs(++pauses, { firstMs: FIRST_PAUSE_MS, maxMs: LONGEST_PAUSE_MS }), this.#interrupt.signal).catch(
          () => {},
        );
        this.#failedNames.clear();
      } else if (await this.#attempt(this.#current, this.#interrupt.signal)) {
        pauses = 0;
      }
    }
  }

  #nextCandidate(): DialTarget | null {
    const untried = this.#options.candidates().filter(({ name }) => !this.#failedNames.has(name));
    return untried.find(({ nodeId }) => nodeId !== null && nodeId === this.#preferred) ?? untried[0] ?? null;
  }

  /** Dials one candidate and uses the session until it ends.
   * @returns whether the controller served this broker */
  async #attempt(candidate: DialTarget, interrupt: AbortSignal): Promise<boolean> {
    try {
      const session = await this.#dial(candidate, interrupt);
      const served = await this.#serve(session, candidate, interrupt);
      if (served) this.#failedNames.clear();
      // The end of a session counts as a failure, so that the other controllers are tried first, unless this connector ended it to switch
      // or to shut down.
      if (!interrupt.aborted) this.#recordFailure(candidate, new Error((await session.closed).message));
      return served;
    } catch (error) {
      if (interrupt.aborted) return false;
      const failure = error instanceof Error ? error : new Error(String(error));
      const isNew = this.#failures.get(candidate.name)?.message !== failure.message;
      this.#recordFailure(candidate, failure);
      const { logger, service } = this.#options;
      // Warn only if the controller has rejected this broker, and not if the same error repeats. BROKER_NOT_AVAILABLE does not count as a
      // rejection: the controller's node is still starting.
      const refused = error instanceof NetworkError && error.reason.kind === "rejected" && error.reason.code !== "BROKER_NOT_AVAILABLE";
      logger[refused && isNew ? "warn" : "debug"](
        { service, controller: candidate.name, err: error },
        `Cannot use the controller of ${candidate.name}, asking another one: ${failure.message}`,
      );
      return false;
    }
  }

  async #dial(candidate: DialTarget, interrupt: AbortSignal): Promise<Session> {
    const { clock, service, attributes, roundTripMs } = this.#options;
    const assumedMs = roundTripMs() ?? (this.#failures.has(candidate.name) ? UNKNOWN_ROUND_TRIP_MS : 0);
    const limit = stallDeadline(clock, DIAL_STEP_MS + ROUND_TRIPS_PER_STEP * assumedMs, `Dialling ${candidate.name}`, interrupt);
    try {
      return await candidate.dial(service, attributes(), limit.signal, () => limit.onProgress());
    } finally {
      limit.cancel();
    }
  }

  async #serve(session: Session, candidate: DialTarget, interrupt: AbortSignal): Promise<boolean> {
    const end = (): void => session.close();
    interrupt.addEventListener("abort", end, { once: true });
    try {
      if (interrupt.aborted) return false;
      const served = await this.#options.serve(session, candidate.nodeId ?? Number(session.attributes["ottla-node-id"]));
      if (served) {
        this.#wasEverServed = true;
        this.#failures.clear();
      }
      return served;
    } finally {
      interrupt.removeEventListener("abort", end);
      session.close();
    }
  }

  #recordFailure({ name, nodeId }: DialTarget, error: Error): void {
    if (nodeId === this.#preferred) this.#preferred = null;
    this.#failedNames.add(name);
    this.#failures.set(name, error);
  }

  /** Calls `onRefused` only when all controllers reject this node permanently, so that a single wrong address in the list does no harm. */
  #reportIfAllRefuse(): void {
    if (this.#wasEverServed || this.#failures.size === 0) return;
    const errors = [...this.#failures.values()];
    const [first] = errors;
    if (
      first instanceof NetworkError &&
      errors.every((error) => error instanceof NetworkError && PERMANENT_ERRORS.has(error.reason.code ?? ""))
    )
      this.#options.onRefused(first);
  }
}
