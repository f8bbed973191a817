import type { SlowLink } from "../cluster/link-scenario.ts";
import { Violation } from "../invariants/violation.ts";

/** The time that work gets for connecting, for starting small and for its own pauses, in addition to that for its bytes. */
const GRACE_MS = 5_000;
const GRACE_ROUND_TRIPS = 15;
/** The work as a whole must use at least one part in this many of the bandwidth. */
const MAX_SLOWDOWN = 3;
/** What a link carries that is not work, such as heartbeats and metadata. */
const BACKGROUND_BYTES_PER_SECOND = 2_000;

/** The size of some work behind a link. */
export interface WorkSize {
  /** What has to cross the link. */
  readonly usefulBytes: number;
  /** The most of it that can be on its way before any progress shows, such as one batch for each client. */
  readonly stepBytes: number;
  /** The round trips that the work needs before it can begin, besides those for connecting. */
  readonly setupRoundTrips?: number;
}

/** What was observed after some more time. */
export interface LinkSample {
  readonly elapsedMs: number;
  /** The bandwidth during that time. */
  readonly bytesPerSecond: number;
  /** All that the link has carried since the work began. */
  readonly carriedBytes: number;
  /** A number that rises when the work advances. */
  readonly progress: number;
}

/**
 * Checks that work behind a slow link advances (N1 of docs/internals/invariants.md), and that the link carries at most twice the useful
 * bytes (N2). Time is counted in the bytes that the link could have carried, so the limits stretch while its bandwidth is lower.
 */
export class LinkWatch {
  readonly #size: WorkSize;
  #graceBytes: number;
  readonly #graceBytesPerConnect: number;
  #elapsedMs = 0;
  #capacityBytes = 0;
  #lastAdvance = { progress: 0, elapsedMs: 0, capacityBytes: 0 };

  constructor({ roundTripMs, queueMs, bytesPerSecond }: SlowLink, size: WorkSize) {
    this.#size = size;
    this.#graceBytesPerConnect = (bytesPerSecond * (GRACE_MS + GRACE_ROUND_TRIPS * (roundTripMs + queueMs))) / 1000;
    this.#graceBytes = this.#graceBytesPerConnect + (bytesPerSecond * (size.setupRoundTrips ?? 0) * roundTripMs) / 1000;
  }

  /** Called when the connections were reset. The work has to connect and start small again. */
  onReset(): void {
    this.#graceBytes += this.#graceBytesPerConnect;
  }

  /** @throws Violation */
  check({ elapsedMs, bytesPerSecond, carriedBytes, progress }: LinkSample): void {
    const { usefulBytes, stepBytes } = this.#size;
    this.#elapsedMs += elapsedMs;
    this.#capacityBytes += (bytesPerSecond * elapsedMs) / 1000;
    if (progress > this.#lastAdvance.progress)
      this.#lastAdvance = { progress, elapsedMs: this.#elapsedMs, capacityBytes: this.#capacityBytes };
    const carried = `the link has carried ${carriedBytes} bytes in ${this.#elapsedMs} ms, for ${usefulBytes} useful bytes`;
    if (carriedBytes > 2 * usefulBytes + (BACKGROUND_BYTES_PER_SECOND * this.#elapsedMs) / 1000) throw new Violation("N2", carried);
    if (this.#capacityBytes - this.#lastAdvance.capacityBytes > MAX_SLOWDOWN * stepBytes + this.#graceBytes)
      throw new Violation("N1", `the work has not advanced for ${this.#elapsedMs - this.#lastAdvance.elapsedMs} ms; ${carried}`);
    if (this.#capacityBytes > MAX_SLOWDOWN * usefulBytes + this.#graceBytes) throw new Violation("N1", `the work is not done; ${carried}`);
  }
}
