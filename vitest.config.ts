import { availableParallelism } from "node:os";
import { configDefaults, defineConfig } from "vitest/config";
import { CiReporter } from "./scripts/ci-reporter.ts";

// Set by .ci/run, which adds up what every run of vitest leaves there.
const reports = process.env["CI_REPORTS"];

// `npm test` is quick: of a sweep, which fails a disk at each operation or flips each bit, it takes one case in ten. `npm run suite long`
// takes all of them, and also runs the files named *.long.test.ts.
export default defineConfig(({ mode }) => ({
  // Packages resolve to their TypeScript sources, so that no test runs what an earlier build left behind.
  resolve: { conditions: ["ottla-source"] },
  ssr: { resolve: { conditions: ["ottla-source"] } },
  oxc: { target: "node20" },
  test: {
    include: ["packages/*/{src,app}/**/*.test.ts", "test/**/*.test.ts", "scripts/**/*.test.ts", "examples/**/*.test.ts"],
    exclude: [...configDefaults.exclude, ...(mode === "long" ? [] : ["**/*.long.test.ts"])],
    env: { SWEEP_STRIDE: process.env["SWEEP_STRIDE"] ?? (mode === "long" ? "1" : "10") },
    // The files share a process: each would load the packages again, which is a quarter of the whole time.
    isolate: false,
    // Only a test that hangs meets these: they are far above what a busy machine needs.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 60_000 } },
    // One less than there are cores is the default: on two of them everything would wait for tests that wait.
    maxWorkers: Math.max(2, availableParallelism() - 1),
    setupFiles: ["scripts/support/seeded-properties.ts"],
    reporters: reports === undefined ? ["default"] : ["default", new CiReporter(reports)],
  },
}));
