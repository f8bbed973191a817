import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Row } from "@ottla/sql";
import { untilAnswered } from "../../compat/rig/until.ts";
import { type Cluster, NODES } from "../../mirror/from-kafka/clusters.ts";
import { allInSync } from "../../rigs/faulty/in-sync.ts";
import { PATIENCE_MS, Programs, type RunningProgram } from "../../rigs/programs.ts";
import { seeded } from "../../support/seeded.ts";
import { connect, type Connected, execute } from "./drivers.ts";
import type { Site } from "./site.ts";

const ACCOUNTS = 200;
/** Longer than the sessions and transactions of the services. */
const FREEZE_MS = 8_000;

export interface BankOptions {
  readonly directory: string;
  readonly seed: number;
  /** Each has every fault once. */
  readonly rounds: number;
}

/** Two services with different drivers move transfers from one database to another, while everything fails in turn.
 * @returns a summary */
export async function runBank(site: Site, cluster: Cluster, { directory, seed, rounds }: BankOptions): Promise<string> {
  const random = seeded(seed);
  const [source, target] = [site.createDatabase(), site.createDatabase()];
  await using orders = await openBank(site, source.url, "transfers (id varchar(36), payer integer, payee integer, cents integer)");
  await using books = await openBank(site, target.url, "ledger (id varchar(36), displaced integer)");
  await cluster.client.admin().createTopic({ name: source.name, partitions: 4 });
  await using programs = new Programs(directory);
  const closedFile = join(directory, `${source.name}.closed`);
  let starts = 0;
  const startService = async (): Promise<{ program: RunningProgram; lines: string[] }> => {
    const driver = site.drivers[(seed + starts++) % site.drivers.length] ?? "";
    const args = [
      "--import",
      "tsx",
      join(import.meta.dirname, "bank-service.ts"),
      cluster.bootstrap,
      source.name,
      driver,
      source.url,
      target.url,
      closedFile,
    ];
    const lines: string[] = [];
    const name = `${source.name}-${starts}-${driver.replace(/.*\//, "")}`;
    const program = programs.spawn(process.execPath, { name, args, onExit: "fail", onLine: (line) => lines.push(line) });
    await programs.until(`the start of ${name}`, () => lines.includes("ready"));
    return { program, lines };
  };
  const services = await Promise.all([startService(), startService()]);
  const catchUp = async (after: string, more: number): Promise<void> => {
    const wanted = (await count(orders, "transfers")) + more;
    await programs.until(`the bookings after ${after}`, async () => (await count(books, "ledger")) >= wanted);
  };

  const faults = serverFaults(site, cluster, programs, random);
  // Both in turn, so that the active relay is among them.
  for (const at of [0, 1] as const)
    faults[`a frozen service ${at}`] = () => freeze((signal) => process.kill(services[at].program.pid, signal));
  for (const at of [0, 1] as const)
    faults[`a killed service ${at}`] = async () => {
      await services[at].program.kill();
      services[at] = await startService();
    };
  await catchUp("the start", 10);
  for (let round = 0; round < rounds; round++)
    for (const [name, inject] of Object.entries(faults)) {
      await inject();
      await catchUp(name, 5 + random(10));
    }
  writeFileSync(closedFile, "");
  await programs.until("the last orders", () => services.every(({ lines }) => lines.includes("closed")));
  await programs.until("an empty outbox", async () => (await count(orders, "ottla_outbox")) === 0);
  await catchUp("the last orders", 0);
  return `${await audit(orders, books)} transfers booked once and in order, with ${rounds * Object.keys(faults).length} faults`;
}

function serverFaults(
  { server, cutter }: Site,
  { nodes, client }: Cluster,
  programs: Programs,
  random: (bound: number) => number,
): Record<string, () => Promise<unknown>> {
  const ofBrokers = {
    async "a killed broker"() {
      const nodeId = 1 + random(NODES);
      await nodes.killNode(nodeId);
      await nodes.startNode(nodeId);
      await allInSync(client, NODES, PATIENCE_MS);
    },
    "a frozen broker"() {
      const nodeId = 1 + random(NODES);
      return freeze((signal) => ("signalNode" in nodes ? nodes.signalNode(nodeId, signal) : process.kill(nodes.node(nodeId).pid, signal)));
    },
  };
  if (server === null || cutter === null) return ofBrokers;
  return {
    ...ofBrokers,
    "a killed database": () => server.kill().then(() => server.start()),
    "a frozen database": () => freeze((signal) => server.signal(signal)),
    async "COMMITs without a response"() {
      cutter.left = 8;
      await programs.until("COMMITs to cut off", () => cutter.left === 0);
    },
  };
}

async function freeze(send: (signal: "SIGSTOP" | "SIGCONT") => unknown): Promise<void> {
  send("SIGSTOP");
  await delay(FREEZE_MS);
  send("SIGCONT");
}

async function openBank({ drivers: [driver = ""] }: Site, url: string, table: string): Promise<Connected> {
  const connected = await connect(driver, url);
  await connected.database.createTables();
  await execute(connected, `create table ${table}`);
  await execute(connected, "create table accounts (id integer primary key, cents integer, turn integer)");
  await execute(connected, `insert into accounts values ${Array.from({ length: ACCOUNTS }, (_, id) => `(${id}, 0, 0)`).join()}`);
  return connected;
}

const select = (from: Connected, sql: string): Promise<Row[]> => untilAnswered(() => execute(from, `select ${sql}`));
const count = async (from: Connected, table: string): Promise<number> =>
  Number((await select(from, `count(*) as n from ${table}`))[0]?.["n"]);

async function audit(orders: Connected, books: Connected): Promise<number> {
  const transfers = await select(orders, "* from transfers order by id");
  const ledger = await select(books, "* from ledger order by id");
  assert.deepEqual(
    ledger.map(({ id, displaced }) => [id, Number(displaced)]),
    transfers.map(({ id }) => [id, 0]),
  );
  const balances = Array<number>(ACCOUNTS).fill(0);
  for (const { payer, payee, cents } of transfers) {
    balances[Number(payer)]! -= Number(cents);
    balances[Number(payee)]! += Number(cents);
  }
  assert.deepEqual(
    (await select(books, "cents from accounts order by id")).map(({ cents }) => Number(cents)),
    balances,
  );
  return transfers.length;
}
