import { json, topic } from "@ottla/client";
import { delay, type Logger, silentLogger } from "@ottla/host";
import { partitionOfKey } from "@ottla/protocol";
import { type Program, run, type RunOptions, stream, table, tumbling } from "@ottla/streams";
import { expect, test } from "vitest";
import { BOOTSTRAP, cluster } from "../cluster/three-nodes.test.kit.ts";

const MINUTE = 60_000;
const numbers = json<number>();
const onClose = tumbling("1m", { grace: 0, emit: "on-close" });
/** A key for each of two partitions. */
const [first = "", second = ""] = [0, 1].map((wanted) =>
  ["a", "b", "c", "d"].find((key) => partitionOfKey(Buffer.from(key), 2) === wanted),
);

/** A cluster with the topics `in`, `out` and `late`. Times are minutes after an hour before its start. */
async function scene(partitions: number) {
  const nodes = await cluster();
  const { clock, ottla, program: host } = nodes;
  const startMs = clock.wallMs() - (clock.wallMs() % MINUTE) - 60 * MINUTE;
  await clock.run(ottla.admin().createTopics(["in", "out", "late"].map((name) => ({ name, partitions: name === "in" ? partitions : 1 }))));
  const producer = ottla.producer();
  const wait = (ms: number): Promise<void> => clock.run(delay(clock, ms));
  return {
    startMs,
    wait,
    /** Creates a topic with these records. */
    async fill(name: string, records: readonly { key: string; value: string; timestamp?: number }[]): Promise<void> {
      await clock.run(ottla.admin().createTopic({ name, partitions }, { ifNotExists: true }));
      await clock.run(producer.sendAll(name, records));
    },
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
    async start(program: Program, options: Partial<RunOptions> = {}) {
      const app = await clock.run(
        run(program, { bootstrap: BOOTSTRAP, host, logger: silentLogger, stateDirectory: "/state", id: "p", ...options }),
      );
      return { app, [Symbol.asyncDispose]: () => clock.run(app.close()) };
    },
    async send(
      key: string,
      minute: number,
      { value = 1, partition = undefined as number | undefined, waitMs = 2_000 } = {},
    ): Promise<void> {
      const record = { key, value: String(value), timestamp: startMs + Math.round(minute * MINUTE) };
      await clock.run(producer.send("in", partition === undefined ? record : { ...record, partition }));
      await wait(waitMs);
    },
    async values(name: string): Promise<(number | null)[]> {
      const found: (number | null)[] = [];
      const consumer = ottla.consumer({ assign: [topic(name, numbers)], offsetReset: "earliest", until: "end" });
      await clock.run(consumer.run({ eachRecord: ({ value }) => void found.push(value) }));
      return found;
    },
  };
}

test("after keyBy, a key gets its records and alarms in order while stream time advances between them", async () => {
  await using s = await scene(1);
  const echoes = stream("in", numbers)
    .keyBy(() => "all")
    .process<null, number>({
      name: "echoes",
      each(value, moment) {
        moment.emit(value);
        moment.wakeAt(moment.timestamp + MINUTE / 2);
      },
      wake: (moment) => moment.emit(-1),
    });
  await using _ = await s.start(echoes.to("out"), { commitInterval: 1 });
  const minutes = Array.from({ length: 30 }, (_, minute) => minute);
  for (const minute of minutes) await s.send("k", minute, { value: minute, waitMs: minute % 3 });
  await s.wait(2_000);
  expect(await s.values("out")).toEqual(minutes.flatMap((minute) => [minute, -1]).slice(0, -1));
});

test("after keyBy, the records of other keys fire the alarms of a quiet key", async () => {
  await using s = await scene(2);
  const alarms = stream("in", numbers)
    .keyBy((_, { key }) => key)
    .process<null, number>({
      name: "alarms",
      each: (_, moment) => moment.wakeAt(moment.timestamp + MINUTE),
      wake: (moment) => moment.emit(7),
    });
  await using _ = await s.start(alarms.to("out"));
  await s.send(first, 0);
  await s.send(second, 1);
  expect(await s.values("out")).toEqual([7]);
});

test("a quiet partition's window counts in the total, and older records that it gets afterwards are reported as late", async () => {
  await using s = await scene(2);
  const perKey = stream("in", numbers).group().window(onClose).count({ name: "per-key" });
  const total = stream(perKey)
    .groupBy(() => "all")
    .window(onClose)
    .reduce((sum, count) => sum + count, { name: "total" });
  await using running = await s.start(total.to("out"));
  await s.send(first, 0);
  for (const minute of [0, 1, 2]) await s.send(second, minute);
  expect([await s.values("out"), running.app.status.dropped]).toEqual([[2, 1], {}]);
  await s.send(first, 0.5);
  expect([await s.values("out"), running.app.status.dropped]).toEqual([[2, 1], { late: 1 }]);
});

test("a record is late by the earlier records of its partition, even if the program was restarted since", async () => {
  await using s = await scene(2);
  const counts = stream("in", numbers)
    .groupBy((_, { key }) => key)
    .window(tumbling("1m", { grace: 0, lateTopic: "late" }))
    .count()
    .to("out");
  {
    await using _ = await s.start(counts);
    await s.send(first, 10, { partition: 0 });
  }
  await using _ = await s.start(counts);
  await s.send(second, 0, { partition: 0, value: 5 });
  expect([await s.values("out"), await s.values("late")]).toEqual([[1], [5]]);
});

test("a window in a quiet partition stays open if no later step waits for it; the status shows it, and one warning is logged", async () => {
  await using s = await scene(2);
  const warnings: object[] = [];
  const logger: Logger = { ...silentLogger, warn: (details: object) => void ("step" in details && warnings.push(details)) };
  const counts = stream("in", numbers).group().window(onClose).count({ name: "counts" });
  await using running = await s.start(counts.to("out"), { logger });
  await s.send(first, 0, { waitMs: 0 });
  await s.send(second, 5, { waitMs: 60_000 });
  const waiting = (partition: number, minute: number) => ({
    step: "counts",
    partition,
    time: s.startMs + minute * MINUTE,
    until: s.startMs + (minute + 1) * MINUTE,
  });
  expect(running.app.status.waiting).toEqual([waiting(0, 0), waiting(1, 5)]);
  expect(await s.values("out")).toEqual([]);
  await s.send(first, 1, { waitMs: 60_000 });
  expect(running.app.status.waiting).toEqual([waiting(0, 1), waiting(1, 5)]);
  expect(warnings).toMatchObject([{ step: "counts", partition: 0 }]);
});

test("a window that is not due yet causes no warning", async () => {
  await using s = await scene(1);
  const warnings: object[] = [];
  const logger: Logger = { ...silentLogger, warn: (details: object) => void ("step" in details && warnings.push(details)) };
  await using _ = await s.start(stream("in", numbers).group().window(onClose).count().to("out"), { logger });
  await s.send(first, 61, { waitMs: 30_000 });
  expect(warnings).toEqual([]);
  await s.wait(120_000);
  expect(warnings).toHaveLength(1);
});

test("with idleAfter, the results of a chain of windows come without further records", async () => {
  await using s = await scene(2);
  const perKey = stream("in", numbers)
    .groupBy((_, { key }) => key)
    .window(onClose)
    .count({ name: "per-key" });
  const perShop = stream("in", numbers).group().window(onClose).count({ name: "per-shop" });
  const totals = [perKey, perShop].map((counts, at) =>
    stream(counts)
      .groupBy(() => "all")
      .window(onClose)
      .reduce((sum, count) => sum + count, { name: `total-${at}` })
      .to("out"),
  );
  await using _ = await s.start(totals, { idleAfter: "4s" });
  await s.send(first, 0.9, { waitMs: 0 });
  await s.send(first, 0.95, { waitMs: 15_000 });
  expect(await s.values("out")).toEqual([2, 2]);
});

test("with idleAfter, a partition that follows the others' time does not run ahead of them", async () => {
  await using s = await scene(2);
  const perKey = stream("in", numbers)
    .group()
    .window(tumbling("250ms", { grace: 0, emit: "on-close" }))
    .count({ name: "per-key" });
  const total = stream(perKey)
    .groupBy(() => "all")
    .window(onClose)
    .count({ name: "total" });
  await using running = await s.start(total.to("out"), { idleAfter: "8s" });
  for (let elapsed = 0; elapsed <= 10; elapsed++) await s.send(second, elapsed / 60, { waitMs: 1_000 });
  await s.send(first, 10 / 60);
  expect(running.app.status.dropped).toEqual({});
});

/** Orders whose value is the number of their customer, joined with the customers' numbers. */
const withCustomers = () =>
  stream(
    table("in", numbers).join(
      table("customers", numbers),
      (customer) => `customer-${customer}`,
      (_, group) => group,
    ),
  );
const customers = [0, 1, 2].map((number) => ({ key: `customer-${number}`, value: "1" }));

test.each([1, 2])("a window after a foreign-key join counts all records of a backlog in %i partitions", async (partitions) => {
  await using s = await scene(partitions);
  await s.fill("customers", customers);
  await s.fill(
    "in",
    Array.from({ length: 41 }, (_, at) => ({ key: `order-${at}`, value: String(at % 3), timestamp: s.startMs + (at * MINUTE) / 10 })),
  );
  await using running = await s.start(withCustomers().groupBy(String).window(onClose).count().to("out"));
  await s.wait(3_000);
  expect(await s.values("out")).toEqual([10, 10, 10, 10]);
  expect(running.app.status.dropped).toEqual({});
});

test("the other table of a foreign-key join advances time only with changes that update a result", async () => {
  await using s = await scene(2);
  await s.fill("customers", customers);
  await using running = await s.start(withCustomers().groupBy(String).window(onClose).count().to("out"));
  await s.send(first, 0.1);
  await s.send(second, 0.2);
  expect(await s.values("out")).toEqual([]);
  await s.fill("customers", [{ key: "customer-1", value: "2" }]);
  await s.wait(3_000);
  expect(await s.values("out")).toEqual([2]);
  expect(running.app.status.dropped).toEqual({});
});

test("a window waits for records that return to their sub-topology to be joined with the same table again", async () => {
  await using s = await scene(2);
  const keys = [first, second];
  await s.fill(
    "factors",
    keys.map((key) => ({ key, value: "1" })),
  );
  await s.fill(
    "in",
    Array.from({ length: 41 }, (_, at) => ({ key: at < 20 ? first : second, value: "1", timestamp: s.startMs + (at * MINUTE) / 10 })),
  );
  const factors = table("factors", numbers);
  const joined = stream("in", numbers)
    .join(factors, (value) => value)
    .join(
      factors,
      (_, { key }) => key,
      (value) => value,
    );
  await using _ = await s.start(joined.group().window(onClose).count().to("out"));
  await s.wait(3_000);
  expect(await s.values("out")).toEqual([10, 10, 10, 10]);
});

test("after keyBy, an alarm fires although the window before it has nothing more to emit", async () => {
  await using s = await scene(1);
  const counts = stream("in", numbers)
    .filter((value) => value > 0)
    .keyBy(() => "all")
    .group()
    .window(tumbling("1m", { grace: 0 }))
    .count({ name: "counts" });
  const reminders = stream(counts).process<null, number>({
    name: "reminders",
    each: (_, moment) => moment.wakeAt(moment.timestamp + 10 * MINUTE),
    wake: (moment) => moment.emit(-1),
  });
  await using _ = await s.start(reminders.to("out"));
  await s.send("k", 0);
  await s.send("k", 20, { value: 0 });
  expect(await s.values("out")).toEqual([-1]);
});
