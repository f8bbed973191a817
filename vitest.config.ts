import { availableParallelism } from "node:os";
import { configDefaults, defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { CiReporter } from "./scripts/ci-reporter.ts";
import { ShortReporter } from "./scripts/short-reporter.ts";
import { ReplayReporter } from "./test/search/replay-reporter.ts";
import { boundImports } from "./test/support/bound-imports.ts";
import { bundledThreads } from "./test/support/bundled-threads.ts";
import { TEST_V8_OPTIONS } from "./test/support/v8-options.ts";

// Set by .ci/run, which adds up what every run of vitest leaves there.
const reports = process.env["CI_REPORTS"];
// Set by `npm run suite fresh-cases`. Tests add it to their seeds.
const seed = process.env["SWEEP_SEED"];
/** Only a test that hangs meets this. At the idle priority of the search a test may take any time, so that has a limit of its own. */
const timeoutMs = seed === undefined ? 300_000 : 0;

/** The tests beside the code, and one real cluster. `npm test` runs those without the tag "slow". */
const unit = ["packages/*/{src,app}/**/*.test.ts", "scripts/**/*.test.ts", "test/killed-leader.test.ts"];
/** The tests that span packages. */
const integration = ["test/**/*.test.ts", "examples/**/*.test.ts"];
const long = "**/*.long.test.ts";
/** These need Apache Kafka, which `npm run suite any-kafka` starts. */
const anyKafka = "test/any-kafka/**";

/** The console in a browser, and the examples as processes. */
const applications = ["test/console/**/*.test.ts", "examples/!(bill-orders)/*.test.ts"];

/** The other tests that start processes, or wait for kafkajs. */
const processes = [
  "packages/cli/src/commands/schema.test.ts",
  "packages/host/src/node/disk/node-disk.test.ts",
  "packages/protocol/src/shell.test.ts",
  "packages/registry/src/schema-thread.test.ts",
  "packages/streams/src/state/damage.test.ts",
  "test/{command,fault,http,kafkajs,kubernetes}/**/*.test.ts",
  "test/cluster/{busy-worker,kafkajs-leaders,real-sockets}.test.ts",
  "test/fuzz/kafka.test.ts",
  "test/kit/{capture,unknown-runner}.test.ts",
  "test/listeners/{grpc-batches,grpc-streams,node-listener}.test.ts",
  "test/security/cluster.test.ts",
  "test/streams/{paused,same-id,takeover}.test.ts",
];

/** The tests of the client's behavior on simulated nodes. The project "kafka" runs them again, over the Kafka protocol. */
const eachProtocol = [
  "test/cluster/{attempts,backlog-on-slow-links,closing,codec-steps,deleted-topic,group-members,no-fixed-waits,progress,request-size,restore,schedules,three-nodes,transactions}.test.ts",
  // Job workers need gRPC.
  "test/sql/!(job-status).test.ts",
];

// Of a sweep, which fails a disk at each operation, flips each bit or draws seeds, a project takes one case in SWEEP_STRIDE. The mode "long"
// takes all cases, and also runs the files named *.long.test.ts.
export default defineConfig(({ mode }) => ({
  test: {
    projects: [
      project("unit", { include: unit, exclude: processes, stride: 50 }, mode),
      project("integration", { include: integration, exclude: [...unit, ...processes, ...applications], stride: 50 }, mode),
      project("processes", { include: processes, exclude: [], stride: 10 }, mode),
      project("applications", { include: applications, exclude: [], stride: 10 }, mode),
      project("kafka", { include: eachProtocol, exclude: [], stride: 50, protocol: "kafka" }, mode),
    ],
    // Much of the time tests wait for sockets and timers, so a small machine needs more workers than it has cores.
    maxWorkers: Math.max(4, availableParallelism() - 1),
    reporters: [
      new ShortReporter(),
      ...(reports === undefined ? [] : [new CiReporter(reports)]),
      ...(seed === undefined ? [] : [new ReplayReporter(seed)]),
    ],
  },
}));

function project(
  name: string,
  { include, exclude, stride, protocol = "grpc" }: { include: string[]; exclude: string[]; stride: number; protocol?: string },
  mode: string,
): TestProjectInlineConfiguration {
  return {
    // Packages resolve to their TypeScript sources, so that no test runs what an earlier build left behind.
    resolve: { conditions: ["ottla-source"] },
    ssr: { resolve: { conditions: ["ottla-source"] } },
    plugins: [boundImports(), bundledThreads()],
    oxc: { target: "node26" },
    test: {
      name,
      include,
      exclude: [...configDefaults.exclude, ...exclude, anyKafka, ...(mode === "long" ? [] : [long])],
      env: {
        SWEEP_SEED: seed ?? "0",
        SWEEP_STRIDE: process.env["SWEEP_STRIDE"] ?? (mode === "long" ? "1" : String(stride)),
        CLIENT_PROTOCOL: protocol,
        OVERWRITE_RELEASED_BUFFERS: "1",
      },
      // The files share a process: each would load the packages again, which is a quarter of the whole time.
      isolate: false,
      // Many tests provoke a warning on purpose. Listeners still get it.
      execArgv: [...TEST_V8_OPTIONS, "--disable-warning=OttlaWarning"],
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
      expect: { poll: { timeout: 60_000 } },
      globalSetup: name === "unit" ? [] : ["test/support/with-extras.ts"],
      tags: [{ name: "slow", description: "Takes more than about a fifth of a second, so `npm test` leaves it to `npm run suite slow`." }],
      setupFiles: ["test/support/seeded-properties.ts"],
    },
  };
}
