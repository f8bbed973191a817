import { spawnSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { NEWEST_KAFKA } from "../../any-kafka/rig/servers.ts";
import { Programs } from "../../rigs/programs.ts";
import { wholeNumber } from "../../support/whole-number.ts";
import { Applications } from "./applications.ts";
import { startKafka, startOttla } from "./clusters.ts";
import { moveThroughIncidents } from "./incidents.ts";
import { moveBack, moveToOttla } from "./steps.ts";

const USAGE = `npm run suite mirror -- [options]
  --kafka VERSION  the release of Apache Kafka; ${NEWEST_KAFKA} by default
  --incidents      only the last part: retention, a hanging transaction, an idle kafkajs, unclean elections and jobs
  --kills N        of a Kafka broker, an Ottla node and the mirror in turn; 6 by default
  --seed N         chooses records, aborts and victims; with an even one, stream applications keep their local state`;

const { values } = parseArgs({
  options: {
    help: { type: "boolean", default: false },
    kafka: { type: "string", default: NEWEST_KAFKA },
    incidents: { type: "boolean", default: false },
    kills: { type: "string", default: "6" },
    seed: { type: "string", default: String(1 + (Date.now() % 1_000_000)) },
  },
});
const kills = wholeNumber("kills", values.kills, USAGE);
const seed = wholeNumber("seed", values.seed, USAGE);
const missing = ["javac", "mvn", "kcat"].find((program) => spawnSync(program, ["-h"]).error !== undefined);

if (values.help) console.log(USAGE);
else if (missing !== undefined) console.log(`SKIPPED: the move from Kafka: ${missing} is not installed`);
// After a failure, kafkajs would keep retrying.
else process.exit(await main());

async function main(): Promise<number> {
  const options = `--kafka ${values.kafka} --kills ${kills} --seed ${seed}${values.incidents ? " --incidents" : ""}`;
  const directory = await mkdtemp(join(tmpdir(), "ottla-mirror-"));
  console.log(`mirror ${options}, in ${directory}`);
  try {
    await using programs = new Programs(directory);
    for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => void programs[Symbol.asyncDispose]());
    const applications = new Applications(programs, seed);
    await using ottla = await startOttla(directory);
    await using kafka = await startKafka(directory, values.kafka);
    const move = { kafka, ottla, programs, applications, kills, seed };
    if (!values.incidents) {
      await moveToOttla(move);
      await moveBack(move);
    }
    const hasShareGroups = values.kafka.localeCompare("4.2", "en", { numeric: true }) >= 0;
    await moveThroughIncidents(move, hasShareGroups);
  } catch (error) {
    console.log("FAILED:", error);
    console.log(`logs: ${directory}\nagain: npm run suite mirror -- ${options}`);
    return 1;
  }
  await rm(directory, { recursive: true });
  console.log(
    `passed: from Kafka ${values.kafka} to Ottla ${values.incidents ? "through incidents" : `with ${kills} kills, and back with one`}`,
  );
  return 0;
}
