import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Consumer, Kafka, logLevel } from "kafkajs";
import { Ottla } from "@ottla/client";
import { TestNode } from "@ottla/testbed";
import { afterAll, beforeAll, expect, test } from "vitest";
import { run } from "../../packages/cli/src/program.ts";

let node: TestNode;

beforeAll(async () => void (node = await TestNode.start()));
afterAll(() => node[Symbol.asyncDispose]());

/** Runs `ottla group …` for a person who answers its question.
 * @returns what is printed, tables with single spaces */
async function group(args: readonly string[], answer?: string): Promise<{ code: number; out: string; notes: string }> {
  let out = "";
  let notes = "";
  const terminal = {
    interactive: false,
    write: async (text: string | Uint8Array) => void (out += String(text)),
    error: (text: string) => void (notes += text),
    ...(answer === undefined ? {} : { ask: async () => answer }),
  };
  const signal = new AbortController().signal;
  const code = await run(["group", ...args, "-b", node.bootstrap.join(",")], { terminal, signal });
  return { code, out: out.replaceAll(/ +/g, " "), notes };
}

/** A topic with four records in partition 0 and none in partition 1. */
async function topicWithRecords(kafka: Kafka, topic: string): Promise<void> {
  const admin = kafka.admin();
  await admin.connect();
  await admin.createTopics({ topics: [{ topic, numPartitions: 2 }] });
  await admin.disconnect();
  const producer = kafka.producer();
  await producer.connect();
  const timestamp = String(Date.now() - 90 * 60_000);
  await producer.send({ topic, messages: ["a", "b", "c", "d"].map((value) => ({ value, partition: 0, timestamp })) });
  await producer.disconnect();
}

function clientNamed(clientId: string): Kafka {
  return new Kafka({ clientId, brokers: node.kafkaBootstrap, logLevel: logLevel.NOTHING });
}

/** Resolves when the consumer knows its partitions for the next time. */
function nextAssignment(consumer: Consumer): Promise<void> {
  return new Promise((resolve) => {
    const stop = consumer.on(consumer.events.GROUP_JOIN, () => {
      stop();
      resolve();
    });
  });
}

async function joined(clientId: string, groupId: string, topic: string): Promise<Consumer> {
  const consumer = clientNamed(clientId).consumer({ groupId, heartbeatInterval: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic });
  const assigned = nextAssignment(consumer);
  await consumer.run({ autoCommit: false, eachMessage: async () => {} });
  await assigned;
  return consumer;
}

test("members with the same client id and host can be told apart", async () => {
  await topicWithRecords(clientNamed("setup"), "parcels");
  const first = await joined("copy", "shipping", "parcels");
  const shared = nextAssignment(first);
  const second = await joined("copy", "shipping", "parcels");
  await shared;
  const ids = (await group(["members", "shipping"])).out.match(/\S{6}(?= copy 127)/g);
  const shown = (await group(["describe", "shipping"])).out.match(/(?<= copy …)\S+/g);
  await Promise.all([first.disconnect(), second.disconnect()]);
  expect(shown?.toSorted()).toEqual(ids?.toSorted());
  expect(shown).toHaveLength(2);
});

test("an operator sees who reads what, how far behind the group is and why it rebalanced", async () => {
  await topicWithRecords(clientNamed("setup"), "orders");
  const first = await joined("billing-1", "billing", "orders");
  let shared = nextAssignment(first);
  const second = await joined("billing-2", "billing", "orders");
  await shared;
  await first.commitOffsets([{ topic: "orders", partition: 0, offset: "1" }]);

  expect((await group(["list"])).out).toMatch(/\nbilling Stable 2 1 3 \d{4}-/);
  const { out } = await group(["describe", "billing"]);
  expect(out).toMatch(/^billing Stable, generation 2, assignor RoundRobinAssigner, 2 members, 3 offsets behind\n/);
  expect(out).toMatch(/\norders 0 1 4 3 1 h 3\d min billing-[12] 127\.0\.0\.1\norders 1 - 0 0 0 billing-[12] 127\.0\.0\.1\n/);
  expect((await group(["members", "billing"])).out).toMatch(/billing-1-\S+ billing-1 127\.0\.0\.1 orders orders:[01]\n/);
  expect(await group(["reset-offsets", "billing", "--topic", "orders", "--to-latest", "--execute"])).toMatchObject({
    code: 1,
    notes: expect.stringMatching(
      /has 2 members: billing-\d \(127\.0\.0\.1\), billing-\d \(127\.0\.0\.1\)\. Stop them first: .+ A killed process counts as a member for 5 s; one with an instanceId, or a Kafka client, until /,
    ),
  });

  shared = nextAssignment(first);
  await second.disconnect();
  await shared;
  await first.disconnect();
  const story = (await group(["history", "billing"])).out.replaceAll(/^\S+Z /gm, "").replaceAll(/for up to .*/g, "");
  expect(story).toBe(`billing-1 (127.0.0.1) joined
generation 1: 1 member, 2 partitions moved, not read${" "}

billing-2 (127.0.0.1) joined
generation 2: 2 members, 1 partition moved, not read${" "}

billing-2 (127.0.0.1) left
generation 3: 1 member, 1 partition moved, not read${" "}

billing-1 (127.0.0.1) left
`);
  expect(await group(["delete", "billing"])).toMatchObject({ code: 0, out: "GROUP TOPICS\nbilling all deleted\n" });
  expect(await group(["describe", "billing"])).toMatchObject({
    code: 1,
    notes: expect.stringContaining('"billing": there is no such group'),
  });
});

test("offsets are reset after a yes, and saved to a file from which they come back", async () => {
  await topicWithRecords(clientNamed("setup"), "payments");
  const reset = (args: string, answer?: string): ReturnType<typeof group> => group(["reset-offsets", "audit", ...args.split(" ")], answer);
  expect(await reset("--topic payments:0 --to-offset 3", "no")).toMatchObject({
    code: 0,
    out: expect.stringContaining("\npayments 0 - 3 -\n"),
  });
  expect((await group(["offsets", "audit"])).notes).toBe("Group audit has committed nothing\n");
  await reset("--topic payments:0 --to-offset 3", "y");
  const file = join(node.directory, "audit.csv");
  await reset(`--all-topics --to-current --to-file ${file}`);
  expect((await reset("--all-topics --shift-by -9 --execute")).out).toContain("\npayments 0 3 0 -3 -6 is before the first record\n");
  expect(JSON.parse((await reset(`--from-file ${file} --execute --json`)).out)).toEqual([
    { topic: "payments", partition: 0, now: 0, new: 3, difference: 3, outside: null, executed: true },
  ]);
  expect((await reset("--all-topics --to-earliest --export")).out).toBe("payments,0,0\n");
  expect((await group(["list", "--behind"])).out).toMatch(/\naudit Empty 0 1 1 /);
  await writeFile(file, "payments,7,1\n");
  expect(await reset(`--from-file ${file} --execute`)).toMatchObject({
    code: 1,
    notes: expect.stringContaining("payments-7: the topic has partitions 0 to 1"),
  });
});

test.each([
  ["--to-latest", "Say which offsets to reset: --topic orders"],
  ["--topic orders", "Say where the group should continue: --to-earliest"],
  ["--topic orders --to-latest --shift-by 1", "--to-latest and --shift-by exclude each other"],
  ["--topic orders --all-topics --to-latest", "--topic, --all-topics and --from-file exclude each other"],
  ["--topic orders --shift-by ten", '--shift-by is "ten"; it takes a number of offsets'],
])("a reset with %s says what is missing or too much", async (args, message) => {
  expect(await group(["reset-offsets", "audit", ...args.split(" ")])).toMatchObject({ code: 2, notes: expect.stringContaining(message) });
});

test("group offsets for a share group names the command that shows its progress", async () => {
  await topicWithRecords(clientNamed("setup"), "jobs");
  await using ottla = new Ottla({ bootstrap: node.bootstrap });
  const stop = new AbortController();
  await ottla.consumer({ shareGroup: "workers", topics: ["jobs"] }).run({ signal: stop.signal, eachRecord: () => stop.abort() });
  expect((await group(["offsets", "workers"])).notes).toBe(
    "Group workers is a share group, which commits no offsets; see its progress with: ottla group describe workers\n",
  );
  expect((await group(["offsets", "nobody"])).notes).toBe("Group nobody has committed nothing\n");
});

test("config --reset removes the settings that a deleted group has left, except those that it sets", async () => {
  await group(["config", "gone", "--set", "share.order=key", "--set", "share.delivery.count.limit=9"]);
  const { out } = await group(["config", "gone", "--reset", "--set", "share.delivery.count.limit=7"]);
  expect([out.includes("share.order"), out.includes("share.delivery.count.limit 7")]).toEqual([false, true]);
  expect((await group(["config", "gone", "--reset"])).out).not.toContain("share.");
});
