import { testProgram } from "@ottla/streams";
import { type Case, factorOf, KEYS, RATE_TIMES_MS, rateOf, SHARES } from "./case.ts";
import { checkerOf, type Written } from "./compare.ts";
import { DrawnProgram } from "./program.ts";

/** Runs a case with `testProgram`, in which every topic has one partition.
 * @returns how the results differ from the rule */
export async function runLocally(onCluster: Case): Promise<string[]> {
  const input = onCluster.input.map((record) => ({ ...record, partition: 0 }));
  const drawn: Case = { ...onCluster, input, partitions: 1, idles: false, restarts: [] };
  const program = new DrawnProgram(drawn, () => Promise.resolve());
  const test = testProgram(program.parts);
  for (const key of KEYS) {
    await test.send(program.factors, factorOf(key), { key });
    if (drawn.steps.some(({ kind }) => kind === "global lookup")) test.set(program.globalFactors, key, factorOf(key));
    for (const timestamp of RATE_TIMES_MS) await test.send(program.rates, rateOf(key, timestamp), { key, timestamp });
  }
  const { shares } = program;
  if (shares !== null) for (const { key, value, timestamp } of SHARES) await test.send(shares, value, { key, timestamp });
  for (const { topic, key, value, timestamp } of drawn.input) await test.send(program.sourceOf(topic), value, { key, timestamp });
  const written = program.outputs.flatMap((topic) => test.received(topic).map((record) => ({ ...record, topic }) as Written));
  return checkerOf(drawn)(written);
}
