import { join } from "node:path";
import { Ottla } from "@ottla/client";
import { testProgram } from "@ottla/streams";
import { parse } from "csv-parse/sync";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";
import { Program } from "../example.test.kit.ts";
import { readDataSet } from "../sample-topics.ts";
import { airports, delays, flights } from "./delays.ts";

const allFlights: { date: string; delay: number; origin: string }[] = JSON.parse(await readDataSet("flights-5k.json"));
const allAirports: { iata: string; state: string }[] = parse(await readDataSet("airports.csv"), { columns: true });

interface Delay {
  readonly flights: number;
  readonly minutes: number;
}

/** The same in a plain loop, by state and day. */
function computed(some: typeof allFlights): Record<string, Delay> {
  const stateOf = new Map(allAirports.map(({ iata, state }) => [iata, state]));
  const result: Record<string, Delay> = {};
  for (const { date, delay, origin } of some) {
    const state = stateOf.get(origin);
    if (state === undefined) continue;
    const name = `${state} ${date.slice(0, 10).replaceAll("/", "-")}`;
    const { flights, minutes } = result[name] ?? { flights: 0, minutes: 0 };
    result[name] = { flights: flights + 1, minutes: minutes + Math.max(0, delay) };
  }
  return result;
}

const nameOf = ({ key, start }: { key: string; start: number | string }): string => `${key} ${new Date(start).toISOString().slice(0, 10)}`;

test("the program computes what a plain loop does", async () => {
  const some = allFlights.slice(0, 200);
  const program = testProgram(delays);
  for (const { iata, ...airport } of allAirports) await program.send(airports, airport, { key: iata });
  for (const flight of some) await program.send(flights, flight);
  const latest = program.received<Delay, { key: string; start: number }>("delays").map(({ key, value }) => [key && nameOf(key), value]);
  expect(Object.fromEntries(latest)).toEqual(computed(some));
});

test("the delays are right, although programs are killed while they compute, and the page shows them", async () => {
  await using node = await TestNode.start({ "group.consumer.session.timeout.ms": 2_000, "group.consumer.heartbeat.interval.ms": 200 });
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla
    .admin()
    .createTopics([
      ...["flights", "airports"].map((name) => ({ name, partitions: 3 })),
      { name: "delays", partitions: 3, configs: { "cleanup.policy": "compact" } },
    ]);
  await using producer = ottla.producer();
  const recordsOf = (values: readonly object[], key: (value: never) => string) =>
    values.map((value) => ({ key: key(value as never), value: JSON.stringify(value) }));
  await producer.sendAll(
    "airports",
    recordsOf(allAirports, ({ iata }: { iata: string }) => iata),
  );
  const arriving = (async () => {
    for (let from = 0; from < allFlights.length; from += 100)
      await producer.sendAll(
        "flights",
        recordsOf(allFlights.slice(from, from + 100), ({ origin }: { origin: string }) => origin),
      );
  })();
  const start = async (): Promise<Program> => {
    const program = await Program.start("flight-delays/dashboard.ts", ["0"], node.bootstrap, { STATE: join(node.directory, "state") });
    await program.printed(/Look at http/);
    return program;
  };
  let program = await start();
  for (let kills = 0; kills < 3; kills++) {
    await program.end("SIGKILL");
    program = await start();
  }
  await arriving;

  const expected = computed(allFlights);
  const found: Record<string, Delay> = {};
  await using consumer = ottla.consumer({ assign: ["delays"], offsetReset: "earliest" });
  const isDone = (): boolean =>
    Object.values(found).reduce((sum, { flights }) => sum + flights, 0) >=
    Object.values(expected).reduce((sum, { flights }) => sum + flights, 0);
  for await (const { key, value } of consumer) {
    found[nameOf(JSON.parse(String(key)))] = JSON.parse(String(value));
    if (isDone()) break;
  }
  expect(found).toEqual(expected);

  const url = /http:\S+/.exec(program.output)?.[0] ?? "";
  const { flights: count, minutes } = expected["CA 2001-01-10"] ?? { flights: 0, minutes: 0 };
  await expect.poll(async () => (await fetch(url)).text()).toContain(`<tr><td>CA<td>${count}<td>${Math.round(minutes / count)}</tr>`);
  expect(await program.end("SIGTERM")).toEqual({ code: 0, signal: null });
});
