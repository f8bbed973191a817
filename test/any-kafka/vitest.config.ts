import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { CiReporter } from "../../scripts/ci-reporter.ts";

const reports = process.env["CI_REPORTS"];
/** These kill and freeze brokers, so they run alone, after the others. */
const faults = "test/any-kafka/**/*.faults.test.ts";

export default defineConfig({
  test: {
    projects: [
      project({ name: "steady", include: ["test/{any-kafka,console/any-cluster}/**/*.test.ts"], exclude: [faults], maxWorkers: 3 }),
      project({ name: "faults", include: [faults], maxWorkers: 1, sequence: { groupOrder: 1 } }),
    ],
    globalSetup: ["test/support/with-extras.ts"],
    reporters: reports === undefined ? ["verbose"] : ["verbose", new CiReporter(reports)],
  },
});

function project(test: TestProjectInlineConfiguration["test"]): TestProjectInlineConfiguration {
  return {
    resolve: { conditions: ["ottla-source"] },
    ssr: { resolve: { conditions: ["ottla-source"] } },
    oxc: { target: "node26" },
    test: { ...test, isolate: false, testTimeout: 480_000, hookTimeout: 240_000, expect: { poll: { timeout: 90_000, interval: 100 } } },
  };
}
