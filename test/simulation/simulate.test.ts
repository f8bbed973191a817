import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { simulate } from "@ottla/simulator";
import { sabotages } from "./sabotages.ts";

test("three nodes keep all invariants during faults and recover from them, and a seed gives the same run again", async () => {
  const first = await simulate({ seed: 5, faultsMs: 10_000, registrars: 2, links: "fast" });
  expect(first.findings).toEqual([]);
  expect(first.acknowledged).toBeGreaterThan(0);
  const second = await simulate({ seed: 5, faultsMs: 10_000, registrars: 2, links: "fast" });
  expect([second.hash, second.steps]).toEqual([first.hash, first.steps]);
});

test.each(Object.entries(sabotages))("the code that sabotage %s changes is in the named file", (_name, edits) => {
  for (const { file, intact } of edits) {
    const source = readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");
    expect(source.split(intact).length - 1, `"${intact}" in ${file}`).toBe(1);
  }
});
