import { memoryHost, silentLogger } from "@ottla/host";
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
    usedBytes: () => (used.liveMib + used.garbageMib) * MiB,
    collectGarbage: () => void (used.garbageMib = 0),
    limitGarbage: () => ({ [Symbol.dispose]() {} }),
  };
  const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) };
  new MemoryWatch({ clock, memory, logger, config: testConfig({ nodeMemoryBytes: limitMib * MiB }) });
  return { clock, used, warnings };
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
