import { spawnSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { Edit } from "../support/edited-source.ts";
import { fetchKafka } from "../rigs/kafka/jars.ts";
import { wholeNumber } from "../support/whole-number.ts";
import { isApart, runApart, whyNotApart } from "../rigs/faulty/apart.ts";
import { Builds } from "../rigs/faulty/builds.ts";
import { Network } from "../rigs/faulty/network.ts";
import { sabotages } from "../simulation/sabotages.ts";
import { fetchPrograms } from "./java.ts";
import { startKafka, startOttla } from "./nodes.ts";
import { JUDGE_NAMES, runJudges } from "./run.ts";

const TOOLS_VERSIONS = ["4.4.0", "3.9.1"] as const;
const SABOTAGES: Readonly<Record<string, readonly Edit[]>> = {
  ...sabotages,
  /** For ClientCompatibilityTest, which meets no fault. */
  "no-cluster-id": [
    {
      file: "packages/broker/src/clients/kafka/apis/topics/metadata.ts",
      intact: "clusterId: answer.clusterId,",
      broken: "clusterId: null,",
    },
  ],
};
const usage = `npm run suite judges -- [options]
  --only NAME,…    these judges alone: ${JUDGE_NAMES.join(", ")}
  --tools VERSION  the release of kafka-tools: ${TOOLS_VERSIONS.join(" or ")}; the older one runs without share, streams and relational
  --faults N       the number of faults; the default of 5 has one of each kind
  --seed S         the faults of a previous run
  --kafka VERSION  run against Apache Kafka, to show that the set-up is fair
  --sabotage NAME  run against a build with this mistake, such as acknowledge-alone; the run should fail
  --install        only download the programs`;
const { values } = parseArgs({
  options: {
    help: { type: "boolean", default: false },
    only: { type: "string" },
    tools: { type: "string", default: TOOLS_VERSIONS[0] },
    faults: { type: "string", default: "5" },
    seed: { type: "string", default: String(1 + (Date.now() % 1_000_000)) },
    kafka: { type: "string" },
    sabotage: { type: "string" },
    install: { type: "boolean", default: false },
  },
});
const { tools, kafka, sabotage } = values;
const faults = wholeNumber("faults", values.faults, usage);
const seed = wholeNumber("seed", values.seed, usage);
const available = JUDGE_NAMES.filter((name) => tools === TOOLS_VERSIONS[0] || !["share", "streams", "relational"].includes(name));
const names = [...new Set(values.only?.split(",") ?? available)];
checkChoice("tools", tools, TOOLS_VERSIONS);
for (const name of names) checkChoice("only", name, available);
if (sabotage !== undefined) checkChoice("sabotage", sabotage, Object.keys(SABOTAGES));
if (sabotage !== undefined && kafka !== undefined) reject("--sabotage changes Ottla's build: leave out --kafka");
const missing = ["java", "mvn"].find((program) => spawnSync(program, ["--version"]).error !== undefined);

if (values.help) console.log(usage);
else if (missing !== undefined) console.log(`SKIPPED: Kafka's system tests: ${missing} is not installed`);
else if (values.install) for (const version of TOOLS_VERSIONS) fetchPrograms(version);
else process.exitCode = await main();

async function main(): Promise<number> {
  // Downloads come first, because Maven reaches nothing from the run's own network.
  const classPaths = fetchPrograms(tools);
  const kafkaJars = kafka === undefined ? null : fetchKafka(kafka);
  if (!isApart) {
    const why = whyNotApart();
    if (why === null) return runApart(import.meta.filename, process.argv.slice(2));
    console.log(`SKIPPED: A network for each node: ${why}`);
  }
  const options = Object.entries({ only: names.join(","), tools, kafka, sabotage, faults, seed })
    .flatMap(([name, value]) => (value === undefined ? [] : [`--${name} ${value}`]))
    .join(" ");
  const directory = await mkdtemp(join(tmpdir(), "ottla-judges-"));
  console.log(`judges ${options}, in ${directory}`);
  let passed = 0;
  try {
    const network = isApart ? await Network.make() : null;
    await using builds = await Builds.make(SABOTAGES[sabotage ?? ""] ?? []);
    await using nodes = await (kafkaJars === null ? startOttla(directory, network, builds) : startKafka(directory, network, kafkaJars));
    passed = await runJudges({ names, faults, seed, directory, classPaths, nodes, network });
  } catch (error) {
    console.log("FAILED:", error);
  }
  console.log(`${passed} of ${names.length} judges passed, ${faults} faults`);
  if (passed < names.length) {
    console.log(`logs: ${directory}\nagain: npm run suite judges -- ${options}`);
    return 1;
  }
  await rm(directory, { recursive: true });
  return 0;
}

function checkChoice(option: string, value: string, choices: readonly string[]): void {
  if (!choices.includes(value)) reject(`--${option} ${value}: choose from ${choices.join(", ")}`);
}

function reject(message: string): never {
  console.error(`${message}\n${usage}`);
  process.exit(2);
}
