import { delay, memoryHost, type MemoryHost, SeededRandom } from "@ottla/host";
import { Violation } from "../invariants/violation.ts";
import { StepLimit } from "../step-limit.ts";
import { type Kept, Trace } from "../trace.ts";
import { type IncidentScenario, RETENTION_MS } from "./incident-scenario.ts";
import { WatchedStore } from "./watched-store.ts";

const POLL_EVERY_MS = 100;
const WAIT_MS = 30_000;
const RUN_MS = 900_000;

/** What all sites of a run with incidents share: the time, chance, and the object stores. */
export class World {
  readonly scenario: IncidentScenario;
  readonly driver: MemoryHost;
  readonly random: SeededRandom;
  readonly trace: Trace;
  readonly stepLimit: StepLimit;
  /** By URL. */
  readonly stores = new Map<string, WatchedStore>();
  readonly #endings: (() => void)[] = [];
  #failure: Error | null = null;

  constructor(scenario: IncidentScenario, kept: Kept) {
    this.scenario = scenario;
    this.random = new SeededRandom(scenario.seed);
    this.driver = memoryHost({ seed: scenario.seed, hostName: "driver" });
    this.trace = new Trace(this.driver.clock, kept);
    this.stepLimit = new StepLimit(this.driver.clock);
  }

  /** Lets the time pass until the work is done.
   * @throws what the work throws, or {@link fail} was given */
  async run(work: () => Promise<void>): Promise<void> {
    let isOver = false;
    const done = work().finally(() => (isOver = true));
    done.catch(() => {});
    try {
      await this.driver.clock.runUntil(() => {
        this.stepLimit.count();
        if (this.#failure !== null) throw this.#failure;
        return isOver;
      }, RUN_MS);
      await done;
    } finally {
      for (const end of this.#endings) end();
    }
  }

  /** Ends the run after the present step, since a node's own code may be the caller. */
  fail(error: Error): void {
    this.#failure ??= error;
  }

  onEnd(end: () => void): void {
    this.#endings.push(end);
  }

  newStore(): WatchedStore {
    const { driver, trace } = this;
    const url = `memory://store${this.stores.size + 1}`;
    const store = new WatchedStore({ url, driver, trace, retentionMs: RETENTION_MS, report: (violation) => this.fail(violation) });
    this.stores.set(url, store);
    return store;
  }

  pause(ms: number): Promise<void> {
    return delay(this.driver.clock, ms);
  }

  /** @param whyNot returns null once the condition holds
   * @throws Violation of the invariant if that takes too long */
  async until(invariant: string, whyNot: () => string | null | Promise<string | null>): Promise<void> {
    const { clock } = this.driver;
    const untilMs = clock.monotonicMs() + WAIT_MS;
    for (let why = await whyNot(); why !== null; why = await whyNot()) {
      if (clock.monotonicMs() > untilMs) throw new Violation(invariant, `${why}, even after ${WAIT_MS} ms`);
      // A condition that takes long is mostly violated, and some are costly to ask for.
      await this.pause(Math.max(POLL_EVERY_MS, (clock.monotonicMs() + WAIT_MS - untilMs) / 10));
    }
  }
}
