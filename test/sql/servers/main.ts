import { execFileSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { startKafka, startOttla } from "../../mirror/from-kafka/clusters.ts";
import { hasDatabaseServers } from "../../rigs/database-server.ts";
import { wholeNumber } from "../../support/whole-number.ts";
import { checkAdapter } from "./adapter-check.ts";
import { runBank } from "./bank.ts";
import { DRIVERS_FOLDER, installDrivers } from "./drivers.ts";
import { checkHabits } from "./habits.ts";
import { checkOrmHabits } from "./orm-check.ts";
import { SITES, startSite } from "./site.ts";

const USAGE = `npm run suite sql -- [options]
  --only PATTERN   a regular expression for the checks: "types", "SITE DRIVER", "SITE DRIVER habits", "SITE orms" and "SITE bank", with the sites ${SITES.join(", ")}
  --kafka VERSION  three brokers of Apache Kafka in place of Ottla
  --rounds N       how often the bank gets each fault (1)
  --seed N         chooses the bank's drivers and victims`;

const { values } = parseArgs({
  options: {
    help: { type: "boolean", default: false },
    only: { type: "string", default: "" },
    kafka: { type: "string" },
    rounds: { type: "string", default: "1" },
    seed: { type: "string", default: "1" },
  },
});
const [rounds, seed] = [wholeNumber("rounds", values.rounds, USAGE), wholeNumber("seed", values.seed, USAGE)];

if (values.help) console.log(USAGE);
else if (!hasDatabaseServers)
  console.log("SKIPPED: @ottla/sql on servers: Debian's postgresql, mariadb-server-core or pgbouncer is not installed");
else {
  installDrivers();
  const directory = await mkdtemp(join(tmpdir(), "ottla-sql-"));
  await checkAll(directory);
  if (process.exitCode === undefined) await rm(directory, { recursive: true });
  else console.log(`logs: ${directory}`);
}

async function checkAll(directory: string): Promise<void> {
  await check("types", async () => void execFileSync("npx", ["tsc", "-p", DRIVERS_FOLDER], { stdio: "inherit" }));
  const settings = { "group.consumer.session.timeout.ms": "6000", "group.consumer.heartbeat.interval.ms": "1000" };
  await using cluster = await (values.kafka === undefined ? startOttla(directory, settings) : startKafka(directory, values.kafka));
  for (const kind of SITES) {
    await using site = await startSite(kind, directory);
    for (const driver of site.drivers) {
      const name = `${kind} ${driver.replace(/.*\//, "")}`;
      await check(name, () => checkAdapter(driver, site, cluster.bootstrap));
      if (kind !== "pgbouncer") await check(`${name} habits`, () => checkHabits(driver, site, cluster.bootstrap));
    }
    if (kind === "postgres" || kind === "mysql") await check(`${kind} orms`, () => checkOrmHabits(site, cluster.bootstrap));
    if (kind !== "pgbouncer") await check(`${kind} bank`, () => runBank(site, cluster, { directory, seed, rounds }));
  }
}

async function check(name: string, run: () => Promise<string | void>): Promise<void> {
  if (!new RegExp(values.only).test(name)) return;
  try {
    const summary = (await run()) ?? "ok";
    console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${name}: ${summary}`);
  } catch (error) {
    console.log(`FAILED ${name}:`, error);
    process.exitCode = 1;
  }
}
