// [--count N] [--first-seed N]: runs drawn consumer programs on kafkajs and on @ottla/kafkajs, and compares both with a reference.
import { deepStrictEqual } from "node:assert";
import { parseArgs } from "node:util";
import { startCluster } from "@ottla/test";
import { wholeNumber } from "../../support/whole-number.ts";
import { libraries, Scene } from "../both.ts";
import { drawCase, PARTITIONS } from "./draw.ts";
import { play } from "./play.ts";
import { expectedStates } from "./reference.ts";

/** A program waits most of its time. */
const SEEDS_AT_A_TIME = 4;

const { values } = parseArgs({ options: { count: { type: "string", default: "100" }, "first-seed": { type: "string", default: "1" } } });
const count = wholeNumber("count", values.count);
const firstSeed = wholeNumber("first-seed", values["first-seed"]);
await using cluster = await startCluster();
const seeds = Array.from({ length: count }, (_, at) => firstSeed + at).values();
const failed = new Set<number>();

async function playSeeds(): Promise<void> {
  for (const seed of seeds)
    for (const [name, library] of Object.entries(libraries)) {
      const drawn = drawCase(seed);
      try {
        await using scene = new Scene(library, cluster.kafkaBootstrap);
        deepStrictEqual(
          await play(scene, drawn),
          PARTITIONS.map((partition) => expectedStates(drawn, partition).at(-1)),
        );
      } catch (error) {
        failed.add(seed);
        console.log(`seed ${seed} fails on ${name}: ${JSON.stringify({ ...drawn, reactions: undefined, steps: undefined })}`);
        console.log(`  ${String(error)}\n  replay with --first-seed ${seed} --count 1`);
      }
    }
}

await Promise.all(Array.from({ length: SEEDS_AT_A_TIME }, playSeeds));
console.log(`${count - failed.size} of ${count} programs agree on both libraries`);
process.exitCode = failed.size === 0 ? 0 : 1;
