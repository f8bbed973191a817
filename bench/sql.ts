// @ottla/sql beside pg-boss and plain inserts, on one Postgres and one node with default settings. It needs Debian's Postgres.
// --rounds N  --jobs N (10000)  --only PATTERN: of jobs, latency, inserts and backlog
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { json, Ottla, topic } from "@ottla/client";
import { forEachConcurrently } from "@ottla/runtime";
import { createOutbox } from "@ottla/sql";
import { DatabaseServer } from "../test/rigs/database-server.ts";
import { NodeProcess } from "../test/rigs/node-process.ts";
import { connect, DRIVERS_FOLDER, execute, installDrivers } from "../test/sql/servers/drivers.ts";
import { benchOptions } from "./support/options.ts";
import { line, machine, median, ratio } from "./support/report.ts";

const SENDERS = 8;
const BATCH = 1_000;
const LARGE_BATCH = 10_000;
const JOB = { text: "x".repeat(100) };

interface PgClient {
  query(sql: string, values: unknown[]): Promise<unknown>;
}

const { rounds, directory, own } = await benchOptions({ jobs: "10000", only: "" });
installDrivers();
const PgBoss = await (await import(join(DRIVERS_FOLDER, "connect.ts"))).loadPgBoss();
console.log(machine());
await using server = await DatabaseServer.postgres();
await using node = await NodeProcess.start({
  dataDir: join(directory, "ottla"),
  settings: { "grpc.listeners": "127.0.0.1:0", listeners: "127.0.0.1:0" },
});
await using connected = await connect("postgres/pg", server.url());
await using other = await connect("postgres/pg", server.url());
await using ottla = new Ottla({ bootstrap: node.bootstrap });
const { database } = connected;
await database.createTables();
await execute(connected, "create table events (id bigint primary key, body text)");
const outbox = createOutbox(ottla, database);
const stop = new AbortController();
const relay = outbox.run({ signal: stop.signal });
let topics = 0;

const isChosen = (name: string): boolean => new RegExp(own.only).test(name);
for (const size of isChosen("jobs") ? [1, 100] : []) {
  const count = Number(own.jobs) * (size === 1 ? 1 : 5);
  await compare(
    `enqueue to done, ${size} in a transaction`,
    () => ourJobs(count, size),
    "pg-boss",
    () => bossJobs(count, size),
  );
  console.log(line("  only inserting as many rows", await repeat(() => bareInserts(count, size)), "/s"));
}
if (isChosen("latency")) {
  console.log(line("commit to consumer, relay in the process", await repeat(() => latencyMs(connected)), "ms", 1));
  console.log(line("commit to consumer, relay elsewhere", await repeat(() => latencyMs(other)), "ms", 1));
}
for (const size of isChosen("inserts") ? [BATCH, LARGE_BATCH] : []) {
  const count = 30 * Number(own.jobs);
  const cpuMs: [number[], number[]] = [[], []];
  await compare(
    `into the database, ${size} in a transaction`,
    () => consumed(count, size, cpuMs[0]),
    "plain inserts",
    () => inserted(count, size, cpuMs[1]),
  );
  console.log(line("  CPU time of this process", cpuMs[0].slice(1), "ms"));
  console.log(line("  with plain inserts", cpuMs[1].slice(1), "ms"));
}
stop.abort();
await relay;
for (const factor of isChosen("backlog") ? [10, 10, 100] : []) console.log(await drained(factor * Number(own.jobs)));

/** After a round that warms up. */
async function repeat<T>(measure: () => Promise<T>): Promise<T[]> {
  const results: T[] = [];
  for (let round = 0; round <= rounds; round++) results.push(await measure());
  return results.slice(1);
}

async function compare(what: string, ours: () => Promise<number>, peer: string, theirs: () => Promise<number>): Promise<void> {
  const pairs = await repeat(async () => [await ours(), await theirs()] as const);
  const [one, another] = [pairs.map((pair) => pair[0]), pairs.map((pair) => pair[1])];
  console.log([line(what, one, "/s"), line(`  ${peer}`, another, "/s"), ratio("  ratio", one, another)].join("\n"));
}

/** @param cpuMs gets the CPU time that this process has used meanwhile */
async function rateOf(count: number, work: () => Promise<unknown>, cpuMs?: number[]): Promise<number> {
  const cpuBefore = process.cpuUsage();
  const startMs = performance.now();
  await work();
  const { user, system } = process.cpuUsage(cpuBefore);
  cpuMs?.push((user + system) / 1_000);
  return (1_000 * count) / (performance.now() - startMs);
}

async function newTopic(): Promise<string> {
  return (await ottla.admin().createTopic({ name: `bench${++topics}`, partitions: 1 })).name;
}

/** Plain BEGIN and COMMIT. */
function inTransaction(work: (tx: PgClient) => Promise<unknown>, { executor } = database): Promise<unknown> {
  return executor.adapter.transaction((tx) => work(tx as PgClient), 30_000);
}

function enqueue(transactions: number, send: (tx: PgClient) => Promise<unknown>): Promise<void> {
  return forEachConcurrently(Array(transactions).keys(), SENDERS, async () => void (await inTransaction(send)));
}

/** What no queue in the database can exceed. */
async function bareInserts(count: number, size: number): Promise<number> {
  let offset = 0;
  await execute(connected, "truncate events");
  return await rateOf(count, () =>
    enqueue(count / size, (tx) =>
      insert(
        tx,
        Array.from({ length: size }, () => ({ offset: offset++, value: JOB.text })),
      ),
    ),
  );
}

async function ourJobs(count: number, size: number): Promise<number> {
  const jobs = topic(await newTopic(), json<typeof JOB>());
  const worker = ottla.consumer({ shareGroup: jobs.name, topics: [jobs] });
  const records = Array.from({ length: size }, () => ({ value: JOB }));
  let left = count;
  const working = worker.run({ concurrency: BATCH, eachRecord: () => void (--left === 0 && worker.close()) });
  return await rateOf(count, () => Promise.all([working, enqueue(count / size, (tx) => outbox.sendAll(tx, jobs, records))]));
}

/** Batches without a pause between them, which is much faster than the defaults of `work`. */
async function bossJobs(count: number, size: number): Promise<number> {
  const boss = await new PgBoss({ connectionString: server.url(), schema: `boss${++topics}` }).start();
  await boss.createQueue("jobs");
  const jobs = Array.from({ length: size }, () => ({ data: JOB }));
  const work = async (): Promise<void> => {
    for (let left = count; left > 0;) {
      const ids = (await boss.fetch("jobs", { batchSize: BATCH })).map(({ id }: { id: string }) => id);
      await (ids.length === 0 ? delay(10) : boss.complete("jobs", ids));
      left -= ids.length;
    }
  };
  const send = (tx: PgClient): Promise<unknown> => {
    const options = { db: { executeSql: tx.query.bind(tx) } };
    return size === 1 ? boss.send("jobs", JOB, options) : boss.insert("jobs", jobs, options);
  };
  return await rateOf(count, () => Promise.all([work(), enqueue(count / size, send)])).finally(() => boss.stop());
}

/** The median, with pauses of 0 to 50 ms. The driver commits, so the package does not see when. */
async function latencyMs({ database: from }: typeof connected): Promise<number> {
  const name = await newTopic();
  const sender = createOutbox(ottla, from);
  await using consumer = ottla.consumer({ assign: [{ topic: name, offset: 0 }] });
  const records = consumer[Symbol.asyncIterator]();
  const times: number[] = [];
  for (let count = 0; count < 100; count++) {
    await delay((count * 17) % 50);
    await inTransaction((tx) => sender.send(tx, name, { value: JOB.text }), from);
    times.push(1_000 / (await rateOf(1, () => records.next())));
  }
  return median(times);
}

function insert(tx: unknown, records: readonly { offset: number; value: unknown }[]): Promise<unknown> {
  const columns = [records.map(({ offset }) => offset), records.map(({ value }) => String(value))];
  return (tx as PgClient).query("insert into events select * from unnest($1::bigint[], $2::text[])", columns);
}

async function consumed(count: number, size: number, cpuMs: number[]): Promise<number> {
  const name = await newTopic();
  await using producer = ottla.producer();
  await producer.sendAll(
    name,
    Array.from({ length: count }, () => ({ value: JOB.text })),
  );
  await execute(connected, "truncate events");
  await using consumer = ottla.consumer({ group: name, topics: [name], count });
  await consumer.assignment();
  const batch = { records: size, waitMs: 1_000 };
  return await rateOf(
    count,
    () => consumer.runExactlyOnce({ database, batch, eachBatch: ({ records }, tx) => insert(tx, records) }),
    cpuMs,
  );
}

async function inserted(count: number, size: number, cpuMs: number[]): Promise<number> {
  const value = Buffer.from(JOB.text);
  await execute(connected, "truncate events");
  return await rateOf(
    count,
    async () => {
      for (let from = 0; from < count; from += size)
        await inTransaction((tx) =>
          insert(
            tx,
            Array.from({ length: size }, (_, at) => ({ offset: from + at, value })),
          ),
        );
    },
    cpuMs,
  );
}

/** A relay starts behind this many rows. Whether it is done is asked of the topic, because counting the rows would slow it down. */
async function drained(count: number): Promise<string> {
  const name = await newTopic();
  await execute(connected, "truncate ottla_outbox");
  const records = Array.from({ length: BATCH }, (_, at) => ({ key: String(at), value: JOB.text }));
  await enqueue(count / BATCH, (tx) => outbox.sendAll(tx, name, records));
  const done = new AbortController();
  const relaying = outbox.run({ signal: done.signal });
  let peakBytes = 0;
  await using consumer = ottla.consumer({ assign: [{ topic: name, offset: 0 }], count });
  const rate = await rateOf(count, () =>
    consumer.run({ eachBatch: () => void (peakBytes = Math.max(peakBytes, process.memoryUsage.rss())) }),
  );
  done.abort();
  await relaying;
  return `a backlog of ${count} rows: ${(count / rate).toFixed(1)} s, at most ${Math.round(peakBytes / 1e6)} MB resident`;
}
