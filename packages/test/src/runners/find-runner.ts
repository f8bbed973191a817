import { createRequire } from "node:module";
import { isJest, type JestHooks, jestLimitMs, ofJest } from "./jest.ts";
import { type MochaHooks, ofMocha } from "./mocha.ts";
import { type NodeHooks, ofNode } from "./node.ts";
import type { Globals, Runner } from "./runner.ts";
import { ofVitest, vitestHooks, vitestLimitMs } from "./vitest.ts";

/** Detects the test runner.
 * @param callSite the line of a stack trace that names the calling file */
export function findRunner(callSite: string): Runner {
  const globals = globalThis as Globals;
  const vitest = vitestHooks();
  if (vitest !== undefined) return ofVitest(vitest);
  // Jest replaces `createRequire`, so that it finds this module even if the hooks are not global.
  const load = createRequire(import.meta.url);
  if (typeof globals["beforeAll"] === "function") return ofJest(globals as unknown as JestHooks, jestLimitMs);
  if (isJest()) return ofJest(load("@jest/globals") as JestHooks, jestLimitMs);
  if (typeof globals["before"] === "function") return ofMocha(globals as unknown as MochaHooks, callSite);
  if (process.versions["bun"] !== undefined) return ofJest(load("bun:test") as JestHooks, () => Infinity);
  const isGuessed = !usesNodeTest();
  return { ...ofNode(load("node:test") as NodeHooks), isGuessed };
}

/** A file that is run without `--test` shows it only in Node's undocumented list of loaded modules. */
function usesNodeTest(): boolean {
  const loaded: unknown = Reflect.get(process, "moduleLoadList");
  return process.env["NODE_TEST_CONTEXT"] !== undefined || (Array.isArray(loaded) && loaded.includes("NativeModule test"));
}

/** The timeout of the running test; Infinity if the runner does not tell it. */
export function runningTestLimitMs(): number {
  return isJest() ? jestLimitMs() : vitestLimitMs();
}
