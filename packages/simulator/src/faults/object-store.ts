import { type Clock, delay, type MemoryObjectStores, type ObjectFault, type Random } from "@ottla/host";
import type { SlowLink } from "../cluster/link-scenario.ts";
import { pick } from "../pick.ts";
import type { Trace } from "../trace.ts";

/** When a request that hangs times out. */
export const STORE_DEADLINE_MS = 3_000;

type Condition = "healthy" | "flaky" | "slow" | "down" | "silent";

/** Makes the object store slow, failing or silent for a while, for all nodes or for one. */
export class StoreFaults {
  /** What the store does to requests now. */
  condition: Condition = "healthy";
  /** The only machine that is affected; null for all. */
  #hostName: string | null = null;
  /** From each node to the store; null for a fast link. */
  link: SlowLink | null;
  readonly #random: Random;

  constructor(stores: MemoryObjectStores, random: Random, link: SlowLink | null) {
    this.link = link;
    this.#random = random;
    stores.deadlineMs = STORE_DEADLINE_MS;
    stores.pageSize = pick(random, [7, 1000]);
  }

  /** Changes the condition at random times, and leaves the store healthy after `forMs`. */
  async run(clock: Clock, trace: Trace, hostNames: readonly string[], forMs: number): Promise<void> {
    const random = this.#random;
    const untilMs = clock.monotonicMs() + forMs;
    while (clock.monotonicMs() < untilMs) {
      this.condition = pick(random, ["healthy", "healthy", "healthy", "healthy", "flaky", "flaky", "slow", "slow", "down", "silent"]);
      this.#hostName = random.below(2) === 0 ? null : (hostNames[random.below(hostNames.length)] ?? null);
      trace.note(`the object store is ${this.condition} for ${this.#hostName ?? "all nodes"}`);
      await delay(clock, Math.min(untilMs - clock.monotonicMs(), 200 + random.below(random.below(5) === 0 ? 15_000 : 5_000)));
    }
    this.condition = "healthy";
    this.#hostName = null;
    trace.note("the object store is healed");
  }

  faultFor(hostName: string): ObjectFault | null {
    const random = this.#random;
    if (this.condition === "healthy" || (this.#hostName ?? hostName) !== hostName) return this.#succeed(0);
    if (this.condition === "down") return "fail";
    if (this.condition === "silent") return "hang";
    if (this.condition === "slow") return this.#succeed(random.below(1_500));
    if (random.below(3) > 0) return this.#succeed(0);
    return pick<ObjectFault>(random, ["fail", "refuse", "hang", "lose-answer", "lose-answer", { lateMs: random.below(STORE_DEADLINE_MS) }]);
  }

  /** Lets a request succeed after this delay, and after the time that its link needs. */
  #succeed(slowMs: number): ObjectFault {
    const { link } = this;
    return link === null ? { slowMs } : { slowMs: slowMs + link.roundTripMs, bytesPerSecond: link.bytesPerSecond };
  }
}
