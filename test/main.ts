// npm run suite NAME -- [options]: runs one of the test suites that `npm test` leaves out. Without a name it lists them.
import { execSync } from "node:child_process";
import { runVitest, testFilesWith } from "./support/run-vitest.ts";

interface Suite {
  readonly about: string;
  /** Whether the suite starts the `ottla` command, which must then be built from the current sources. */
  readonly needsBuild: boolean;
  /** A suite reads its options from `process.argv`, and sets the exit code. */
  run(): unknown;
}

const SUITES: Readonly<Record<string, Suite>> = {
  slow: {
    about: "the tests beside the code that are tagged as slow",
    needsBuild: true,
    run: () => runTests("--project", "unit", "--tagsFilter", "slow", ...testFilesWith(/tags:.*"slow"/)),
  },
  integration: {
    about: "the tests that span packages and start no process",
    needsBuild: true,
    run: () => runTests("--project", "integration"),
  },
  processes: { about: "the tests that start processes", needsBuild: true, run: () => runTests("--project", "processes") },
  applications: { about: "the console in a browser, and the examples", needsBuild: true, run: () => runTests("--project", "applications") },
  long: { about: "all tests, also the long ones, with every case of each sweep", needsBuild: true, run: () => runLongTests() },
  upgrade: { about: "a rolling upgrade from the last release, and back", needsBuild: true, run: () => runLongTests("test/upgrade") },
  windows: { about: "Node.js for Windows, under Wine or on Windows", needsBuild: true, run: () => runLongTests("test/windows") },
  publish: {
    about: "a release to a local registry, installed by each package manager",
    needsBuild: true,
    run: () => runLongTests("test/publish", "--no-file-parallelism"),
  },
  "fresh-cases": {
    about: "the property tests and all cases of the sweeps, with other seeds",
    needsBuild: true,
    run: () => import("./search/fresh-cases.ts"),
  },
  raft: { about: "many seeds of the Raft core alone", needsBuild: false, run: () => import("../scripts/raft-seeds.ts") },
  streams: { about: "drawn stream programs against a reference", needsBuild: false, run: () => import("./streams/drawn/main.ts") },
  mirror: {
    about: "Apache Kafka and its applications move to Ottla and back, under kills",
    needsBuild: true,
    run: () => import("./mirror/from-kafka/main.ts"),
  },
  "mirror-seeds": {
    about: "a simulated cluster moves to another and back, under faults",
    needsBuild: false,
    run: () => import("./mirror/simulated/main.ts"),
  },
  fuzz: { about: "damaged bytes for every decoder", needsBuild: false, run: () => import("./fuzz/main.ts") },
  "fuzz-kafka": { about: "damaged requests for a node's Kafka listener", needsBuild: true, run: () => import("./fuzz/kafka.ts") },
  "fuzz-cost": {
    about: "input with very many items for every parser, under a small heap",
    needsBuild: true,
    run: () => import("./fuzz/cost.ts"),
  },
  powerloss: { about: "power failures of a simulated machine", needsBuild: false, run: () => import("./powerloss/powerloss.ts") },
  "powerloss-ext4": { about: "power failures of a real file system", needsBuild: true, run: () => import("./powerloss/ext4.ts") },
  faults: { about: "a cluster of processes that are killed, frozen and cut off", needsBuild: true, run: () => import("./fault/faults.ts") },
  kills: { about: "a node that is killed under load", needsBuild: true, run: () => import("./fault/kills.ts") },
  "exactly-once": { about: "programs with transactions that are killed", needsBuild: true, run: () => import("./fault/exactly-once.ts") },
  jobs: { about: "share groups whose workers and nodes are killed", needsBuild: true, run: () => import("./fault/jobs.ts") },
  sql: { about: "@ottla/sql with each driver, and a bank under kills", needsBuild: true, run: () => import("./sql/servers/main.ts") },
  judges: { about: "the programs of Kafka's system tests, under faults", needsBuild: true, run: () => import("./judges/main.ts") },
  backup: { about: "a lost cluster that is restored from S3, and tiered storage", needsBuild: true, run: () => import("./backup/main.ts") },
  soak: {
    about: "hours of steady load or a simulated month, in which nothing may keep growing",
    needsBuild: true,
    run: () => import("./soak/main.ts"),
  },
  compose: { about: "the containers of both compose files", needsBuild: false, run: () => import("./compose/composes.ts") },
  "small-memory": { about: "a node in a container with 256 MB", needsBuild: true, run: () => import("./compose/small-memory.ts") },
  "from-kafka": { about: "compose files written for Kafka", needsBuild: false, run: () => import("./compose/coming-from-kafka/main.ts") },
  kubernetes: { about: "the pods of deploy/kubernetes, as containers", needsBuild: false, run: () => import("./kubernetes/kubernetes.ts") },
  "any-kafka": { about: "the client, streams and console on Apache Kafka", needsBuild: true, run: () => import("./any-kafka/main.ts") },
  kafkajs: {
    about: "NestJS, tracers and other users of kafkajs on the drop-in, and its tests on Apache Kafka",
    needsBuild: true,
    run: () => import("./kafkajs/dependents/main.ts"),
  },
  "kafkajs-drawn": {
    about: "drawn pauses, seeks, throws and rebalances, on kafkajs and the drop-in",
    needsBuild: false,
    run: () => import("./kafkajs/drawn/main.ts"),
  },
  compat: { about: "Kafka's own clients and tools", needsBuild: true, run: () => import("./compat/main.ts") },
};

function runLongTests(...folders: string[]): void {
  runTests("--mode", "long", ...folders);
}

function runTests(...options: string[]): void {
  runVitest([...options, ...process.argv.slice(2)]);
}

// The name is removed from the arguments, so that the suite sees only its own options.
const [name = ""] = process.argv.splice(2, 1);
const suite = Object.hasOwn(SUITES, name) ? SUITES[name] : undefined;
if (suite === undefined) {
  console.error(name === "" ? "Name a suite: npm run suite NAME -- [options]" : `There is no suite "${name}"; there are:`);
  const lines = Object.entries(SUITES).map(([each, { about }]) => `${each.padEnd(16)} ${about}`);
  console.log(lines.join("\n"));
  process.exitCode = 2;
} else {
  const isHelp = process.argv.includes("--help");
  // .ci/run builds once and then sets this variable, because its suites run side by side.
  if (suite.needsBuild && process.env["CI_IS_BUILT"] === undefined && !isHelp) {
    console.error("Building the ottla command and its packages");
    execSync("npm run --silent build", { stdio: "inherit" });
  }
  // The nodes that the suite starts inherit it.
  process.env["OVERWRITE_RELEASED_BUFFERS"] = "1";
  await suite.run();
}
