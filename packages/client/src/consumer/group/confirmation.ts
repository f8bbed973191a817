import type { Clock } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";

/** After this number of heartbeat intervals without an answer, the group may have given the partitions of the member to others. */
const MAX_UNCONFIRMED_INTERVALS = 3;

/** When the group last confirmed a membership: the send time of the last request that succeeded. */
export class Confirmation {
  readonly #cluster: Cluster;
  readonly #clock: Clock;
  #last = { monotonicMs: Number.NEGATIVE_INFINITY, wallMs: 0 };

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#clock = cluster.host.clock;
  }

  /** Called before a request is sent.
   * @returns a function to call if the response confirms the membership */
  begin(): () => void {
    const sent = { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.wallMs() };
    return () => {
      if (sent.monotonicMs >= this.#last.monotonicMs) this.#last = sent;
    };
  }

  get ageMs(): number {
    return this.#clock.monotonicMs() - this.#last.monotonicMs;
  }

  /** Also looks at the wall clock, because only that goes on while a machine sleeps. */
  isDoubtful(intervalMs: number): boolean {
    // A confirmation is a round trip old when it arrives, so with a shorter limit a distant member would never have one.
    const limitMs = Math.max(MAX_UNCONFIRMED_INTERVALS * intervalMs, this.#cluster.withRoundTrips(0));
    return Math.max(this.ageMs, this.#clock.wallMs() - this.#last.wallMs) > limitMs;
  }
}
