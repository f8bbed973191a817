import type { KeepUnsynced, MemoryHost } from "@ottla/host";
import { seeded } from "../support/seeded.ts";
import { CODES, type FailureCode, tryDiskFailure } from "./disk-failure.ts";
import { changesDisk, type BrokenBuild } from "./play-load.ts";
import { type CutPoint, recordLoad, type RecordedLoad } from "./record-load.ts";
import { type LaterCuts, tryRecovery } from "./recovery.ts";
import type { Finding } from "./findings.ts";
import { World } from "./world.ts";

/** What happens at the n-th disk operation of the load. Trials have names, by which they can be repeated. */
export type Trial =
  /** The power fails. `draw` distinguishes random choices of the unsynced data that the disk keeps. */
  | { readonly kind: "cut"; readonly n: number; readonly keep: KeepUnsynced; readonly draw: number }
  /** The process is killed. The power fails later. */
  | { readonly kind: "kill"; readonly n: number }
  /** The power fails, and again at the m-th operation of the recovery. */
  | { readonly kind: "recovery"; readonly n: number; readonly m: number; readonly keep: KeepUnsynced }
  /** The operation fails. */
  | { readonly kind: "failure"; readonly n: number; readonly code: FailureCode };

export interface TrialResult {
  readonly acknowledged: number;
  readonly findings: readonly Finding[];
}

/** How many random choices of the kept data are tried at each operation. */
const DRAWS = 3;
/** At every 60th operation there are also trials that cut the power at each operation of the recovery. */
const RECOVERY_EVERY = 60;
/** About the highest number of operations of a recovery. */
const RECOVERY_OPERATIONS = 60;
/** The last power failure comes at one of the first so many operations of the new load. */
const LATER_OPERATIONS = 30;
/**
 * The seeds of restarted machines begin here. They differ from the seeds of loads, because ids that are drawn before and after a restart
 * must differ.
 */
const RESTART_SEEDS = 2 ** 40;

export function trialName(trial: Trial): string {
  switch (trial.kind) {
    case "cut":
      return `cut/${trial.n}/${trial.keep}/${trial.draw}`;
    case "kill":
      return `kill/${trial.n}`;
    case "recovery":
      return `recovery/${trial.n}/${trial.m}/${trial.keep}`;
    case "failure":
      return `failure/${trial.n}/${trial.code}`;
  }
}

/** All trials of one seed. The load is run once and recorded, and each trial continues from one of its operations. */
export class Trials {
  readonly seed: number;
  readonly all: readonly Trial[];
  readonly #recorded: RecordedLoad;

  private constructor(seed: number, recorded: RecordedLoad, all: readonly Trial[]) {
    this.seed = seed;
    this.#recorded = recorded;
    this.all = all;
  }

  static async of(seed: number, sabotage: BrokenBuild | null): Promise<Trials> {
    const recorded = await recordLoad(seed, sabotage);
    const all: Trial[] = [];
    for (const { n } of recorded.cutPoints) {
      all.push({ kind: "cut", n, keep: "none", draw: 0 }, { kind: "cut", n, keep: "all", draw: 0 });
      for (let draw = 1; draw <= DRAWS; draw += 1) all.push({ kind: "cut", n, keep: "random", draw });
      all.push({ kind: "kill", n });
      if (sabotage === null) all.push({ kind: "failure", n, code: CODES[(n + seed) % CODES.length] ?? "EIO" });
    }
    // A broken build may not recover at all.
    for (let n = 1 + (seed % RECOVERY_EVERY); sabotage === null && n <= recorded.cutPoints.length; n += RECOVERY_EVERY) {
      const operations = await recoveryOperations(recorded.cutPoints[n - 1]!, seed);
      for (let m = 1; m <= operations; m += 1)
        all.push({ kind: "recovery", n, m, keep: "none" }, { kind: "recovery", n, m, keep: "random" });
    }
    return new Trials(seed, recorded, all);
  }

  get operations(): number {
    return this.#recorded.cutPoints.length;
  }

  describe(trial: Trial): string {
    const { operation, path } = this.#cutPoint(trial.n);
    return `${trialName(trial)}, at "${operation}" of ${path}`;
  }

  async run(trial: Trial): Promise<TrialResult> {
    if (trial.kind === "failure") return tryDiskFailure(this.seed, trial.n, trial.code);
    const random = seeded(
      this.seed * 1_000_003 + trial.n * 101 + (trial.kind === "recovery" ? trial.m : trial.kind === "cut" ? trial.draw : 0),
    );
    const point = this.#cutPoint(trial.n);
    const duringLoad = 1 + random(LATER_OPERATIONS);
    switch (trial.kind) {
      case "cut": {
        const duringRecovery = trial.draw % 2 === 1 ? 1 + random(RECOVERY_OPERATIONS) : null;
        const machine = point.image.boot({ keep: trial.keep, seed: RESTART_SEEDS + random(2 ** 31) });
        return this.#recover(point, machine, { duringRecovery, duringLoad, keep: trial.draw === 0 ? "none" : "random" });
      }
      case "kill":
        return this.#recover(point, point.image.killed({ seed: RESTART_SEEDS + random(2 ** 31) }), {
          duringRecovery: null,
          duringLoad,
          keep: "none",
        });
      case "recovery": {
        const machine = point.image.boot({ keep: "random", seed: RESTART_SEEDS + this.seed });
        return this.#recover(point, machine, { duringRecovery: trial.m, duringLoad, keep: trial.keep });
      }
    }
  }

  async #recover({ moment }: CutPoint, machine: MemoryHost, rest: LaterCuts): Promise<TrialResult> {
    const journal = this.#recorded.journal.at(moment);
    const { acknowledged } = journal;
    return { acknowledged, findings: await tryRecovery({ machine, journal, written: this.#recorded.written, moment }, rest) };
  }

  #cutPoint(n: number): CutPoint {
    const point = this.#recorded.cutPoints[n - 1];
    if (point === undefined) throw new Error(`Operation ${n} does not exist: the load of seed ${this.seed} has ${this.operations}`);
    return point;
  }
}

/** How many disk operations the recovery from a power failure has; 0 if the node does not recover. */
async function recoveryOperations({ image }: CutPoint, seed: number): Promise<number> {
  const machine = image.boot({ keep: "random", seed: RESTART_SEEDS + seed });
  const world = new World(machine);
  let operations = 0;
  machine.disk.fault = (operation) => {
    if (changesDisk(operation)) operations += 1;
  };
  try {
    await world.run(world.startNode());
    return operations;
  } catch {
    return 0;
  }
}
