import { once } from "node:events";
import { median } from "../report.ts";
import { type Cost, type Entry, type Place, type Side, Trial } from "./trial.ts";

const SIDE_DEADLINE_MS = 60_000;

export interface Plan extends Place {
  readonly scale: number;
  readonly partitions: readonly number[];
}

/** The medians of an entry's rounds on one input. */
export interface Comparison {
  readonly entry: Entry;
  readonly count: number;
  readonly partitions: number;
  readonly rounds: number;
  readonly ours: Cost;
  readonly plain: Cost;
  readonly ratio: Cost;
}

interface Pair {
  readonly ours: Cost;
  readonly plain: Cost;
}

/** The rounds of one entry. */
export class Measurement {
  readonly entry: Entry;
  /** How long the last round took, with its preparations and checks. */
  roundMs = 0;
  readonly #plan: Plan;
  readonly #inputs: { readonly count: number; readonly partitions: number; readonly pairs: Pair[] }[];

  constructor(entry: Entry, plan: Plan) {
    this.entry = entry;
    this.#plan = plan;
    this.#inputs = entry.counts.flatMap((count) =>
      (entry.ignoresPartitions ? [1] : plan.partitions).map((partitions) => ({
        count: Math.ceil(count * plan.scale),
        partitions,
        pairs: [],
      })),
    );
  }

  /** Compares the sides once on every input. */
  async runRound(round: number): Promise<void> {
    const [entry, plan] = [this.entry, this.#plan];
    // This warms up both sides, so that neither pays for loading and compiling what they share.
    if (round === 0) await runPair(entry, plan, Math.ceil((Math.max(...entry.counts) * plan.scale) / 10), 1, true);
    const startMs = performance.now();
    for (const { count, partitions, pairs } of this.#inputs) pairs.push(await runPair(entry, plan, count, partitions, round % 2 === 0));
    this.roundMs = performance.now() - startMs;
  }

  comparisons(): Comparison[] {
    return this.#inputs.map(({ count, partitions, pairs }) => ({
      entry: this.entry,
      count,
      partitions,
      rounds: pairs.length,
      ours: medianCost(pairs.map(({ ours }) => ours)),
      plain: medianCost(pairs.map(({ plain }) => plain)),
      ratio: medianCost(pairs.map(({ ours, plain }) => ({ wallMs: ours.wallMs / plain.wallMs, cpuMs: ours.cpuMs / plain.cpuMs }))),
    }));
  }
}

async function runPair(entry: Entry, place: Place, count: number, partitions: number, oursFirst: boolean): Promise<Pair> {
  const first = await runSide(oursFirst ? entry.ours : entry.plain, place, count, partitions);
  const second = await runSide(oursFirst ? entry.plain : entry.ours, place, count, partitions);
  const [ours, plain] = oursFirst ? [first, second] : [second, first];
  const differsAt = ours.done.findIndex((item, at) => item !== plain.done[at]);
  if (ours.done.length === 0 || ours.done.length !== plain.done.length || differsAt >= 0)
    throw new Error(
      `With an input of ${count} on ${partitions} partitions, the interface has ${ours.done.length} results and its alternative ` +
        `${plain.done.length}${differsAt >= 0 ? `, and ${ours.done[differsAt]} differs from ${plain.done[differsAt]}` : ""}`,
    );
  return { ours: ours.cost, plain: plain.cost };
}

async function runSide(side: Side, place: Place, count: number, partitions: number): Promise<{ cost: Cost; done: string[] }> {
  await using trial = new Trial(place, count, partitions);
  await trial.ottla.connect();
  const late = once(AbortSignal.timeout(SIDE_DEADLINE_MS), "abort").then(() => null);
  const done = await Promise.race([side(trial), late]);
  if (done === null) throw new Error(`With an input of ${count} on ${partitions} partitions, a side took over ${SIDE_DEADLINE_MS} ms`);
  return { cost: trial.cost, done: done.toSorted() };
}

function medianCost(costs: readonly Cost[]): Cost {
  return { wallMs: median(costs.map(({ wallMs }) => wallMs)), cpuMs: median(costs.map(({ cpuMs }) => cpuMs)) };
}
