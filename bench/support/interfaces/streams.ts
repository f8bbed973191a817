import { DatabaseSync } from "node:sqlite";
import { setTimeout as delay } from "node:timers/promises";
import { type ConsumerRecord, json } from "@ottla/client";
import {
  type App,
  type Program,
  run,
  type RunOptions,
  type Stream,
  stream,
  type Table,
  table,
  testProgram,
  tumbling,
} from "@ottla/streams";
import { transactionalLoop } from "./consuming.ts";
import { listen } from "./http.ts";
import { CUSTOMERS, type Order, orders, parseOrder, type TextRecord } from "./orders.ts";
import type { Entry, Trial } from "./trial.ts";

const COUNTS = [100, 10_000] as const;

/** An application treats old records differently from live ones, so each trial gets an input of its own, whose age is known. */
async function input(trial: Trial, isOld = false): Promise<string> {
  const [topic, nowMs] = [await trial.topic(), Date.now()];
  const records = trial.records().map((record, at) => ({ ...record, timestamp: isOld ? nowMs - 3_600_000 + at : nowMs }));
  await trial.ottla.producer().sendAll(topic, records);
  return topic;
}

async function start(trial: Trial, program: Program, options: Partial<RunOptions> = {}): Promise<App> {
  const app = await run(program, { bootstrap: trial.node.bootstrap, id: trial.id, stateDirectory: trial.path, ...options });
  trial.defer(() => app.close());
  return app;
}

/**
 * Both sides are timed from their start until a consumer has received a result for every order. The loop keeps its state only in memory,
 * so the ratio includes the price of state that survives a crash.
 */
function topology(
  name: string,
  describe: (orders: Stream<Order>, to: string) => Program,
  byHand: () => (order: Order, record: ConsumerRecord) => TextRecord,
  { comparable = (result: string): string => result, isOld = false } = {},
): Entry {
  return {
    name: `streams: ${name}`,
    beside: "a loop of transactions",
    counts: COUNTS,
    async ours(trial) {
      const [from, to] = [await input(trial, isOld), await trial.topic()];
      const program = describe(stream(from, json<Order>()), to);
      return (await trial.time(() => start(trial, program).then(() => trial.stored(to, trial.count)))).map(comparable);
    },
    async plain(trial) {
      const [from, to, change] = [await input(trial, isOld), await trial.topic(), byHand()];
      const work = (): Promise<void> => transactionalLoop(trial, from, to, (record) => change(parseOrder(record.value), record));
      return (await trial.time(() => work().then(() => trial.stored(to, trial.count)))).map(comparable);
    },
  };
}

/** Returns a function that adds to the sum of a key, and returns the key with its new sum. */
function sums(): (key: string, amount: number) => TextRecord {
  const all = new Map<string, number>();
  return (key, amount) => {
    const sum = (all.get(key) ?? 0) + amount;
    all.set(key, sum);
    return { key, value: String(sum) };
  };
}

function counting(keyOf: (order: Order, record: ConsumerRecord) => string): () => (order: Order, record: ConsumerRecord) => TextRecord {
  return () => {
    const add = sums();
    return (order, record) => add(keyOf(order, record), 1);
  };
}

function customers(trial: Trial): Promise<string> {
  const records = orders(CUSTOMERS).map(({ customer, id }) => ({ key: customer, value: String(id % 7) }));
  return trial.sharedInput("customers", (name) =>
    trial.ottla.producer().sendAll(
      name,
      records.map((each) => ({ ...each, timestamp: Date.now() - 3_600_000 })),
    ),
  );
}

/** Starts an application that counts the orders of each customer, and waits until its table has them all. */
export async function counted(trial: Trial, options: Partial<RunOptions> = {}): Promise<{ app: App; counts: Table<number> }> {
  const [from, to] = [await input(trial), await trial.topic()];
  const counts = stream(from, json<Order>()).group().count({ name: "counts" }).to(to);
  const app = await start(trial, counts, options);
  await trial.stored(to, trial.count);
  while ((await Array.fromAsync(app.store(counts).all())).reduce((sum, [, count]) => sum + count, 0) < trial.count) await delay(10);
  return { app, counts };
}

async function askEach(url: string, all: readonly Order[]): Promise<string[]> {
  const answers: string[] = [];
  for (const { customer } of all) answers.push(JSON.stringify(await (await fetch(`${url}/stores/counts?key=${customer}`)).json()));
  return answers;
}

export const streams: Entry[] = [
  topology(
    "filter and map",
    (all, to) =>
      all
        .filter(({ total }) => total >= 0)
        .map(({ total }) => total)
        .to(to),
    () =>
      ({ customer, total }) => ({ key: customer, value: String(total) }),
  ),
  topology(
    "count by key",
    (all, to) => all.group().count().to(to),
    counting(({ customer }) => customer),
  ),
  topology(
    "count by key, of records an hour old",
    (all, to) => all.group().count().to(to),
    counting(({ customer }) => customer),
    { isOld: true },
  ),
  topology(
    "groupBy and aggregate",
    (all, to) =>
      all
        .groupBy(({ total }) => String(total))
        .aggregate(
          () => 0,
          (sum) => sum + 1,
        )
        .to(to),
    counting(({ total }) => String(total)),
  ),
  topology(
    "count in windows",
    (all, to) =>
      all
        .group()
        .window(tumbling("1m", { grace: "1m" }))
        .count()
        .to(to),
    counting(({ customer }, { timestamp }) => `${customer}@${Math.floor(timestamp / 60_000)}`),
    // The sides write a window's key in different ways, so only the counts are compared.
    { comparable: (result) => result.slice(result.lastIndexOf(" ") + 1) },
  ),
  topology(
    "process with state",
    (all, to) =>
      all
        .process<number, number>({
          name: "counts",
          each(_, moment) {
            moment.state = (moment.state ?? 0) + 1;
            moment.emit(moment.state);
          },
        })
        .to(to),
    counting(({ customer }) => customer),
  ),
  {
    name: "streams: join with a table",
    beside: "a Map and a loop of transactions",
    counts: COUNTS,
    async ours(trial) {
      const [from, regions, to] = [await input(trial), await customers(trial), await trial.topic()];
      const program = stream(from, json<Order>())
        .join(table(regions, json<number>()), ({ id }, region) => [id, region])
        .to(to);
      return trial.time(() => start(trial, program).then(() => trial.stored(to, trial.count)));
    },
    async plain(trial) {
      const [from, regions, to] = [await input(trial), await customers(trial), await trial.topic()];
      return trial.time(async () => {
        const known = new Map((await trial.stored(regions)).map((each) => each.split(" ") as [string, string]));
        await transactionalLoop(trial, from, to, ({ value }) => {
          const { id, customer } = parseOrder(value);
          return { key: customer, value: `[${id},${known.get(customer)}]` };
        });
        return trial.stored(to, trial.count);
      });
    },
  },
  {
    name: "streams: query over HTTP",
    beside: "a Node.js server with a Map",
    counts: [10, 300],
    async ours(trial) {
      const { app } = await counted(trial, { listen: 0 });
      return trial.time(() => askEach(`http://${app.address}`, orders(trial.count)));
    },
    async plain(trial) {
      const groups = Map.groupBy(orders(trial.count), ({ customer }) => customer);
      const url = await listen(trial, async (request, response) => {
        const key = request.url?.split("=")[1] ?? "";
        response.end(JSON.stringify({ results: [{ key, value: groups.get(key)?.length }], complete: true }));
      });
      return trial.time(() => askEach(url, orders(trial.count)));
    },
  },
  {
    name: "streams: store.get and store.all",
    beside: "a table of SQLite in memory",
    counts: [100, 5_000],
    async ours(trial) {
      const [{ app, counts }, all] = [await counted(trial), orders(trial.count)];
      return trial.time(async () => {
        const found: string[] = [];
        for (const { customer } of all) found.push(String(await app.store(counts).get(customer)));
        for await (const [key, count] of app.store(counts).all()) found.push(`${key} ${count}`);
        return found;
      });
    },
    async plain(trial) {
      using db = new DatabaseSync(":memory:");
      db.exec("create table counts (key text primary key, count int)");
      const [add, all] = [db.prepare("insert into counts values (?, 1) on conflict do update set count = count + 1"), orders(trial.count)];
      for (const { customer } of all) add.run(customer);
      const get = db.prepare("select count from counts where key = ?");
      return await trial.time(async () => [
        ...all.map(({ customer }) => String(get.get(customer)?.["count"])),
        ...db
          .prepare("select * from counts")
          .all()
          .map(({ key, count }) => [key, count].join(" ")),
      ]);
    },
  },
  {
    name: "streams: testProgram",
    beside: "the same program on a node",
    counts: [100, 5_000],
    ignoresPartitions: true,
    ours: (trial) =>
      trial.time(async () => {
        const source = stream("orders", json<Order>());
        const test = testProgram(source.group().count().to("counts"));
        for (const order of orders(trial.count)) await test.send(source, order, { key: order.customer });
        return test.received("counts").map(({ key, value }) => `${key} ${String(value)}`);
      }),
    plain: (trial) =>
      trial.time(async () => {
        const [from, to] = [await input(trial), await trial.topic()];
        await start(trial, stream(from, json<Order>()).group().count().to(to));
        return trial.stored(to, trial.count);
      }),
  },
];
