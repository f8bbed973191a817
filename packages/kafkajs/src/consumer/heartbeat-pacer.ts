import { performance } from "node:perf_hooks";
import { setImmediate } from "node:timers/promises";

const INTERVAL_MS = 100;

/** Heartbeats run in the background, but callbacks that compute and do no I/O would keep the event loop from ever getting to them. */
export class HeartbeatPacer {
  readonly #confirmMembership: () => Promise<void>;
  #dueMs = 0;

  constructor(confirmMembership: () => Promise<void>) {
    this.#confirmMembership = confirmMembership;
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueMs;
  }

  /** Lets the event loop turn, and waits for a heartbeat if several are overdue.
   * @throws KafkaJSProtocolError if the group has removed the member */
  async makeWay(): Promise<void> {
    await setImmediate();
    await this.#confirmMembership();
    this.#dueMs = performance.now() + INTERVAL_MS;
  }
}
