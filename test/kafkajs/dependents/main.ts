// npm run suite kafkajs -- [--all] [--manager NAME,…] [--server NAME,…] [--only PART,…] [--except PART,…] [--keep]
// Installs ./project, which is written for kafkajs, with @ottla/kafkajs in its place, and runs its tests. By default each server gets one
// package manager; with --all or --manager it gets each. --keep leaves the installed projects.
// The parts: dependents (the project's tests), packaging (types, Jest, esbuild), original (the same on kafkajs itself), and differential
// (the tests in test/kafkajs, on the newest Apache Kafka; with --all or --server on each).
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { startCluster } from "@ottla/test";
import { NEWEST_KAFKA, OLDEST_KAFKA } from "../../any-kafka/rig/servers.ts";
import { type Command, root } from "../../publish/tools.ts";
import { fetchKafka } from "../../rigs/kafka/jars.ts";
import { KafkaCluster } from "../../rigs/kafka/kafka-cluster.ts";
import { SMALL_JVM } from "../../rigs/kafka/kafka-process.ts";
import { freePorts } from "../../rigs/ports.ts";
import { installPackagingTools, installProjects, MANAGERS, type Project } from "./install.ts";

const PAIRS: Readonly<Record<string, string>> = { ottla: "npm", [OLDEST_KAFKA]: "pnpm", [NEWEST_KAFKA]: "yarn" };
const PARTS = ["dependents", "packaging", "original", "differential"];
const DEPENDENTS = ["nest/shop.spec.mjs", "billing/billing.spec.cjs", "libraries.spec.cjs", "tracers/tracers.spec.cjs"];
const PACKAGING = ["loading/loading.spec.cjs", "types/types.spec.cjs"];
/** These tests do not use the given cluster. */
const OWN_BROKERS = "**/{admin-cluster,admin-types,consumer-faults,logging-and-errors,outages,security,socket-factory}.test.ts";
const TEST_TIMEOUT_MS = 300_000;

const [text, flag] = [{ type: "string" }, { type: "boolean" }] as const;
const { values } = parseArgs({ options: { manager: text, server: text, only: text, except: text, all: flag, keep: flag } });
const parts = (listOf("only", PARTS) ?? PARTS).filter((part) => listOf("except", PARTS)?.includes(part) !== true);
const servers = listOf("server", Object.keys(PAIRS)) ?? Object.keys(PAIRS);
const managers = listOf("manager", Object.keys(MANAGERS)) ?? (values.all ? Object.values(PAIRS) : undefined);
const results: string[] = [];

const scratch = await mkdtemp(join(tmpdir(), "ottla-kafkajs-"));
try {
  await runParts();
} finally {
  if (values.keep) console.log(`The projects are in ${scratch}`);
  else await rm(scratch, { recursive: true, force: true });
  console.log(results.join("\n"));
}

function listOf(option: "manager" | "server" | "only" | "except", known: readonly string[]): string[] | undefined {
  const names = values[option]?.split(",");
  for (const name of names ?? [])
    if (!known.includes(name)) throw new Error(`--${option} has no "${name}"; there are: ${known.join(", ")}`);
  return names;
}

function managersOn(server: string): string[] {
  return parts.includes("dependents") ? (managers ?? [PAIRS[server]!]) : [];
}

function comparesOn(server: string): boolean {
  return parts.includes("differential") && (server === NEWEST_KAFKA || values.all === true || values.server !== undefined);
}

async function runParts(): Promise<void> {
  const needsNpm = parts.includes("packaging") || parts.includes("original");
  const projects = await installProjects(scratch, new Set([...servers.flatMap(managersOn), ...(needsNpm ? ["npm"] : [])]));
  // Its schema registry also serves the runs on Apache Kafka.
  await using ottla = await startCluster();
  const common = { BROKERS: ottla.kafkaBootstrap.join(), SCHEMA_REGISTRY: ottla.schemaRegistry };
  if (needsNpm) {
    const env = { ...common, TOOLS: await installPackagingTools() };
    if (parts.includes("packaging")) await runTests("packaging", projects.get("npm")!, PACKAGING, env);
    if (parts.includes("original")) await runTests("kafkajs itself", projects.get("original")!, [...DEPENDENTS, ...PACKAGING], env);
  }
  for (const server of servers) {
    if (!parts.includes("dependents") && !comparesOn(server)) continue;
    await using kafka = server === "ottla" ? null : await startKafka(server);
    const env = { ...common, ...(kafka && { BROKERS: kafka.bootstrap }) };
    for (const manager of managersOn(server)) await runTests(`${manager} on ${server}`, projects.get(manager)!, DEPENDENTS, env);
    if (kafka === null || !comparesOn(server)) continue;
    const vitest: Command = [
      process.execPath,
      "node_modules/vitest/vitest.mjs",
      "run",
      "--project",
      "processes",
      "test/kafkajs",
      "--exclude",
      OWN_BROKERS,
    ];
    await runStep(`differential tests on ${server}`, vitest, { cwd: root, env: { ...process.env, ANY_KAFKA: kafka.bootstrap } });
  }
}

async function startKafka(version: string): Promise<KafkaCluster> {
  const settings = {
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    "group.min.session.timeout.ms": "1000",
    "log.cleaner.dedupe.buffer.size": "4194304",
    "log.index.size.max.bytes": "65536",
  };
  const options = { jvm: SMALL_JVM, ports: await freePorts(2), settingsOf: () => settings };
  return KafkaCluster.start(fetchKafka(version), join(scratch, `kafka-${version}`), 1, options);
}

function runTests(name: string, { node, cwd, env }: Project, files: readonly string[], variables: NodeJS.ProcessEnv): Promise<void> {
  const options = ["--test", "--test-reporter=spec", "--test-concurrency=4", `--test-timeout=${TEST_TIMEOUT_MS}`, "--test-force-exit"];
  return runStep(name, [...node, ...options, ...files], { cwd, env: { ...env, ...variables, KAFKAJS_NO_PARTITIONER_WARNING: "1" } });
}

async function runStep(name: string, [program, ...args]: Command, options: Pick<Project, "cwd" | "env">): Promise<void> {
  console.log(`==> ${name}`);
  const startedMs = performance.now();
  const [code] = await once(spawn(program, args, { ...options, stdio: "inherit" }), "exit");
  if (code !== 0) process.exitCode = 1;
  results.push(`${name.padEnd(30)} ${code === 0 ? "passed" : "FAILED"} in ${Math.round((performance.now() - startedMs) / 1_000)} s`);
}
