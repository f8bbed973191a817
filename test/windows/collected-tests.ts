import { createExpect } from "vitest";

/** What `vitest` exports, as far as the contracts use it. */
export const expect = createExpect();
const tests: { readonly name: string; readonly run: () => Promise<void> }[] = [];

export function describe(_name: string, define: () => void): void {
  define();
}

export function test(name: string, run: () => Promise<void>): void {
  tests.push({ name, run });
}

const cleanups: (() => void)[] = [];

export function onTestFinished(run: () => void): void {
  cleanups.push(run);
}

/** Runs all tests, and prints the name of each that passes. The first failure is thrown. */
export async function runCollected(): Promise<void> {
  for (const { name, run } of tests) {
    await run();
    for (const cleanup of cleanups.splice(0)) cleanup();
    console.log(name);
  }
}
