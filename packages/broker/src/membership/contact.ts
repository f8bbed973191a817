import { type Clock, patienceLeftMs, type Traffic } from "@ottla/host";
import { ProtocolError } from "@ottla/protocol";

/**
 * Contact counts as lost after this many session timeouts without a message. That must be longer than an ordinary controller election,
 * during which no broker is fenced.
 */
const MAX_SILENCE_IN_SESSION_TIMEOUTS = 1.5;

/**
 * Decides whether this broker has lost contact with the controllers. A broker that is cut off from them is not told that it was fenced, so
 * it has to infer that from their silence.
 */
export class ControllerContact {
  readonly #clock: Clock;
  readonly #nodeId: number;
  readonly #maxSilenceMs: number;
  readonly #roundTripMs: () => number;
  #lastMessageMs: number;
  /** The session on which the leader has sent its last message; null once a controller has said that it does not lead. */
  #leaderTraffic: Traffic | null = null;

  /** @param roundTripMs the round trip to the controllers and between them. Elections and connecting take longer by some of these */
  constructor(clock: Clock, nodeId: number, sessionTimeoutMs: number, roundTripMs: () => number) {
    this.#roundTripMs = roundTripMs;
    this.#clock = clock;
    this.#nodeId = nodeId;
    this.#maxSilenceMs = MAX_SILENCE_IN_SESSION_TIMEOUTS * sessionTimeoutMs;
    this.#lastMessageMs = clock.monotonicMs();
  }

  /** Call this when a message from the controllers' leader arrives. From then on, each byte on its session counts as contact. */
  recordMessage(traffic: Traffic): void {
    this.#lastMessageMs = this.#clock.monotonicMs();
    this.#leaderTraffic = traffic;
  }

  /** Call this when a controller says that it does not lead. It cannot tell whether this broker was fenced, so its bytes do not count. */
  onNotLeader(): void {
    this.#leaderTraffic = null;
  }

  get lost(): boolean {
    return patienceLeftMs({ silentMs: this.#silentMs, roundTripMs: this.#roundTripMs() }, this.#maxSilenceMs) < 0;
  }

  /** Throws if contact is lost. Call this before handling a request that another broker may be able to serve instead.
   * @throws ProtocolError NOT_CONTROLLER when contact is lost */
  throwIfLost(): void {
    if (!this.lost) return;
    const seconds = (this.#silentMs / 1000).toFixed(1);
    throw new ProtocolError(
      "NOT_CONTROLLER",
      `Node ${this.#nodeId} has heard nothing from the controllers for ${seconds} s. Either this node is cut off from them, or no majority of the controllers runs; ottla cluster status tells which`,
      // Tells the client that the request has had no effect.
      { notAppended: true },
    );
  }

  get #silentMs(): number {
    return Math.min(this.#clock.monotonicMs() - this.#lastMessageMs, this.#leaderTraffic?.silentMs ?? Infinity);
  }
}
