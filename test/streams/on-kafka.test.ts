// Stream programs on imitated clusters. test/any-kafka/streams.test.ts has them on Apache Kafka.
import { join } from "node:path";
import { json, string, topic } from "@ottla/client";
import { type Host, type Logger, nodeHost, silentLogger } from "@ottla/host";
import { run, type RunOptions, stream } from "@ottla/streams";
import { type ImitatedCluster, TestNode } from "@ottla/testbed";
import { describe, expect, test } from "vitest";

const letters = topic("letters", string());
const counted = topic("counted", json<number>());
const counts = stream(letters)
  .groupBy((letter) => letter)
  .count({ name: "counts" })
  .to(counted);
const CHANGELOG = "program-counts-changelog";

async function imitated(imitate: ImitatedCluster | null) {
  const node = await TestNode.start({}, imitate);
  const { ottla } = node;
  const admin = ottla.admin();
  await admin.createTopics([letters, counted].map(({ name }) => ({ name, partitions: 1 })));
  const told: string[] = [];
  const tell = (_: object, text: string): void => void told.push(text);
  const logger: Logger = { ...silentLogger, warn: tell, error: tell };
  const start = (options: Partial<RunOptions> = {}, program: Parameters<typeof run>[0] = counts) =>
    run(program, { bootstrap: node.bootstrap, id: "program", stateDirectory: join(node.directory, "state"), logger, ...options });
  const results = async (): Promise<string[]> => {
    await using consumer = ottla.consumer({ assign: [counted.name], until: "end" });
    const found: string[] = [];
    for await (const { key, value } of consumer) found.push(key === null ? String(value) : `${String(key)}${String(value)}`);
    return found;
  };
  return {
    ottla,
    admin,
    told,
    start,
    directory: node.directory,
    kafkaBootstrap: node.kafkaBootstrap,
    /** Sends letters, and runs a program until it has written the result `last`.
     * @returns all results so far */
    async process(values: string, last: string, ...startWith: Parameters<typeof start>): Promise<string[]> {
      await ottla.producer().sendAll(
        letters,
        values.split("").map((value) => ({ value })),
      );
      {
        await using _ = await start(...startWith);
        await expect.poll(results).toContain(last);
      }
      return await results();
    },
    async setting(name: string, setting: string): Promise<string | null | undefined> {
      const [described] = await admin.describeConfigs([{ topic: name }], { names: [setting] });
      return described?.configs[0]?.value;
    },
    [Symbol.asyncDispose]: () => node[Symbol.asyncDispose](),
  };
}

describe("topic settings", () => {
  test("a program gets the settings that Confluent Cloud allows", async () => {
    await using cluster = await imitated("confluent-cloud");
    expect(await cluster.process("ab", "b1")).toEqual(["a1", "b1"]);
    expect(await cluster.setting("program-task-offsets", "segment.bytes")).toBe(String(50 << 20));
    expect(await cluster.setting(CHANGELOG, "delete.retention.ms")).toBe("604800000");
    expect(cluster.told).toEqual([]);
  });

  test("on MSK Serverless, whose tombstones last a day, a state of two days ago does not bring a deleted key back", async () => {
    await using cluster = await imitated("msk-serverless");
    await cluster.process("ab", "b1");
    expect(await cluster.setting(CHANGELOG, "cleanup.policy")).toBe("compact");
    // What compaction leaves of a deleted key, once the tombstone has expired: nothing.
    await cluster.admin.alterConfigs([{ resource: { topic: CHANGELOG }, set: { "cleanup.policy": "delete" } }]);
    for await (const { key, offset } of cluster.ottla.consumer({ assign: [CHANGELOG], until: "end" }))
      if (String(key) === "a") await cluster.admin.deleteRecords([{ topic: CHANGELOG, partition: 0, before: offset + 1 }]);
    await cluster.admin.alterConfigs([{ resource: { topic: CHANGELOG }, set: { "cleanup.policy": "compact" } }]);
    const host = nodeHost();
    const clock = new Proxy(host.clock, {
      get: (real, name: keyof Host["clock"]) => (name === "wallMs" ? () => real.wallMs() + 2 * 86_400_000 : real[name]?.bind(real)),
    });
    {
      await using app = await cluster.start({ host: { ...host, clock } });
      expect([await app.store(counts).get("a"), await app.store(counts).get("b")]).toEqual([null, 1]);
    }
    await host.network.close();
  });

  test.each([
    [CHANGELOG, { "cleanup.policy": "delete" }, "its cleanup.policy is delete, so the cluster would delete the program's state"],
    ["program-task-offsets", { "cleanup.policy": "compact,delete" }, "Set cleanup.policy=compact for the topic"],
    ["program-counts-input", { "retention.ms": "60000" }, "its retention.ms is 60000, so the cluster could delete records"],
    ["program-counts-input", { "retention.ms": "-1", "message.timestamp.type": "LogAppendTime" }, "records would lose their times"],
  ])("a program refuses %s with %o", async (name, configs, message) => {
    await using cluster = await imitated("kafka-3.9");
    await cluster.admin.createTopic({ name, partitions: 1, configs });
    await expect(cluster.start()).rejects.toThrow(message);
  });
});

describe("after the offsets of its group have expired", () => {
  test("a program continues where it was, with and without its local state", async () => {
    await using cluster = await imitated("kafka-3.6");
    await cluster.process("ab", "b1");
    await cluster.admin.deleteGroups(["program"]);
    await cluster.process("ac", "c1");
    await cluster.admin.deleteGroups(["program"]);
    const stateDirectory = join(cluster.directory, "other");
    expect(await cluster.process("ad", "d1", { stateDirectory })).toEqual(["a1", "b1", "a2", "c1", "a3", "d1"]);
  });

  test.each(["exactly-once", "at-least-once"] as const)(
    "a stateless program continues where it was, %s, and still obeys an offset reset",
    async (guarantee) => {
      await using cluster = await imitated("kafka-4");
      const copy = stream(letters).to(topic(counted.name, string()));
      await cluster.process("ab", "b", { guarantee }, copy);
      await cluster.admin.deleteGroups(["program"]);
      expect(await cluster.process("c", "c", { guarantee }, copy)).toEqual(["a", "b", "c"]);
      await cluster.admin.commitGroupOffsets("program", [{ topic: letters.name, partition: 0, offset: 1 }]);
      expect(await cluster.process("d", "d", { guarantee }, copy)).toEqual(["a", "b", "c", "b", "c", "d"]);
    },
  );

  test("a program that has moved between the two protocols counts no record twice", async () => {
    await using cluster = await imitated(null);
    const onKafka = { bootstrap: cluster.kafkaBootstrap };
    await cluster.process("a", "a1", onKafka);
    await cluster.admin.deleteGroups(["program"]);
    await cluster.process("ab", "b1");
    await cluster.admin.deleteGroups(["program"]);
    expect(await cluster.process("c", "c1", onKafka)).toEqual(["a1", "a2", "b1", "c1"]);
  });

  test("an input topic that was created again is read from its beginning", async () => {
    await using cluster = await imitated("kafka-4");
    await cluster.process("ab", "b1");
    await cluster.admin.deleteGroups(["program"]);
    await cluster.admin.deleteTopics([letters.name]);
    await cluster.admin.createTopic({ name: letters.name, partitions: 1 });
    expect(await cluster.process("cde", "e1")).toEqual(["a1", "b1", "c1", "d1", "e1"]);
  });

  test("a program with state refuses to start if the copy of its offsets is gone, too", async () => {
    await using cluster = await imitated("kafka-4");
    await cluster.process("a", "a1");
    await cluster.admin.deleteGroups(["program"]);
    await cluster.admin.deleteTopics(["program-task-offsets"]);
    await expect(cluster.start()).rejects.toThrow(
      /neither has the topic "program-task-offsets".*admin\.resetGroupOffsets\("program", \["letters"/,
    );
  });
});

test("a changelog that keeps tombstones only briefly gets a warning", async () => {
  await using cluster = await imitated("kafka-3.9");
  await cluster.admin.createTopic({
    name: CHANGELOG,
    partitions: 1,
    configs: { "cleanup.policy": "compact", "delete.retention.ms": "1000" },
  });
  await (await cluster.start()).close();
  expect(cluster.told).toEqual([expect.stringContaining(`delete.retention.ms of "${CHANGELOG}" is only 1000`)]);
});

test("a process does not restore from a changelog that was deleted and created again while it ran", async () => {
  await using cluster = await imitated("kafka-3.9");
  await cluster.process("a", "a1");
  const first = await cluster.start();
  const second = await cluster.start({ stateDirectory: join(cluster.directory, "other") });
  await using _ = { [Symbol.asyncDispose]: async () => void (await Promise.all([first.close(), second.close()])) };
  await cluster.admin.deleteTopics([CHANGELOG]);
  await cluster.admin.createTopic({ name: CHANGELOG, partitions: 1 });
  await first.close();
  await expect(second.finished).rejects.toThrow(`The topic "${CHANGELOG}" of program "program" was deleted`);
});
