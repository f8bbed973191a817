import { json, topic as topicOf } from "@ottla/client";
import { type Program, stream, table, testProgram, tumbling } from "@ottla/streams";
import { describe, expect, test } from "vitest";
import { PROTOCOLS, simulated } from "./simulated.test.kit.ts";

type Scene = Parameters<Parameters<typeof simulated>[1]>[0];

const text = json<string>();
/** Long before the simulated clock starts. */
const FIRST_MS = Date.UTC(2025, 0, 1);
const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const companyOf = (number: number): string => `c${number % 5}`;

/** The keys of `accounts` are users, and their values companies. The keys of `in` are companies. */
async function createAccounts(scene: Scene): Promise<void> {
  await scene.ottla.admin().createTopics([{ name: "accounts", partitions: 2, configs: { "retention.ms": "-1" } }]);
}

async function send(scene: Scene, topic: string, records: { key: string; value: string; timestamp?: number; partition?: number }[]) {
  await using producer = scene.ottla.producer({ lingerMs: 0 });
  await producer.sendAll(
    topic,
    records.map((record) => ({ ...record, value: JSON.stringify(record.value) })),
  );
}

async function results(scene: Scene): Promise<string[]> {
  await scene.wait(10_000);
  return (await scene.values()).map((value) => JSON.parse(value) as string).toSorted();
}

const pair = (order: string, found: unknown): string => `${order}: ${String(found)}`;
const seatsOfTable = () =>
  table("accounts", text)
    .groupBy((company) => company)
    .count();
const seatsOfStream = () =>
  stream("accounts", text)
    .groupBy((company) => company)
    .count();

describe.each(PROTOCOLS)("%s", (protocol) => {
  test.each([
    ["table", seatsOfTable],
    ["stream", seatsOfStream],
  ])("each record finds the full count of a grouped %s, in a backlog and right after a change", (_, seats) =>
    simulated({ protocol }, async (scene) => {
      await createAccounts(scene);
      await send(
        scene,
        "accounts",
        range(100).map((at) => ({ key: `user-${at}`, value: companyOf(at), timestamp: FIRST_MS })),
      );
      await send(
        scene,
        "in",
        range(50).map((at) => ({ key: companyOf(at), value: `old ${at}` })),
      );
      await using _app = await scene.start(stream("in", text).join(seats(), pair).to("out"));
      const expected = range(50).map((at) => pair(`old ${at}`, 20));
      expect(await results(scene)).toEqual(expected.toSorted());

      for (const at of range(5)) {
        await send(scene, "accounts", [{ key: `new-user-${at}`, value: `new-${at}` }]);
        await send(scene, "in", [{ key: `new-${at}`, value: `new ${at}` }]);
        expected.push(pair(`new ${at}`, 1));
      }
      expect(await results(scene)).toEqual(expected.toSorted());
    }),
  );

  test("a record does not wait forever for a table whose topic ends with an aborted transaction", () =>
    simulated({ protocol }, async (scene) => {
      await createAccounts(scene);
      await send(scene, "accounts", [{ key: "ann", value: "c0" }]);
      await using _app = await scene.start(stream("in", text).join(seatsOfTable(), pair).to("out"));
      await scene.wait(2_000);
      await using producer = scene.ottla.producer({ transactionalId: "signup" });
      const aborted = producer.transaction(async (transaction) => {
        await transaction.send("accounts", { key: "bob", value: '"c0"' });
        throw new Error("declined");
      });
      await expect(aborted).rejects.toThrow("declined");
      await send(scene, "in", [{ key: "c0", value: "order" }]);
      expect(await results(scene)).toEqual(["order: 1"]);
    }));
});

test("each record finds the result of a foreign-key join", () =>
  simulated({}, async (scene) => {
    await createAccounts(scene);
    await scene.ottla.admin().createTopic({ name: "plans", partitions: 3 });
    await send(
      scene,
      "in",
      range(20).map((at) => ({ key: `user-${at}`, value: `${at}`, timestamp: FIRST_MS })),
    );
    await send(
      scene,
      "accounts",
      range(20).map((at) => ({ key: `user-${at}`, value: companyOf(at) })),
    );
    await send(
      scene,
      "plans",
      range(5).map((at) => ({ key: companyOf(at), value: `plan ${at}` })),
    );
    const plans = table("accounts", text).join(
      table("plans", text),
      (company) => company,
      (_, plan) => plan,
    );
    await using _app = await scene.start(stream("in", text).join(plans, pair).to("out"));
    expect(await results(scene)).toEqual(
      range(20)
        .map((at) => pair(`${at}`, `plan ${at % 5}`))
        .toSorted(),
    );
  }));

/** Each topology reads both topics, whose records have a company as their key and as their value. */
const inTimeOrder: Record<string, () => Program> = {
  "a count of another stream": () => stream("in", text).join(seatsOfStream(), pair).to("out"),
  "a count of another stream, after keyBy": () =>
    stream("in", text)
      .join(seatsOfStream(), (company) => company, pair)
      .to("out"),
  "a count of the stream itself": () => {
    const orders = stream("in", text).merge(stream("accounts", text));
    return orders.join(orders.groupBy((company) => company).count(), pair).to("out");
  },
  "a count of the stream itself, before a window": () => {
    const orders = stream("in", text).merge(stream("accounts", text));
    const joined = orders.join(orders.groupBy((company) => company).count(), (_, count) => count);
    const windows = joined.group().window(tumbling(20, { grace: 0, emit: "on-close" }));
    return windows
      .reduce((sum, count) => sum + count)
      .map((sum, { key, start }) => pair(`${key} ${start}`, sum))
      .to("out");
  },
  "a count of a stream that is joined with a count of this one": () => {
    const [orders, accounts] = [stream("in", text), stream("accounts", text)];
    const countOf = (records: typeof orders) => records.groupBy((company) => company).count();
    return [orders.leftJoin(countOf(accounts), pair).to("out"), accounts.leftJoin(countOf(orders), pair).to("out")];
  },
};

test.each(Object.entries(inTimeOrder))("a backlog that is joined with %s has the results of testProgram", (_, topology) =>
  simulated({}, async (scene) => {
    await createAccounts(scene);
    const input = range(90).map((at) => ({
      topic: at % 3 === 0 ? "accounts" : "in",
      key: companyOf(at),
      value: companyOf(at),
      timestamp: FIRST_MS + at,
    }));
    const local = testProgram(topology());
    for (const { topic, key, value, timestamp } of input) await local.send(topicOf(topic, text), value, { key, timestamp });
    for (const name of ["accounts", "in"])
      await send(
        scene,
        name,
        input.flatMap(({ topic, ...record }) => (topic === name ? record : [])),
      );
    await using _app = await scene.start(topology());
    expect(await results(scene)).toEqual(
      local
        .received<string>("out")
        .map(({ value }) => value)
        .toSorted(),
    );
  }),
);

test("a version without the join skips the records that the former version has processed after its committed offset", () =>
  simulated({}, async (scene) => {
    const counts = () =>
      stream("in", text)
        .groupBy((company) => company)
        .reduce((all, company) => all + company, { name: "all" })
        .to("out");
    await (await scene.start(counts())).close();
    await using producer = scene.ottla.producer();
    const written = (value: string, writer: number) => ({
      key: "c0",
      value: JSON.stringify(value),
      partition: 0,
      headers: { "ottla.source-time": `0;${writer}` },
    });
    await producer.sendAll("p-all-input", [written("a", 0), written("b", 1), written("c", 1)]);
    // The records of writer 1 before offset 2 are processed.
    const progress = { topic: "p-all-input", partition: 0, offset: 0, metadata: "processed=0,,,2;streams-state=results" };
    await scene.ottla.admin().commitGroupOffsets("p", [progress], { force: true });
    await using _app = await scene.start(counts());
    expect(await results(scene)).toEqual(["a", "ac"]);
  }));
