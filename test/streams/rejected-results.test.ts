import { type Codec, json, type OutgoingRecord } from "@ottla/client";
import { ProcessError, run, type RunOptions, stream, tumbling } from "@ottla/streams";
import { describe, expect, test } from "vitest";
import { restorable } from "../cluster/restorable.test.kit.ts";

type Program = Parameters<typeof run>[0];
interface Order {
  readonly bytes: number;
  readonly at?: number;
}

const HOUR_MS = 3_600_000;
const orders = () => stream("in", json<Order>());
const padded = ({ bytes }: Order): string => "x".repeat(bytes);
const order = (key: string | null, value: Order): OutgoingRecord => ({ key, value: JSON.stringify(value) });
const around = (bad: OutgoingRecord): OutgoingRecord[] => [order("a", { bytes: 1 }), bad, order("c", { bytes: 1 })];
const large = order("b", { bytes: 2_000_000 });

async function running(program: Program, configs: Record<string, Record<string, string>> = {}, options: Partial<RunOptions> = {}) {
  const cluster = await restorable();
  const { clock, host, bootstrap, logger } = cluster;
  const topics = ["in", "out", "failed"].map((name) => ({ name, partitions: 1, configs: configs[name] ?? {} }));
  await cluster.fresh((ottla) => ottla.admin().createTopics(topics));
  const onError = { deadLetterTopic: "failed" };
  const app = await clock.run(run(program, { bootstrap, host, logger, id: "shop", stateDirectory: "/state", onError, ...options }));
  return {
    ...cluster,
    app,
    async process(records: readonly OutgoingRecord[]): Promise<void> {
      await cluster.send("in", records);
      await clock.advance(10_000);
    },
    keys: async (topic: string) => (await cluster.read(topic)).map(({ key }) => key),
    async [Symbol.asyncDispose]() {
      await clock.run(app.close());
      await cluster[Symbol.asyncDispose]();
    },
  };
}

describe("a record goes to onError once, and the others have their results once,", () => {
  const timed = () => stream("in", json<Order>(), { time: ({ at }, { timestamp }) => at ?? timestamp }).to("out");
  const lengths = (codec?: Codec<string>): Program =>
    orders()
      .group()
      .aggregate(
        () => "",
        (all, value) => all + padded(value),
        codec && { codec },
      )
      .map(({ length }) => length)
      .to("out");
  const short: Codec<string> = { name: "short", encode: (text) => Buffer.from(text.length > 9 ? (null as never) : text), decode: String };

  test.each<[string, Program, OutgoingRecord, Record<string, string>?]>([
    ["if its result is too large", orders().map(padded).to("out"), large],
    [
      "if its result is too large for the client",
      orders().map(padded).to("out"),
      order("b", { bytes: 9_000_000 }),
      { "max.message.bytes": "20000000" },
    ],
    ["if its time is in the future", timed(), order("b", { bytes: 1, at: Date.UTC(2030, 0) })],
    ["if its time is too old", timed(), order("b", { bytes: 1, at: 5 }), { "message.timestamp.before.max.ms": String(HOUR_MS) }],
    ["if its time is no timestamp", timed(), order("b", { bytes: 1, at: 1e300 })],
    ["if a compacted topic needs its key", orders().to("out"), order(null, { bytes: 1 }), { "cleanup.policy": "compact" }],
    [
      "if it is too large for a repartition topic",
      orders()
        .map(padded)
        .groupBy((_, { key }) => key)
        .count()
        .to("out"),
      large,
    ],
    ["if it makes its state too large", lengths(), large],
    ["if the codec of its state fails", lengths(short), large],
  ])("%s", async (_, program, bad, out = {}) => {
    await using rig = await running(program, { out });
    await rig.process(around(bad));
    expect([await rig.keys("out"), await rig.keys("failed")]).toEqual([["a", "c"], [String(bad.key)]]);
    expect(rig.app.status.state).toBe("running");
  });

  test.each(["CreateTime", "LogAppendTime"])("if it is a job that is due after the retention of a topic with %s", async (type) => {
    await using rig = await running(orders().to("out"), {
      in: { "retention.ms": "-1" },
      out: { "message.timestamp.type": type, "retention.ms": "604800000" },
    });
    const job = (key: string, days: number) => ({ ...order(key, { bytes: 1 }), deliverAt: rig.clock.wallMs() + days * 24 * HOUR_MS });
    await rig.process([job("a", 6), job("b", 8), job("c", 6)]);
    expect([await rig.keys("out"), await rig.keys("failed")]).toEqual([["a", "c"], ["b"]]);
    expect(rig.app.status.state).toBe("running");
  });

  test("but the default retention takes a job with any delay", async () => {
    await using rig = await running(orders().to("out"));
    await rig.process([{ ...order("a", { bytes: 1 }), deliverAt: rig.clock.wallMs() + 14 * 24 * HOUR_MS }]);
    expect(await rig.keys("out")).toEqual(["a"]);
  });

  test("and its other results and its changes of the state are undone", async () => {
    const source = orders();
    const sizes = source.group().aggregate(
      () => 0,
      (all, { bytes }) => all + bytes,
    );
    await using rig = await running([sizes.to("out"), source.map(padded).to("failed")], {}, { onError: "skip" });
    await rig.process([order("b", { bytes: 1 }), large, order("b", { bytes: 2 })]);
    expect((await rig.read("out")).map(({ value }) => value)).toEqual(["1", "3"]);
  });
});

describe("a result that is rejected as time advances does not stop the others:", () => {
  const options = { time: ({ at = 0 }: Order) => at };
  const timed = () => stream("in", json<Order>(), options);
  const windows = (keyed: (source: ReturnType<typeof timed>) => ReturnType<typeof timed>) =>
    keyed(timed())
      .group()
      .window(tumbling("1m", { grace: 0, emit: "on-close" }))
      .reduce((first) => first)
      .map(padded);
  const alarms = (keyed: (source: ReturnType<typeof timed>) => ReturnType<typeof timed>) =>
    keyed(timed()).process<Order, string>({
      name: "alarms",
      each(value, moment) {
        moment.state = value;
        moment.wakeAt(moment.timestamp + 60_000);
      },
      wake: (moment) => moment.emit(padded(moment.state ?? { bytes: 0 })),
    });

  test.each([
    ["a closed window", windows((source) => source)],
    ["a closed window after keyBy", windows((source) => source.keyBy((_, { key }) => key))],
    ["an alarm", alarms((source) => source)],
    ["an alarm after keyBy", alarms((source) => source.keyBy((_, { key }) => key))],
  ])("%s", async (_, results) => {
    await using rig = await running(results.to("out"));
    const sizes = { a: 1, b: 2_000_000, c: 2 };
    await rig.process([
      ...Object.entries(sizes).map(([key, bytes]) => order(key, { bytes, at: 1_000 })),
      order("d", { bytes: 3, at: 100_000 }),
    ]);
    expect((await rig.read("out")).map(({ value }) => value)).toEqual(['"x"', '"xx"']);
    expect(rig.app.status).toMatchObject({ state: "running", dropped: { failed: 1 } });
  });
});

test("a result of exactly the topic's limit is written, one more byte is not, and a raised limit takes effect", async () => {
  await using rig = await running(orders().map(padded).to("out"), { out: { "max.message.bytes": "1000" } });
  // The batch header takes 61 bytes, the record's fields 10, and the quotes 2.
  await rig.process([order("b", { bytes: 928 }), order("a", { bytes: 927 })]);
  expect([await rig.keys("out"), await rig.keys("failed")]).toEqual([["a"], ["b"]]);
  await rig.fresh((ottla) => ottla.admin().alterConfigs([{ resource: { topic: "out" }, set: { "max.message.bytes": "1001" } }]));
  await rig.clock.advance(10_000);
  await rig.process([order("b", { bytes: 928 })]);
  expect(await rig.keys("out")).toEqual(["a", "b"]);
});

test("without onError the program ends with an error that names the record", async () => {
  await using rig = await running(orders().map(padded).to("out"), {}, { onError: "stop" });
  await rig.process(around(large));
  await expect(rig.app.finished).rejects.toBeInstanceOf(ProcessError);
  await expect(rig.app.finished).rejects.toMatchObject({ place: { topic: "in", offset: 1 }, cause: { error: "MESSAGE_TOO_LARGE" } });
});

test("a dead letter that its topic would reject is changed until it fits", async () => {
  const configs = {
    in: { "message.timestamp.after.max.ms": String(3 * HOUR_MS) },
    failed: { "max.message.bytes": "1000", "cleanup.policy": "compact" },
  };
  await using rig = await running(orders().to("out"), configs);
  await rig.process(around({ value: "no JSON ".repeat(500), timestamp: rig.clock.wallMs() + 2 * HOUR_MS }));
  const letters = await rig.fresh(async (ottla) => {
    const found = [];
    for await (const letter of ottla.consumer({ assign: ["failed"], until: "end" }))
      found.push([letter.key, letter.value, letter.header("dead-letter.offset"), letter.header("dead-letter.omitted")].map(String));
    return found;
  });
  expect([await rig.keys("out"), letters]).toEqual([["a", "c"], [["in-0@1", "", "1", "value,headers"]]]);
});

test(
  "a dead-letter topic that is deleted under a running application comes back with records that do not expire",
  { tags: "slow" },
  async () => {
    await using rig = await running(orders().to("out"));
    await rig.process([{ key: "first", value: "{" }]);
    await rig.fresh((ottla) => ottla.admin().deleteTopics(["failed"]));
    await rig.process([{ key: "second", value: "{" }, order("good", { bytes: 1 })]);
    await rig.clock.advance(20_000);
    const [described] = await rig.fresh((ottla) => ottla.admin().describeConfigs([{ topic: "failed" }], { names: ["retention.ms"] }));
    expect(described?.configs).toMatchObject([{ value: "-1" }]);
    expect([await rig.keys("failed"), await rig.keys("out")]).toEqual([["second"], ["good"]]);
  },
);
