import { once } from "node:events";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { json, Ottla, string, topic } from "@ottla/client";
import { globalTable, run, type RunOptions, stream, tumbling } from "@ottla/streams";
import { silentLogger } from "@ottla/host";
import { TestNode } from "@ottla/testbed";
import { expect, test } from "vitest";

const words = topic("words", string());
const counted = topic("counts", json<number>());

/** A program that counts words, on a node of its own. */
async function counting(options: Partial<RunOptions> = {}) {
  const node = await TestNode.start({ "group.consumer.session.timeout.ms": 5_000, "group.consumer.heartbeat.interval.ms": 500 });
  const ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopics(["words", "counts"].map((name) => ({ name, partitions: 2 })));
  const counts = stream(words)
    .flatMap((line) => line.split(" "), string())
    .groupBy((word) => word)
    .count()
    .to(counted);
  return {
    node,
    ottla,
    counts,
    start: (directory = "state") =>
      run(counts, { bootstrap: node.bootstrap, id: "counting", stateDirectory: join(node.directory, directory), ...options }),
    send: (...lines: string[]) =>
      ottla.producer().sendAll(
        words,
        lines.map((value) => ({ value })),
      ),
    /** The latest count of each word, once there are so many changes. */
    async countsAfter(changes: number): Promise<Record<string, number>> {
      const latest: Record<string, number> = {};
      await using consumer = ottla.consumer({ assign: [counted], offsetReset: "earliest", count: changes });
      for await (const { key, value } of consumer) if (key !== null && value !== null) latest[key] = value;
      return latest;
    },
    async [Symbol.asyncDispose]() {
      await ottla.close();
      await node[Symbol.asyncDispose]();
    },
  };
}

test.each(["exactly-once", "at-least-once"] as const)(
  "words are counted %s, and again after a restart with and without its state",
  async (guarantee) => {
    await using rig = await counting({ guarantee });
    const { send, start, countsAfter } = rig;
    await send("to be or not to be", "that is the question");
    {
      await using app = await start();
      expect(await countsAfter(10)).toEqual({ to: 2, be: 2, or: 1, not: 1, that: 1, is: 1, the: 1, question: 1 });
      await expect.poll(() => app.store(rig.counts).get("to")).toBe(2);
      expect(app.status.state).toBe("running");
    }
    await send("to be");
    {
      await using _ = await start();
      expect(await countsAfter(12)).toMatchObject({ to: 3, be: 3, question: 1 });
    }
    await send("to question");
    await using app = await start("another");
    expect(await countsAfter(14)).toMatchObject({ to: 4, be: 3, question: 2 });
    await app.close();
    await app.finished;
  },
);

test("two processes share the work; when one closes the other goes on with what it had", async () => {
  await using rig = await counting();
  const { send, start, countsAfter, counts } = rig;
  await using one = await start();
  const two = await start();
  const partitionsOf = (app: typeof one): number => app.status.partitions.length;
  await expect.poll(() => [partitionsOf(one), partitionsOf(two)]).toEqual([2, 2]);
  await send("a b c d e f");
  expect(await countsAfter(6)).toEqual({ a: 1, b: 1, c: 1, d: 1, e: 1, f: 1 });
  const reads = (app: typeof one, word: string): Promise<number | null | string> =>
    app
      .store(counts)
      .get(word)
      .catch((error: Error) => error.name);
  await expect.poll(async () => (await Promise.all([reads(one, "a"), reads(two, "a")])).sort()).toEqual([1, "ElsewhereError"]);
  await two.close();
  await send("a b c d e f");
  expect(await countsAfter(12)).toEqual({ a: 2, b: 2, c: 2, d: 2, e: 2, f: 2 });
  await expect.poll(() => reads(one, "a")).toBe(2);
});

test("two processes whose state directories are copies share the work, too", async () => {
  await using rig = await counting({ logger: silentLogger });
  await (await rig.start()).close();
  await cp(join(rig.node.directory, "state"), join(rig.node.directory, "copy"), { recursive: true });
  await using one = await rig.start();
  await using two = await rig.start("copy");
  await expect.poll(() => [one, two].map(({ status }) => status.partitions.length)).toEqual([2, 2]);
});

test("a partition with many waiting records goes to another process and back, and is read to its end", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopics(["numbers", "seen"].map((name) => ({ name, partitions: 2 })));
  const records = Array.from({ length: 16_000 }, (_, at) => ({ value: `${at}`, partition: at % 2 }));
  await ottla.producer().sendAll("numbers", records);
  let letGo = (): void => {};
  const gate = new Promise<void>((resolve) => (letGo = resolve));
  const program = stream("numbers", json<number>())
    .mapAsync((value) => gate.then(() => value), { concurrency: 100_000, timeout: "1m" })
    .to("seen");
  const start = (name: string) => run(program, { bootstrap: node.bootstrap, id: "seeing", stateDirectory: join(node.directory, name) });
  await using _ = await start("one");
  const other = start("two");
  await expect.poll(async () => (await ottla.admin().describeGroups(["seeing"]))[0]?.members.length).toBe(2);
  letGo();
  await (await other).close();
  const seen = new Set<string>();
  await using consumer = ottla.consumer({ assign: ["seen"], offsetReset: "earliest" });
  for await (const { value } of consumer) if (seen.add(String(value)).size === records.length) break;
});

test("a record that fails ends the program, is left out, or goes to a topic with the reason", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopic({ name: "numbers", partitions: 1 });
  await ottla.producer().sendAll(
    "numbers",
    ["1", "one", "2"].map((value) => ({ value })),
  );
  const start = (id: string, onError: RunOptions["onError"]) =>
    run(
      stream("numbers", json<number>())
        .map((value) => 10 * value)
        .to(id),
      {
        bootstrap: node.bootstrap,
        id,
        stateDirectory: node.directory,
        ...(onError === "skip" ? {} : { logger: silentLogger }),
        ...(onError === undefined ? {} : { onError }),
      },
    );
  const read = async (from: string, count: number): Promise<string[]> => {
    await using consumer = ottla.consumer({ assign: [from], offsetReset: "earliest", count });
    const values: string[] = [];
    for await (const { value, headers } of consumer)
      values.push([value, ...headers.map((each) => `${each.key}=${String(each.value)}`)].join(" "));
    return values;
  };
  await ottla.admin().createTopics(["stopped", "skipped", "kept"].map((name) => ({ name, partitions: 1 })));
  const stopped = await start("stopped", undefined);
  await expect(stopped.finished).rejects.toThrow(/^Cannot process the record of numbers-0 at offset 1: .*JSON.*the option onError$/);
  expect(stopped.status.state).toBe("failed");
  await stopped.close();

  const warned = once(process, "warning");
  await using skipping = await start("skipped", "skip");
  expect(await read("skipped", 2)).toEqual(["10", "20"]);
  expect(skipping.status.dropped).toEqual({ failed: 1 });
  expect(await warned).toMatchObject([
    { name: "OttlaWarning", message: expect.stringMatching(/^Program "skipped": .*numbers-0 at offset 1/) },
  ]);

  await using _ = await start("kept", { deadLetterTopic: "failures" });
  expect(await read("kept", 2)).toEqual(["10", "20"]);
  expect(await read("failures", 1)).toEqual([
    expect.stringMatching(/^one dead-letter.topic=numbers dead-letter.partition=0 dead-letter.offset=1 .*dead-letter.error=Cannot process/),
  ]);
  const [described] = await ottla.admin().describeConfigs([{ topic: "failures" }], { names: ["retention.ms"] });
  expect(described?.configs).toMatchObject([{ value: "-1" }]);
});

test("when an input topic gets more partitions, a stateless program reads them, and so does one that repartitions its records", async () => {
  await using rig = await counting({ logger: silentLogger });
  const { ottla, node } = rig;
  await using counter = await rig.start();
  const copies = stream(words).to("copies");
  await ottla.admin().createTopic({ name: "copies", partitions: 1 });
  await using _ = await run(copies, { bootstrap: node.bootstrap, id: "copying", stateDirectory: node.directory, logger: silentLogger });
  await ottla.admin().createPartitions("words", 3);
  await ottla.producer().send(words, { value: "new", partition: 2 });
  await using consumer = ottla.consumer({ assign: ["copies"], offsetReset: "earliest", count: 1 });
  for await (const { value } of consumer) expect(String(value)).toBe("new");
  await expect.poll(() => counter.status.partitions.filter(({ topic }) => topic === "words")).toHaveLength(3);
});

test("a program whose store has changed its meaning is rejected under the same store name, and starts under a new name", async () => {
  await using rig = await counting();
  await (await rig.start()).close();
  const options = { bootstrap: rig.node.bootstrap, id: "counting", stateDirectory: rig.node.directory };
  const perMinute = stream(words)
    .keyBy((word) => word)
    .group()
    .window(tumbling("1m", { grace: 0 }));
  await expect(run(perMinute.count(), options)).rejects.toThrow(
    /"counting", which has changed: "count-words" was "count, .*" and is now "count in windows of 60000 ms.*new name.*starts empty, with the next records/,
  );
  const told: string[] = [];
  const logger = { ...silentLogger, warn: (_: object, text: string) => void told.push(text) };
  for (let start = 0; start < 2; start++) await (await run(perMinute.count({ name: "per-minute" }), { ...options, logger })).close();
  expect(told).toEqual([
    expect.stringMatching(
      /^"per-minute" is new and begins with the records .* not read yet.*"count-words" is no longer .*"counting-count-words" stay/,
    ),
  ]);
});

test("a global table is complete before the first record, and follows its topic", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const admin = ottla.admin();
  await admin.createTopics(["countries", "visits", "seen"].map((name) => ({ name, partitions: 3 })));
  const [countries, seen] = [topic("countries", string()), topic("seen", string())];
  await using producer = ottla.producer();
  const codes = Array.from({ length: 50 }, (_, n) => `C${n}`);
  await producer.sendAll(
    countries,
    codes.map((key) => ({ key, value: key.toLowerCase() })),
  );
  await producer.sendAll(
    "visits",
    codes.map((value) => ({ value })),
  );
  const visits = stream("visits", string()).join(
    globalTable(countries),
    (code) => code,
    (code, name) => `${code} ${name}`,
  );
  await using _ = await run(visits.to(seen), { bootstrap: node.bootstrap, id: "visiting", stateDirectory: node.directory });
  await using consumer = ottla.consumer({ assign: [seen], offsetReset: "earliest" });
  const found = new Set<string | null>();
  for await (const { value } of consumer) if (found.add(value).size === codes.length) break;
  expect(found).toEqual(new Set(codes.map((code) => `${code} ${code.toLowerCase()}`)));
  await producer.send(countries, { key: "C0", value: "new" });
  for (let isNew = false; !isNew;) {
    await producer.send("visits", { value: "C0" });
    for await (const { value } of consumer) {
      isNew = value === "C0 new";
      break;
    }
  }
});

test("a program that catches up drops nothing that came in time, though partitions are read at their own speeds", async () => {
  await using node = await TestNode.start();
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  await ottla.admin().createTopics(["beats", "per-second"].map((name) => ({ name, partitions: 3 })));
  const count = 6_000;
  // A record every 100 ms. The first partition has many more of them than the last.
  const beats = Array.from({ length: count }, (_, n) => ({
    value: `${n}`,
    timestamp: 100 * n,
    partition: n % 10 === 0 ? 2 : n % 3 === 0 ? 1 : 0,
  }));
  await ottla.producer().sendAll("beats", beats);
  const perSecond = stream("beats", string())
    .groupBy((beat) => `sensor-${Number(beat) % 7}`)
    .window(tumbling("10s", { grace: "1s", emit: "on-close" }))
    .count()
    .to("per-second");
  await using app = await run(perSecond, { bootstrap: node.bootstrap, id: "beating", stateDirectory: node.directory });
  await expect
    .poll(() => app.status.partitions.every(({ lag, position }) => lag === 0 && position > 0) && app.status.partitions.length)
    .toBe(6);
  expect(app.status.dropped).toEqual({});
});

test("a record with a future timestamp that its input topic accepted also passes the program's internal topics", async () => {
  await using rig = await counting();
  const ofAnyTime = { "message.timestamp.after.max.ms": "9223372036854775807" };
  await rig.ottla.admin().alterConfigs(["words", "counts"].map((name) => ({ resource: { topic: name }, set: ofAnyTime })));
  await rig.ottla.producer().send(words, { value: "to be", timestamp: Date.now() + 7_200_000 });
  await using _ = await rig.start();
  expect(await rig.countsAfter(2)).toEqual({ to: 1, be: 1 });
});

test.each([
  [
    "a missing topic",
    stream("nowhere", json()).to("x"),
    {},
    /"nowhere": the cluster has no such topic; create it first: ottla topic create nowhere/,
  ],
  [
    "an id that no topic can begin with",
    stream("words", json()).to("x"),
    { id: "my program" },
    /"my program": it must be 1 to 150 letters/,
  ],
])("%s makes run() fail immediately", async (_, program, options, message) => {
  await using node = await TestNode.start();
  await expect(run(program, { bootstrap: node.bootstrap, id: "x", stateDirectory: node.directory, ...options })).rejects.toThrow(message);
});
