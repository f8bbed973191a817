import { silentLogger } from "@ottla/runtime";
import { expect, test } from "vitest";
import { fill, read } from "../../consumer/consumer.test.kit.ts";
import { GroupError } from "../../errors.ts";
import { FakeCluster } from "../../testing/fake-cluster.test.kit.ts";
import type { Producer } from "../producer.ts";
import { IDLE_MS } from "./transactional-id.ts";

function write(cluster: FakeCluster, producer: Producer, value: string): Promise<unknown> {
  return cluster.run(producer.transaction((tx) => tx.send("t", { value })));
}

async function startProducer(cluster: FakeCluster, value: string): Promise<Producer> {
  const producer = cluster.client().producer({ transactionalId: "payments" });
  await write(cluster, producer, value);
  return producer;
}

function readAll(cluster: FakeCluster): Promise<string[]> {
  return read(cluster, cluster.client().consumer({ assign: ["t"], offsetReset: "earliest", until: "end" }));
}

test.each(["before a send", "before the commit"])("if the id is forgotten %s, the transaction can be run again", async (when) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const producer = await startProducer(cluster, "first");
  const failed = producer.transaction(async (tx) => {
    if (when === "before the commit") await tx.send("t", { value: "aborted" });
    cluster.transactions.abort("payments");
    cluster.transactions.byId.clear();
    if (when === "before a send") await tx.send("t", { value: "aborted" });
  });
  await expect(cluster.run(failed)).rejects.toMatchObject({ error: "TRANSACTION_ABORTABLE", outcome: "aborted" });
  await write(cluster, producer, "second");
  expect(await readAll(cluster)).toEqual(["first", "second"]);
});

test("a producer whose id has expired does not fence an instance that has started since", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const old = await startProducer(cluster, "old");
  cluster.transactions.byId.clear();
  await expect(write(cluster, old, "aborted")).rejects.toMatchObject({ error: "TRANSACTION_ABORTABLE" });
  const successor = await startProducer(cluster, "new");
  await expect(write(cluster, old, "zombie")).rejects.toMatchObject({ error: "PRODUCER_FENCED" });
  await write(cluster, successor, "newer");
  expect(await readAll(cluster)).toEqual(["old", "new", "newer"]);
});

test("an idle producer renews its id, and an idle producer that was fenced stays fenced after the id has expired", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("t");
  const zombie = await startProducer(cluster, "old");
  await startProducer(cluster, "new");
  const epoch = (): number => cluster.transactions.byId.get("payments")?.producerEpoch ?? -1;
  const epochBefore = epoch();
  await cluster.clock.advance(2 * IDLE_MS + 1_000);
  expect(epoch()).toBeGreaterThan(epochBefore);
  cluster.transactions.byId.clear();
  await expect(write(cluster, zombie, "zombie")).rejects.toMatchObject({ error: "PRODUCER_FENCED" });
});

test.each([
  { successor: "no other instance has run", groupOffset: 1, outcome: undefined, output: ["a", "b"] },
  { successor: "another instance has committed", groupOffset: 2, outcome: "FENCED_INSTANCE_ID", output: ["a"] },
])("after its id has expired and $successor, runExactlyOnce with assign writes $output", async ({ groupOffset, outcome, output }) => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("in");
  cluster.addTopic("t");
  await fill(cluster, "in", ["a"]);
  const consumer = cluster.client().consumer({ assign: ["in"], group: "g", offsetReset: "earliest", autoCommit: false, count: 2 });
  const ended = consumer
    .runExactlyOnce({ eachRecord: ({ value }, tx) => tx.send("t", { value }) })
    .catch((error: unknown) => (error instanceof GroupError ? error.error : error));
  await cluster.clock.advance(1_000);
  cluster.transactions.byId.clear();
  cluster.groups.set(
    "g",
    (cluster.groups.get("g") ?? []).map((each) => ({ ...each, offset: groupOffset })),
  );
  await fill(cluster, "in", ["b"]);
  expect(await cluster.run(ended)).toBe(outcome);
  expect(await readAll(cluster)).toEqual(output);
});

/** Starts `runExactlyOnce` with `assign`, which copies records from "in" to "t". Resolves with the code of its error, if any. */
function copy(cluster: FakeCluster, count: number, errors: string[] = []): Promise<unknown> {
  const client = cluster.client({ logger: { ...silentLogger, error: (_, text) => void errors.push(text) } });
  return client
    .consumer({ assign: ["in"], group: "g", offsetReset: "earliest", autoCommit: false, count })
    .runExactlyOnce({ eachRecord: ({ value }, tx) => tx.send("t", { value }) })
    .catch((error: unknown) => (error instanceof GroupError ? error.error : error));
}

test.each([
  { when: "before its first commit", before: [] },
  { when: "between adding its offsets and committing", before: ["a"] },
])("a consumer with assign that was frozen $when does not repeat the batch of a successor whose id has expired", async ({ before }) => {
  await using cluster = await FakeCluster.start();
  const { id } = cluster.addTopic("in");
  cluster.addTopic("t");
  await fill(cluster, "in", before);
  const ended = copy(cluster, before.length + 1);
  await cluster.clock.advance(1_000);
  cluster.onCall = (name) => {
    if (name !== "endTransaction") return undefined;
    cluster.onCall = () => undefined;
    // While the consumer is frozen, a successor aborts its transaction and commits the same record. Then the id expires.
    cluster.transactions.abort("g-in");
    const offsets = [{ topicId: id, partition: 0, offset: before.length + 1, leaderEpoch: -1, metadata: "" }];
    cluster.storeOffsets({ group: "g", offsets, retentionMs: 0, member: undefined, transaction: undefined });
    cluster.transactions.byId.clear();
    return undefined;
  };
  await fill(cluster, "in", ["b"]);
  expect(await cluster.run(ended)).toBe("FENCED_INSTANCE_ID");
  expect(await readAll(cluster)).toEqual(before);
});

test("if the group's offset has expired with the id, a consumer with assign continues, and logs that it cannot rule out a successor", async () => {
  await using cluster = await FakeCluster.start();
  cluster.addTopic("in");
  cluster.addTopic("t");
  await fill(cluster, "in", ["a"]);
  const errors: string[] = [];
  const ended = copy(cluster, 2, errors);
  await cluster.clock.advance(1_000);
  cluster.transactions.byId.clear();
  cluster.groups.delete("g");
  await fill(cluster, "in", ["b"]);
  expect(await cluster.run(ended)).toBeUndefined();
  expect(await readAll(cluster)).toEqual(["a", "b"]);
  expect(errors).toContainEqual(expect.stringContaining("If another instance has run meanwhile"));
});
