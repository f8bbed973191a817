import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { Reporter, SerializedError, TestCase, TestModule } from "vitest/node";
import { isLeftOut } from "./short-reporter.ts";

/** A test of `npm test` that takes longer is listed. That fails nothing, because a busy machine makes any test slow. */
const SLOW_MS = 1500;

/** The counts of one run of vitest. `.ci/run` prints the sum of all runs. */
interface Counts {
  passed: number;
  failed: number;
  skipped: number;
  /** Name and reason of each skipped test. */
  skips: string[];
  /** Time and name of each test of `npm test` that should be shortened, or tagged as slow. */
  slow: string[];
}

/** Writes the counts of a run into a file of its own below `directory`. A file that cannot be loaded, and an error outside any test, count
 * as a failed test each. */
export class CiReporter implements Reporter {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly SerializedError[]): void {
    const counts: Counts = { passed: 0, failed: unhandledErrors.length, skipped: 0, skips: [], slow: [] };
    for (const module of modules) count(module, counts);
    mkdirSync(this.#directory, { recursive: true });
    writeFileSync(path.join(this.#directory, `${process.pid}-${Date.now()}.json`), JSON.stringify(counts));
  }
}

function count(module: TestModule, counts: Counts): void {
  let tests = 0;
  for (const test of module.children.allTests()) {
    tests += 1;
    if (isLeftOut(test)) continue;
    const result = test.result();
    const durationMs = test.diagnostic()?.duration ?? 0;
    if (durationMs > SLOW_MS && isInNpmTest(test))
      counts.slow.push(`${(durationMs / 1000).toFixed(1)} s ${module.relativeModuleId} > ${test.fullName}`);
    if (result.state === "passed") counts.passed += 1;
    else if (result.state === "skipped") {
      counts.skipped += 1;
      counts.skips.push(`${module.relativeModuleId} > ${test.fullName}: ${result.note ?? "no reason given"}`);
    } else counts.failed += 1;
  }
  const errors = module.errors().length + [...module.children.allSuites()].reduce((sum, suite) => sum + suite.errors().length, 0);
  counts.failed += errors > 0 ? errors : module.state() === "failed" && tests === 0 ? 1 : 0;
}

/** The cluster below test/ is slow on purpose. */
function isInNpmTest({ project, module }: TestCase): boolean {
  return project.globalConfig.tagsFilter?.includes("!slow") === true && !module.relativeModuleId.startsWith("test/");
}
