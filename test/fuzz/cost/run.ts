// The process with the small heap. It tells its parent of each case before it begins, because it may not survive it.
import { drawOf } from "../draw.ts";
import { startFixture } from "./fixture.ts";
import type { CostTarget } from "./target.ts";
import { costTargets } from "./targets.ts";

export interface CostOptions {
  readonly seed: number;
  readonly dataDir: string;
  /** Null for all. */
  readonly target: string | null;
  readonly from: number;
  readonly until: number;
}

/** Covers compiling the code and a full garbage collection. */
const BASE_MS = 1000;
/** The dearest linear input is a record in each byte. Quadratic time exceeds this from about 30 KB on. */
const MS_PER_BYTE = 0.02;
/** Short inputs try many shapes, medium ones show quadratic time, and long ones show an object for each byte. */
const SIZES = [100, 100, 100, 2000, 2000, 30_000, 30_000, 100_000, 100_000, 4_000_000];

async function runCases(target: CostTarget, { seed, from, until }: CostOptions): Promise<void> {
  let [totalMs, mostShare] = [0, 0];
  const kept = target.kept ?? [];
  const end = until - from === 1 ? until : until + kept.length;
  for (let index = from; index < end; index++) {
    await new Promise((sent) => process.send?.(`--target ${target.name} --case ${index}`, sent));
    const draw = drawOf(seed, target.name, index);
    const text = kept[index]?.();
    const input = text === undefined ? await target.input(draw, SIZES[draw.below(SIZES.length)] ?? 0) : Buffer.from(text);
    const before = process.cpuUsage();
    await target.run(input);
    const { user, system } = process.cpuUsage(before);
    const usedMs = (user + system) / 1000;
    const allowedMs = BASE_MS + Math.round((await target.allowedMs?.(input)) ?? MS_PER_BYTE * input.length);
    if (usedMs > allowedMs)
      throw new Error(`${input.length} bytes took ${Math.round(usedMs)} ms of processor time; ${allowedMs} are allowed`);
    totalMs += usedMs;
    mostShare = Math.max(mostShare, usedMs / allowedMs);
  }
  console.log(
    `${target.name.padEnd(20)} ${end - from} cases in ${Math.round(totalMs)} ms of processor time, at most ${Math.round(100 * mostShare)}% of the bound`,
  );
}

const options = JSON.parse(process.argv[2] ?? "") as CostOptions;
{
  await using fixture = await startFixture(options.dataDir);
  const all = costTargets(fixture);
  const chosen = all.filter(({ name }) => options.target === null || name === options.target);
  if (chosen.length === 0) throw new Error(`There is no target ${options.target}; there are ${all.map(({ name }) => name).join(", ")}`);
  for (const target of chosen) await runCases(target, options);
}
process.disconnect?.();
