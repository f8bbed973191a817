// npm run suite any-kafka -- [--kafka VERSION | --kafka kfake] [--only FILE]… [--except FILE,…] [-t NAME] [--long] | --install
// Runs the tests in this folder and in test/console/any-cluster on three brokers that it starts. With ANY_KAFKA=HOST:PORT[,…] it uses
// that cluster instead, and kills no broker. --long adds the tests that CI has no time for. --install only downloads the releases.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { fetchKafka } from "../rigs/kafka/jars.ts";
import { NEWEST_KAFKA, OLDEST_KAFKA, startApacheKafka, startKfake } from "./rig/servers.ts";

const { values } = parseArgs({
  options: {
    kafka: { type: "string", default: NEWEST_KAFKA },
    only: { type: "string", multiple: true, default: [] },
    except: { type: "string" },
    "test-name": { type: "string", short: "t" },
    long: { type: "boolean", default: false },
    install: { type: "boolean", default: false },
  },
});
const files = chosenFiles();
const missing = (values.kafka === "kfake" ? ["go"] : ["java", "mvn"]).find((program) => spawnSync(program, ["-h"]).error !== undefined);

if (process.env["ANY_KAFKA"] !== undefined) process.exitCode = await runTests({});
else if (missing !== undefined) console.log(`SKIPPED: the client on Kafka ${values.kafka}: ${missing} is not installed`);
else if (values.install) for (const version of [OLDEST_KAFKA, NEWEST_KAFKA]) fetchKafka(version);
else {
  const startedMs = performance.now();
  await using server = values.kafka === "kfake" ? await startKfake() : await startApacheKafka(values.kafka);
  console.log(`Kafka ${values.kafka} started in ${Math.round((performance.now() - startedMs) / 1_000)} s`);
  process.exitCode = await runTests(server.environment);
}

/** Both options match parts of paths. */
function chosenFiles(): string[] {
  const { only, except } = values;
  const files = ["any-kafka", "console/any-cluster"]
    .flatMap((folder) => readdirSync(new URL(`../${folder}`, import.meta.url)).map((file) => `test/${folder}/${file}`))
    .filter((file) => file.endsWith(".test.ts") && (only.length === 0 || only.some((part) => file.includes(part))))
    .filter((file) => except?.split(",").some((part) => file.includes(part)) !== true);
  if (files.length === 0) throw new Error("No test file matches --only and --except");
  return files;
}

async function runTests(environment: Readonly<Record<string, string>>): Promise<number> {
  const vitest = fileURLToPath(new URL("../../node_modules/vitest/vitest.mjs", import.meta.url));
  const name = values["test-name"] === undefined ? [] : ["-t", values["test-name"]];
  const child = spawn(process.execPath, [vitest, "run", "--config", "test/any-kafka/vitest.config.ts", ...name, ...files], {
    stdio: "inherit",
    // In a process group of its own, so that the programs that an interrupted test has started can be ended.
    detached: true,
    env: { ...process.env, ...environment, ...(values.long ? { ANY_KAFKA_LONG: "true" } : {}), KAFKAJS_NO_PARTITIONER_WARNING: "1" },
  });
  // This process outlives the tests, so that it stops the brokers.
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => child.kill(signal));
  await once(child, "exit");
  try {
    if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
  } catch {
    // No process is left in the group.
  }
  return child.exitCode ?? 1;
}
