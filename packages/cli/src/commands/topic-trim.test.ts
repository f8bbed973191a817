import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { BrokerCluster, TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { formatBytes } from "../output/size.ts";
import { run } from "../program.ts";
import { command } from "./command.test.kit.ts";

type Cluster = Pick<TestNode, "bootstrap" | "ottla">;

const KIB = 1024;
const DAY_MS = 86_400_000;
/** A segment of this size holds three of the records that {@link fill} writes. */
const SMALL_SEGMENTS = { "segment.bytes": String(350 * KIB) };

let node: TestNode;

beforeAll(async () => {
  node = await TestNode.start({ "log.retention.check.interval.ms": "50" });
});

afterAll(() => node[Symbol.asyncDispose]());

async function ottla(cluster: Pick<Cluster, "bootstrap">, line: string): Promise<{ code: number; output: string; errors: string }> {
  const { code, printed } = command(cluster, ...line.replace(/^ottla /, "").split(" "));
  return { code: await code, ...printed };
}

/** Writes records of 100 KiB to partition 0, each in a batch of its own. */
async function fill(cluster: Cluster, topic: string, count: number, timestamp = Date.now()): Promise<void> {
  await using producer = cluster.ottla.producer({ compression: "none" });
  for (let n = 0; n < count; n++) await producer.send(topic, { value: "x".repeat(100 * KIB), partition: 0, timestamp });
}

async function createFilled(topic: string, count: number, configs: Record<string, string> = {}, timestamp = Date.now()): Promise<void> {
  await node.ottla.admin().createTopic({ name: topic, partitions: 1, configs });
  await fill(node, topic, count, timestamp);
}

async function sizeOf(cluster: Cluster, topic: string): Promise<number> {
  const replicas = (await cluster.ottla.admin().describeLogDirs()).flatMap(({ partitions }) => partitions);
  return replicas.filter((replica) => replica.topic === topic).reduce((total, { sizeBytes }) => total + sizeBytes, 0);
}

async function startOf(cluster: Cluster, topic: string): Promise<number | undefined> {
  const [listed] = await cluster.ottla.admin().listOffsets([{ topic, partition: 0, at: "earliest" }]);
  return listed?.offset;
}

describe("topic trim", { tags: "slow" }, () => {
  test("a dry run within the active segment says that nothing is freed, names the trim that frees it, and deletes nothing", async () => {
    await createFilled("active", 5);
    const { code, output } = await ottla(node, "topic trim active --before 4 --dry-run");
    expect(code).toBe(0);
    expect(output).toContain("This trim deletes the records at 4 of the 5 offsets of topic active and frees no disk space.\n");
    const size = formatBytes(await sizeOf(node, "active"));
    expect(output).toContain(
      `ottla topic trim active --before end --bootstrap ${node.bootstrap.join()}  # deletes all records of the topic, frees ${size} more\n`,
    );
    expect(await startOf(node, "active")).toBe(0);
  });

  test("a trim frees the disk space that it has announced, and so does the further trim that it suggests", async () => {
    await createFilled("rolled", 9, SMALL_SEGMENTS);
    const segmentBytes = (await sizeOf(node, "rolled")) / 3;
    const { errors } = await ottla(node, "topic trim rolled --before 4");
    expect(errors).toContain(`deletes the records at 4 of the 9 offsets of topic rolled and frees ${formatBytes(segmentBytes)}.\n`);
    expect(errors).toContain(`Freed ${formatBytes(segmentBytes)}.\n`);
    expect(await sizeOf(node, "rolled")).toBe(2 * segmentBytes);
    const suggested = `ottla topic trim rolled --partition 0 --before 6 --bootstrap ${node.bootstrap.join()}`;
    expect(errors).toContain(`${suggested}  # trims 2 more offsets, leaves 3 in the partition, frees ${formatBytes(segmentBytes)} more`);
    await ottla(node, suggested);
    expect(await sizeOf(node, "rolled")).toBe(segmentBytes);
  });

  test("with --json, standard output has only the new start offsets", async () => {
    await createFilled("scripted", 2);
    const { code, output } = await ottla(node, "topic trim scripted --before 1 --json");
    expect([code, JSON.parse(output)]).toEqual([0, [{ topic: "scripted", partition: 0, logStartOffset: 1 }]]);
  });

  test("a trim inside a large active segment rolls the segment, so a later trim frees it even after more records are written", async () => {
    await createFilled("closed", 12);
    const recordBytes = (await sizeOf(node, "closed")) / 12;
    await ottla(node, "topic trim closed --before 11");
    await fill(node, "closed", 1);
    await ottla(node, "topic trim closed --before 12");
    expect(await sizeOf(node, "closed")).toBe(recordBytes);
  });

  test("a trim to the end frees the active segment while a producer keeps writing", async () => {
    await using cluster = await BrokerCluster.start(3, {});
    await cluster.ottla.admin().createTopic({ name: "busy", partitions: 1 });
    await fill(cluster, "busy", 20);
    const filledBytes = await sizeOf(cluster, "busy");
    const stop = new AbortController();
    const writers = Array.from({ length: 4 }, async () => {
      await using producer = cluster.ottla.producer({ lingerMs: 0 });
      while (!stop.signal.aborted) await producer.send("busy", { value: "x" });
    });
    const { code } = await ottla(cluster, "topic trim busy --before end");
    stop.abort();
    await Promise.all(writers);
    expect(code).toBe(0);
    await vi.waitFor(async () => expect(await sizeOf(cluster, "busy")).toBeLessThan(filledBytes / 3), 10_000);
  });

  test("a dry run on a compacted topic fails as the trim would, and names the setting", async () => {
    await node.ottla.admin().createTopic({ name: "keys", configs: { "cleanup.policy": "compact" } });
    for (const flags of ["", " --dry-run"])
      expect(await ottla(node, `topic trim keys --before end${flags}`)).toMatchObject({
        code: 1,
        errors: expect.stringMatching(/^ottla: .*cleanup.policy=compact,delete/s),
      });
  });

  test("over the Kafka protocol the trim says that the freed space is unknown, and still deletes the records", async () => {
    await createFilled("kafka", 2);
    const { code, errors } = await ottla({ bootstrap: node.kafkaBootstrap }, "topic trim kafka --before 1");
    expect(errors).toContain(
      "deletes the records at 1 of the 2 offsets of topic kafka. How much disk space that frees is unknown: the Kafka protocol",
    );
    expect([code, await startOf(node, "kafka")]).toEqual([0, 1]);
  });
});

describe("topic alter", { tags: "slow" }, () => {
  test("if only part of the active segment is older than the new retention.ms, the command says that no space is freed", async () => {
    await createFilled("mixed", 4, {}, Date.now() - DAY_MS);
    await fill(node, "mixed", 1);
    const { errors } = await ottla(node, "topic alter mixed --set retention.ms=3600000 --execute");
    expect(errors).toContain("this retention deletes no records of topic mixed and frees no disk space.\n");
    expect(errors).toContain("what a trim would free: ottla topic trim mixed --before end --dry-run");
  });

  test.each([
    { setting: "retention.ms=3600000", segments: 1 },
    { setting: `retention.bytes=${400 * KIB}`, segments: 1 },
    { setting: "retention.bytes=1", segments: 2 },
  ])("after setting $setting, the broker frees the disk space that the command has announced", async ({ setting, segments }) => {
    const topic = setting.replace("=", "-");
    await createFilled(topic, 4, SMALL_SEGMENTS, Date.now() - DAY_MS);
    await fill(node, topic, 5);
    const segmentBytes = (await sizeOf(node, topic)) / 3;
    const { errors } = await ottla(node, `topic alter ${topic} --set ${setting} --execute`);
    expect(errors).toContain(
      `deletes the records at ${3 * segments} of the 9 offsets of topic ${topic} and frees ${formatBytes(segments * segmentBytes)}.`,
    );
    await vi.waitFor(async () => expect(await sizeOf(node, topic)).toBe((3 - segments) * segmentBytes), 10_000);
  });

  test("lowering the retention of a compacted topic prints that no space is freed, and raising it prints no notice", async () => {
    await node.ottla.admin().createTopic({ name: "table", configs: { "cleanup.policy": "compact" } });
    expect((await ottla(node, "topic alter table --set retention.ms=1000")).errors).toMatch(/frees no disk space: .*policy=compact/);
    await ottla(node, `topic create restored --config retention.paused.until.ms=${Date.UTC(2200, 0)}`);
    expect((await ottla(node, "topic alter restored --set retention.ms=1000")).errors).toContain("--delete retention.paused.until.ms");
    expect((await ottla(node, "topic alter table --set retention.ms=1001")).errors).toBe("");
  });

  test.each([
    { policy: "compact", flag: "--append", notice: /this retention deletes all records \(2 offsets\) .* and frees \d/ },
    { policy: "compact,delete", flag: "--subtract", notice: /frees no disk space: .*policy=compact/ },
  ])("the notice about a lower retention takes account of $flag cleanup.policy=delete", async ({ policy, flag, notice }) => {
    const topic = `policy${flag}`;
    await createFilled(topic, 2, {}, Date.now() - DAY_MS);
    await ottla(node, `topic alter ${topic} --set cleanup.policy=${policy} --set min.compaction.lag.ms=${7 * DAY_MS} --execute`);
    expect((await ottla(node, `topic alter ${topic} ${flag} cleanup.policy=delete --set retention.ms=1000 --execute`)).errors).toMatch(
      notice,
    );
  });
});

test(
  "on a full disk, the status names the largest topic, and a trim that would leave the disk full asks for confirmation on a terminal",
  { tags: "slow" },
  async () => {
    // The test node's in-memory disk has 2^40 bytes, so it counts as full once 12 MiB are used.
    const minFreeBytes = 2 ** 40 - 12 * KIB * KIB;
    await using full = await TestNode.start({ "log.min.free.bytes": String(minFreeBytes) });
    const admin = full.ottla.admin();
    await admin.createTopics([{ name: "large" }, { name: "little" }]);
    await fill(full, "little", 1);
    while ((await admin.describeLogDirs()).every(({ freeBytes }) => freeBytes >= minFreeBytes)) await fill(full, "large", 1);
    const { output } = await ottla(full, "cluster status");
    expect(output).toMatch(/The disk of broker 1 .* is full.*\n.*The largest topics on broker 1: large \(.*\), little \(/);
    expect(output).toContain(`ottla topic trim large --before end --dry-run --bootstrap ${full.bootstrap.join()}\n`);

    const questions: string[] = [];
    const ask = async (question: string): Promise<string> => (questions.push(question), "n");
    const terminal = { interactive: false, showsOutput: true, write: async () => {}, error: () => {}, ask };
    const trim = (...flags: string[]): Promise<number> =>
      run(["topic", "trim", "large", ...flags], {
        terminal,
        env: { OTTLA_BOOTSTRAP: full.bootstrap.join() },
        signal: new AbortController().signal,
      });
    await trim("--before", "1");
    expect([questions.length, await startOf(full, "large")]).toEqual([1, 0]);
    await trim("--before", "1", "--execute");
    expect([questions.length, await startOf(full, "large")]).toEqual([1, 1]);
    await trim("--before", "end");
    expect([questions.length, await sizeOf(full, "large")]).toEqual([1, 0]);
    expect((await ottla(full, "cluster status")).output).not.toContain("is full");
  },
);

test("topic list sums the sizes of all replicas, and says so if a broker is missing from the sum", { tags: "slow" }, async () => {
  await using cluster = await BrokerCluster.start(3, {});
  await cluster.ottla.admin().createTopic({ name: "orders", partitions: 1 });
  await fill(cluster, "orders", 1);
  const sizeBytes = await sizeOf(cluster, "orders");
  expect(JSON.parse((await ottla(cluster, "topic list --json")).output)).toMatchObject([{ sizeBytes, sizeIsComplete: true }]);
  await cluster.broker(3).stop();
  expect(await ottla(cluster, "topic list")).toEqual({
    code: 0,
    output: expect.stringContaining(`at least ${formatBytes((sizeBytes * 2) / 3)}\n`),
    errors: "The sizes leave out the replicas on broker 3, which did not report them\n",
  });
});

test.each(["bootstrap", "kafkaBootstrap"] as const)(
  "a user with few permissions can list and trim topics at the %s address, and sends no request that would be denied",
  { tags: "slow" },
  async (address) => {
    await using secured = await BrokerCluster.start(1, {
      "sasl.initial.users": "admin=secret,dora=secret",
      "authorizer.class.name": "acl",
      "super.users": "User:admin",
    });
    const passwordFile = join(node.directory, "password");
    await writeFile(passwordFile, "secret");
    const as = (user: string, line: string): ReturnType<typeof ottla> =>
      ottla(secured, `${line} --user ${user} --password-file ${passwordFile}`);
    // The Kafka listener of this cluster has no login.
    const asDora = (line: string): ReturnType<typeof ottla> =>
      address === "bootstrap" ? as("dora", line) : ottla({ bootstrap: secured.kafkaBootstrap }, line);
    await as("admin", "topic create orders");
    const user = address === "bootstrap" ? "dora" : "ANONYMOUS";
    await as("admin", `acl allow ${user} delete topic:orders`);
    const sentOf = (names: RegExp): string[] => [...secured.requestNames].filter((name) => names.test(name));

    secured.requestNames.clear();
    expect(await asDora("topic list")).toEqual({
      code: 0,
      output: expect.stringContaining("orders"),
      errors: "Sizes are left out: they need the permission Describe on the cluster\n",
    });
    expect(sentOf(/describe(LogDirs|Quorum)/i)).toEqual([]);

    secured.requestNames.clear();
    expect(await asDora("topic trim orders --before end")).toEqual({
      code: 0,
      output: expect.stringContaining("orders"),
      errors: expect.stringContaining("How much disk space that frees is unknown"),
    });
    expect(sentOf(/describe(LogDirs|Quorum|Configs)|deleteRecords/i)).toEqual([expect.stringMatching(/deleteRecords/i)]);

    await as("admin", `acl allow ${user} describe cluster`);
    expect(await asDora("topic list")).toMatchObject({ output: expect.stringContaining("0 B"), errors: "" });
  },
);

test(
  "a confirmed trim to the end keeps the records that were written while the confirmation prompt was waiting",
  { tags: "slow" },
  async () => {
    const minFreeBytes = 2 ** 40 - 12 * KIB * KIB;
    await using cluster = await TestNode.start({ "log.min.free.bytes": String(minFreeBytes) });
    const admin = cluster.ottla.admin();
    await admin.createTopics([{ name: "large" }, { name: "little" }]);
    await using producer = cluster.ottla.producer({ compression: "none" });
    await producer.send("little", { value: "shown" });
    while ((await admin.describeLogDirs()).every(({ freeBytes }) => freeBytes >= minFreeBytes))
      await producer.send("large", { value: "x".repeat(900 * KIB) });
    const ask = async (): Promise<string> => {
      await admin.deleteTopics(["large"]);
      await fill(cluster, "little", 3);
      return "y";
    };
    const terminal = { interactive: false, showsOutput: true, write: async () => {}, error: () => {}, ask };
    const env = { OTTLA_BOOTSTRAP: cluster.bootstrap.join() };
    await run(["topic", "trim", "little", "--before", "end"], { terminal, env, signal: new AbortController().signal });
    const offsets = await Promise.all(
      (["earliest", "latest"] as const).map((at) => admin.listOffsets([{ topic: "little", partition: 0, at }])),
    );
    expect(offsets.flat().map(({ offset }) => offset)).toEqual([1, 4]);
  },
);

test("on a full disk, topic create prints the reason for its wait without waiting for the timeout", { tags: "slow" }, async () => {
  await using full = await TestNode.start({ "log.min.free.bytes": String(2 ** 40) });
  const creating = command(full, "topic", "create", "orders");
  await vi.waitFor(() => expect(creating.printed.errors).toMatch(/^Waiting: .*The broker's disk is full/), 10_000);
  creating.interrupt();
  await creating.code;
});
