import { delay, memoryHost, type MemoryHost, SeededRandom } from "@ottla/host";
import { Violation } from "./invariants/violation.ts";
import type { SimulationOptions, SimulationReport } from "./report.ts";
import { drawScenario } from "./scenario.ts";
import { StepLimit } from "./step-limit.ts";
import { type Kept, Trace, withCauses } from "./trace.ts";

const POLL_EVERY_MS = 100;
const WAIT_MS = 30_000;
const RUN_MS = 1_800_000;

/** The clock and the random numbers for a part of a seed's run that has clusters of its own: the incidents, or the bulk transfers. */
export class SideRun {
  readonly driver: MemoryHost;
  readonly random: SeededRandom;
  readonly trace: Trace;
  readonly #stepLimit: StepLimit;
  readonly #endings: (() => void)[] = [];
  readonly #findings: SimulationReport["findings"][number][] = [];
  #failure: Error | null = null;

  constructor(seed: number, kept: Kept) {
    this.random = new SeededRandom(seed);
    this.driver = memoryHost({ seed, hostName: "driver" });
    this.trace = new Trace(this.driver.clock, kept);
    this.#stepLimit = new StepLimit(this.driver.clock);
  }

  /** Lets the time pass until the work is done. What the work throws, or {@link fail} is given, becomes the finding of the report.
   * @param where describes the present stage of the work, for that finding */
  async run(work: () => Promise<void>, where: () => string): Promise<void> {
    let isOver = false;
    const done = work().finally(() => (isOver = true));
    done.catch(() => {});
    try {
      await this.driver.clock.runUntil(() => {
        this.#stepLimit.count();
        if (this.#failure !== null) throw this.#failure;
        return isOver;
      }, RUN_MS);
      await done;
    } catch (error) {
      if (error instanceof Violation) this.#findings.push({ kind: error.invariant, text: `${error.message} (${where()})` });
      else
        this.#findings.push({ kind: "stopped", text: `${withCauses(error)} (${where()})\n${error instanceof Error ? error.stack : ""}` });
    } finally {
      for (const end of this.#endings) end();
    }
  }

  report(options: SimulationOptions, results: Pick<SimulationReport, "acknowledged" | "read" | "figures">): SimulationReport {
    const { trace } = this;
    return {
      ...results,
      seed: options.seed,
      scenario: drawScenario(options),
      findings: this.#findings,
      hash: trace.hash,
      steps: this.#stepLimit.steps,
      virtualMs: this.driver.clock.monotonicMs(),
      sent: results.acknowledged,
      frames: trace.frames,
      lines: trace.lines,
      errors: new Map(),
      history: null,
    };
  }

  /** Ends the run after the present step, since a node's own code may be the caller. */
  fail(error: Error): void {
    this.#failure ??= error;
  }

  onEnd(end: () => void): void {
    this.#endings.push(end);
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
      // Poll less often as time passes: a condition that has not held for long will probably never hold, and some checks are costly.
      await this.pause(Math.max(POLL_EVERY_MS, (clock.monotonicMs() + WAIT_MS - untilMs) / 10));
    }
  }
}

/** Adds the report of a side run to that of the seed's earlier parts, which have no findings. */
export function joinReports(
  report: SimulationReport,
  { findings, hash, steps, virtualMs, figures, lines }: SimulationReport,
): SimulationReport {
  return {
    ...report,
    findings,
    hash: (BigInt(`0x${report.hash}`) ^ BigInt(`0x${hash}`)).toString(16).padStart(hash.length, "0"),
    steps: report.steps + steps,
    virtualMs: report.virtualMs + virtualMs,
    figures: [...report.figures, ...figures],
    lines: [...report.lines, ...lines],
  };
}
