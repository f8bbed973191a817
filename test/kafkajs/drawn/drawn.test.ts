import { expect, test } from "vitest";
import { useBoth } from "../both.ts";
import { drawCase, PARTITIONS } from "./draw.ts";
import { play } from "./play.ts";
import { expectedStates } from "./reference.ts";

const { onBoth } = useBoth();

test.concurrent.for([1, 2, 3, 4])("pauses, seeks, throws, commits and rebalances deliver and commit the same (seed %i)", async (seed) => {
  const drawn = drawCase(seed);
  expect(await onBoth((scene) => play(scene, drawn))).toEqual(PARTITIONS.map((partition) => expectedStates(drawn, partition).at(-1)));
});
