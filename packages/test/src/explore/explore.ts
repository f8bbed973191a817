import type { ImitatedCluster } from "@ottla/testbed";
import { type AnyTopic, checkImitated, type TopicOptions } from "../options.ts";
import { runningTestLimitMs } from "../runners/find-runner.ts";
import { TIMEOUT_MARGIN } from "../runners/runner.ts";
import type { Scenario } from "./seed-run.ts";

export interface ExploreOptions {
  /** Topics to create at the start. A check can read a typed topic whose codecs need the schema registry only if it is listed here. */
  readonly topics: readonly (AnyTopic | TopicOptions)[];
  /** How many seeds to try, from `firstSeed` on. 100 by default. */
  readonly seeds?: number;
  /** 1 by default. */
  readonly firstSeed?: number;
  /**
   * The time budget in real seconds: no further seed starts after it. 30 by default. Give the test a longer timeout than that: otherwise
   * fewer seeds are run, with a warning.
   */
  readonly seconds?: number;
  /** How long faults are injected in each run, in virtual seconds. 10 by default. */
  readonly faultSeconds?: number;
  /** 3 by default. */
  readonly brokers?: number;
  /** Makes the brokers imitate another cluster, and the programs speak Kafka's protocol. By default they speak gRPC. */
  readonly imitate?: ImitatedCluster;
}

export interface Explored {
  /** How many seeds were run. */
  readonly seeds: number;
}

/** How many of the last events a report shows. */
const SHOWN_EVENTS = 25;
/** The environment variable that selects a single seed to run. */
const SEED_VARIABLE = "OTTLA_SEED";

/**
 * Runs a scenario on simulated machines once for each seed, while processes crash, brokers die and packets are late, and then runs its
 * checks. Time is virtual, so an hour of waiting takes no time, and a seed that fails does so every time.
 * @throws Error with the seed, the check that failed, and the events before it
 */
export async function explore(options: ExploreOptions, scenario: Scenario): Promise<Explored> {
  const startMs = performance.now();
  const testLimitMs = runningTestLimitMs();
  // Imported lazily, so that tests without `explore` do not load the simulator.
  const [{ SeedRun }, { installVirtualGlobals }] = await Promise.all([import("./seed-run.ts"), import("./virtual-globals.ts")]);
  const { topics, firstSeed = 1, seeds = 100, seconds = 30, faultSeconds = 10, brokers = 3, imitate } = options;
  checkImitated(imitate ?? null);
  const onlySeed = process.env[SEED_VARIABLE];
  const [from, count] = onlySeed === undefined ? [firstSeed, seeds] : [Number(onlySeed), 1];
  const untilMs = performance.now() + 1000 * seconds;
  // Inside simulated processes, this replaces the global clock, timers and random numbers with simulated ones.
  using _virtual = installVirtualGlobals();
  let [tried, longestMs] = [0, 0];
  for (let seed = from; seed < from + count && (tried === 0 || performance.now() < untilMs); seed++, tried++) {
    const seedStartMs = performance.now();
    if (tried > 0 && seedStartMs + 2 * longestMs > startMs + testLimitMs * (1 - TIMEOUT_MARGIN)) {
      process.emitWarning(
        `explore has run only ${tried} of ${count} seeds, because the test times out after ${testLimitMs / 1000} s. Give the test a timeout of ${2000 * seconds} ms`,
        { code: "OTTLA_EXPLORE_CUT_SHORT" },
      );
      break;
    }
    const failure = await new SeedRun(seed, { brokers, topics, imitate, faultsMs: 1000 * faultSeconds }).run(scenario);
    longestMs = Math.max(longestMs, performance.now() - seedStartMs);
    if (failure === null) continue;
    const events = failure.events.slice(-SHOWN_EVENTS).map((event) => `  ${event}`);
    const more = failure.events.length > SHOWN_EVENTS ? [`  … ${failure.events.length - SHOWN_EVENTS} earlier events`] : [];
    throw new Error(
      [`Seed ${seed}: ${failure.text}`, "", "What happened:", ...more, ...events, "", `To reproduce: ${SEED_VARIABLE}=${seed}`].join("\n"),
      { cause: failure.cause },
    );
  }
  return { seeds: tried };
}
