// The examples run as they are, with the address of Kafka. Their topics have fixed names, which must be free.
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { afterAll, assert, describe, test } from "vitest";
import { Program } from "../../examples/example.test.kit.ts";
import { untilTrue } from "../support/wait.ts";
import { bootstrap } from "./rig/cluster.ts";

const ottla = new Ottla({ bootstrap });
const admin = ottla.admin();
const directory = await mkdtemp(join(tmpdir(), "ottla-examples-"));

afterAll(async () => {
  await ottla.close();
  await rm(directory, { recursive: true, force: true });
});

function start(file: string, ...args: string[]): Promise<Program> {
  return Program.start(file, args, [bootstrap], { STATE: directory, KAFKA_BROKERS: bootstrap });
}

/** Reserves the names of topics, and deletes the topics and groups at the end. */
async function borrow(names: RegExp, ...groups: string[]): Promise<AsyncDisposable> {
  const topics = async (): Promise<string[]> => (await admin.listTopics()).filter((name) => names.test(name));
  await untilTrue(async () => (await topics()).length === 0, 10_000, `the absence of topics that match ${names}`);
  return {
    async [Symbol.asyncDispose]() {
      await admin.deleteTopics(await topics());
      await admin.deleteGroups(groups).catch(() => {}); // a static member stays in its group
    },
  };
}

async function valuesOf(topic: string): Promise<string[]> {
  await using consumer = ottla.consumer({ assign: [topic], until: "end" });
  const values: string[] = [];
  for await (const { value } of consumer) if (value !== null) values.push(String(value));
  return values;
}

async function stop(...programs: Program[]): Promise<void> {
  for (const program of programs) assert.deepEqual(await program.end("SIGTERM"), { code: 0, signal: null }, program.output);
}

async function pageOf(program: Program): Promise<string> {
  await program.printed(/Look at http\S+\n/);
  return await (await fetch(/http:\S+/.exec(program.output)?.[0] ?? "")).text();
}

describe.concurrent("examples", () => {
  test("collect-logs sends the lines of a file, and feed-warehouse stores them", async ({ expect }) => {
    await using _ = await borrow(/^logs$/);
    const log = join(directory, "app.log");
    await writeFile(log, "one\ntwo\n");
    await using collector = await start("collect-logs/collect.ts", log);
    await collector.printed(/lines sent: 2/);
    expect(await valuesOf("logs")).toEqual(["one", "two"]);
    await using loader = await start("feed-warehouse/load.ts", "logs", join(directory, "warehouse.duckdb"));
    await loader.printed(/Storing logs-\d+ up to offset 2/); // the collector has put a marker at offset 0
  });

  test("track-activity prints yearly counts and an alert", async () => {
    await using _ = await borrow(/^strikes$/, "strike-counts", "strike-alerts");
    await using counter = await start("track-activity/count.ts");
    await using watcher = await start("track-activity/alert.ts");
    await counter.printed(/Counting/);
    const strike = { "Origin State": "Iowa", "Airport Name": "Ames", "Wildlife Species": "Goose", "Cost Total $": "2000000" };
    await ottla.producer().sendAll(
      "strikes",
      ["1990-01-01", "1991-01-01"].map((date) => ({ key: "Iowa", value: JSON.stringify({ ...strike, "Flight Date": date }) })),
    );
    await Promise.all([counter.printed(/1990: Iowa 1/), watcher.printed(/1991-01-01 Ames: Goose/)]);
    await stop(counter, watcher);
  });

  test("earthquake-swarms prints a swarm", async () => {
    await using _ = await borrow(/^(earthquakes$|earthquake-swarms|swarms$)/, "earthquake-swarms");
    await using program = await start("earthquake-swarms/main.ts");
    await program.printed(/: \d+ in [\d.]+ hours/);
    await stop(program);
  });

  test("flight-delays serves a page with delays by state", async ({ expect }) => {
    await using _ = await borrow(/^(airports$|flights$|delays$|flight-delays-)/, "flight-delays");
    await using program = await start("flight-delays/dashboard.ts", "0");
    await expect.poll(() => pageOf(program)).toContain("<tr><td>CA<td>");
    await stop(program);
  });

  // These have a topic "orders" each, so they run one after the other.
  test("sales-per-minute, sales-dashboard and take-payments each process their orders", async ({ expect }) => {
    {
      await using _ = await borrow(/^(orders$|customers$|sales-)/, "sales");
      await using program = await start("sales-per-minute/main.ts");
      await program.printed(/^\d\d:\d\d [A-Z]{2}: \d+ orders, \d+ €$/m);
      await stop(program);
      await using dashboard = await start("sales-dashboard/main.ts", "0");
      await dashboard.printed(/Look at http/);
      const url = /http:\S+/.exec(dashboard.output)?.[0] ?? "";
      await expect.poll(async () => (await fetch(`${url}/sales`)).text()).toContain('"count"');
      await stop(dashboard);
    }
    await using _ = await borrow(/^(orders|payments)$/, "cashiers");
    await using cashier = await start("take-payments/take-payments.ts", "cashier-1");
    await cashier.printed(/Waiting for orders/);
    await ottla.producer().send("orders", { value: JSON.stringify({ id: 1, items: 2 }) });
    await expect.poll(() => valuesOf("payments")).toEqual(['{"order":1,"amount":5}']);
    await stop(cashier);
  });
});
