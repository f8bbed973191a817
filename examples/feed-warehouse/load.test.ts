import { execFile, spawnSync } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { DuckDBInstance } from "@duckdb/node-api";
import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Program } from "../example.test.kit.ts";

const hasKcat = spawnSync("kcat", ["-V"]).status === 0;

let node: TestNode;
let ottla: Ottla;
let sent = 0;

beforeAll(async () => {
  node = await TestNode.start();
  ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopic({ name: "strikes", partitions: 3 });
});

afterAll(async () => {
  await ottla.close();
  await node[Symbol.asyncDispose]();
});

async function send(count: number): Promise<void> {
  const records = Array.from({ length: count }, (_, n) => ({ key: `state ${n % 50}`, value: `{"id":${sent + n}}` }));
  await ottla.producer().sendAll("strikes", records);
  sent += count;
}

test("each record is one row, although the loader is killed, and a second loader cannot open the file", async () => {
  const file = join(node.directory, "warehouse.duckdb");
  const start = (): Promise<Program> => Program.start("feed-warehouse/load.ts", ["strikes", file], node.bootstrap);
  await send(10_000);
  const killed = await start();
  await killed.printed(/Storing/);
  await send(10_000); // the loader has some of them, and has not stored them
  await killed.end("SIGKILL");

  await using next = await start();
  await next.printed(/Loading/);
  const second = await start();
  expect(await second.ended).toEqual({ code: 1, signal: null });
  expect(second.output).toMatch(/Could not set lock on file/);

  await send(100); // some for each partition
  const committed = async () => (await ottla.admin().fetchGroupOffsets("warehouse")).reduce((sum, { offset }) => sum + offset, 0);
  await expect.poll(committed).toBe(sent);
  await next.end("SIGTERM");

  const query = 'select count(*), count(distinct value), count(distinct ("partition", "offset")) from strikes';
  const database = await (await DuckDBInstance.create(file)).connect();
  const counts = await database.runAndReadAll(query);
  expect(counts.getRowsJS()).toEqual([[sent, sent, sent].map(BigInt)]);
  database.closeSync();
});

const unless = hasKcat ? "" : " (skipped: kcat is not installed)";

test.skipIf(!hasKcat)(`librdkafka reads the topic with the settings of ClickHouse's Kafka engine${unless}`, async () => {
  await send(100);
  const settings = ["auto.offset.reset=earliest", "queued.min.messages=100000", "statistics.interval.ms=3000"];
  const fixed = ["enable.auto.commit=false", "enable.auto.offset.store=false", "enable.partition.eof=false"];
  const args = ["-b", node.kafkaBootstrap.join(","), ...[...settings, ...fixed].flatMap((setting) => ["-X", setting])];
  const { stdout } = await promisify(execFile)("kcat", [...args, "-q", "-c", String(sent), "-G", "clickhouse", "strikes"], {
    maxBuffer: 64 << 20,
  });
  expect(new Set(stdout.trimEnd().split("\n")).size).toBe(sent);
});
