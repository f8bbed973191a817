import { memoryHost, silentLogger } from "@ottla/host";
import { nearLimits } from "@ottla/metadata";
import { testConfig } from "@ottla/settings";
import { expect, test } from "vitest";
import { MemoryWatch } from "./memory-watch.ts";

const MiB = 1 << 20;

function watchOf(limitMib: number) {
  const { clock } = memoryHost();
  const used = { liveMib: 100, garbageMib: 0 };
  const warnings: string[] = [];
  const memory = {
    limitBytes: limitMib * MiB,
    heapLimitBytes: Infinity,
    usedBytes: () => (used.liveMib + used.garbageMib) * MiB,
    collectGarbage: () => void (used.garbageMib = 0),
    limitGarbage: () => ({ [Symbol.dispose]() {} }),
  };
  const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) };
  const watch = new MemoryWatch({ clock, memory, logger, config: testConfig({ nodeMemoryBytes: limitMib * MiB }) });
  return { watch, clock, used, warnings };
}

test("a node warns at its start only below 192 MiB", () => {
  expect([watchOf(192).warnings, watchOf(191).warnings]).toEqual([[], [expect.stringContaining("may use only 191 MiB of memory")]]);
});

test("garbage near the limit is collected without a warning", async () => {
  const { clock, used, warnings } = watchOf(256);
  used.garbageMib = 120;
  await clock.advance(60_000);
  expect([used.garbageMib, warnings]).toEqual([0, []]);
});

test("memory that stays at 80 % of the limit causes one warning in ten minutes", async () => {
  const { clock, used, warnings } = watchOf(250);
  used.liveMib = 199;
  await clock.advance(60_000);
  expect(warnings).toEqual([]);
  used.liveMib = 200;
  await clock.advance(600_000);
  expect(warnings).toEqual([expect.stringContaining("uses 200 MiB of the 250 MiB of memory")]);
});

test("the status has memory that stays at 80 % of the limit, but not a short peak", async () => {
  const { watch, clock, used } = watchOf(250);
  const statusAfter = async (liveMib: number, ms: number): Promise<string[]> => {
    used.liveMib = liveMib;
    await clock.advance(ms);
    return nearLimits([watch.usage], 1).map(({ message }) => message);
  };
  expect(await statusAfter(240, 5_000)).toEqual([]);
  expect(await statusAfter(199, 60_000)).toEqual([]);
  expect(await statusAfter(200, 15_000)).toEqual([
    expect.stringContaining("Node 1 has 200 MiB of memory in use, and its limit is 250 MiB"),
  ]);
  expect(await statusAfter(150, 1_000)).toEqual([]);
});
