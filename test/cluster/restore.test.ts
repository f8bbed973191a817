import type { Consumer, ReceivedRecord, Transaction } from "@ottla/client";
import { silentLogger } from "@ottla/host";
import { describe, expect, test } from "vitest";
import { grpcTest } from "./protocol.test.kit.ts";
import { restorable } from "./restorable.test.kit.ts";

const named = (name: string, count: number): string[] => Array.from({ length: count }, (_, n) => `${name} ${n}`);
const records = (name: string, count: number) => named(name, count).map((value) => ({ value }));

function collect(consumer: Pick<Consumer<ReceivedRecord>, "run">): string[] {
  const values: string[] = [];
  void consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) });
  return values;
}

describe.each([1, 3])("after a restore of %i nodes", (size) => {
  test.each([
    ["a member of a group", { group: "billing", topics: ["orders"], autoCommitIntervalMs: 200 }],
    ["a consumer without a group", { assign: ["orders"], offsetReset: "earliest" }],
  ] as const)("%s gets the records that have replaced those it had read", async (_, options) => {
    await using cluster = await restorable(size);
    await cluster.create("orders");
    await cluster.send("orders", records("old", 10));
    const machine = cluster.machine("consumer");
    const ottla = cluster.client(machine);
    const values = collect("topics" in options ? ottla.consumer(options) : ottla.consumer(options));
    await cluster.clock.advance(5_000);
    const backup = await cluster.backUp();
    await cluster.send("orders", records("lost", 10));
    await cluster.clock.advance(5_000);
    await cluster.restore(backup, machine, () => cluster.send("orders", records("new", 15)));
    await cluster.clock.advance(15_000);
    expect([...new Set(values)]).toEqual([...named("old", 10), ...named("lost", 10), ...named("new", 15)]);
  });
});

describe("after a restore", () => {
  test.each([5, 15])("a consumer that waits at the end without having read a record gets all %i new ones", async (count) => {
    await using cluster = await restorable();
    await cluster.create("orders");
    await cluster.send("orders", records("old", 10));
    const backup = await cluster.backUp();
    await cluster.send("orders", records("lost", 10));
    const machine = cluster.machine("consumer");
    const values = collect(cluster.client(machine).consumer({ assign: ["orders"] }));
    await cluster.clock.advance(2_000);
    await cluster.restore(backup, machine, () => cluster.send("orders", records("new", count)));
    await cluster.clock.advance(15_000);
    expect(values).toEqual(named("new", count));
  });

  test.each(["with", "without"])(
    "a member continues at the group's offset, %s a commit in flight, although its topic has lost nothing",
    async (flight) => {
      await using cluster = await restorable();
      await cluster.create("orders");
      await cluster.send("orders", records("old", 3));
      const consumer = cluster.client().consumer({ group: "billing", topics: ["orders"], autoCommit: false });
      const values = collect(consumer);
      const commit = (offset: number) => consumer.commit([{ topic: "orders", partition: 0, offset }]);
      await cluster.clock.runUntil(() => values.length === 3);
      await cluster.clock.run(commit(1));
      const backup = await cluster.backUp();
      await cluster.clock.run(commit(2));
      const restoring = cluster.restore(backup);
      const committing = flight === "with" ? commit(3).catch(() => {}) : null;
      await restoring;
      await cluster.clock.advance(15_000);
      await committing;
      expect(values).toEqual(["old 0", "old 1", "old 2", "old 1", "old 2"]);
    },
  );

  test("a consumer with assign logs the offset that the group went back to, before its commit overwrites that", async () => {
    await using cluster = await restorable();
    await cluster.create("orders");
    await cluster.send("orders", records("old", 3));
    const errors: string[] = [];
    const ottla = cluster.client(undefined, { ...silentLogger, error: (_, text) => void errors.push(text) });
    const consumer = ottla.consumer({ group: "billing", assign: ["orders"], offsetReset: "earliest", autoCommit: false });
    const values = collect(consumer);
    const commit = (offset: number) => cluster.clock.run(consumer.commit([{ topic: "orders", partition: 0, offset }]));
    await cluster.clock.runUntil(() => values.length === 3);
    await commit(1);
    const backup = await cluster.backUp();
    await commit(2);
    await cluster.restore(backup);
    await commit(3);
    expect(errors.filter((text) => text.includes("billing"))).toEqual([expect.stringContaining("has offset 1 for orders-0, although 2")]);
  });

  grpcTest("a worker of a share group gets each new job", async () => {
    await using cluster = await restorable();
    await cluster.create("jobs");
    const machine = cluster.machine("worker");
    const values: string[] = [];
    const worker = cluster.client(machine).consumer({ shareGroup: "workers", topics: ["jobs"] });
    void worker.run({ eachRecord: ({ value }) => void values.push(String(value)) });
    await cluster.clock.advance(5_000);
    await cluster.send("jobs", records("old", 10));
    await cluster.clock.advance(5_000);
    const backup = await cluster.backUp();
    await cluster.send("jobs", records("lost", 10));
    await cluster.clock.advance(10_000);
    await cluster.restore(backup, machine, () => cluster.send("jobs", records("new", 15)));
    await cluster.clock.advance(20_000);
    expect(values.toSorted()).toEqual([...named("old", 10), ...named("lost", 10), ...named("new", 15)].toSorted());
  });

  test("a new producer does not get the id of a running one, whose records would be dropped as duplicates", async () => {
    await using cluster = await restorable();
    await cluster.create("orders");
    const backup = await cluster.backUp();
    const producer = cluster.client().producer();
    await cluster.clock.run(producer.send("orders", { value: "lost" }));
    await cluster.restore(backup);
    const other = cluster.client().producer();
    for (const value of ["other 0", "other 1"]) await cluster.clock.run(other.send("orders", { value }));
    await cluster.clock.run(producer.send("orders", { value: "running" }));
    expect((await cluster.read("orders")).map(({ value }) => value)).toEqual(["other 0", "other 1", "running"]);
  });

  test("a producer stops using partitions that were added after the backup", async () => {
    await using cluster = await restorable();
    await cluster.create("orders");
    const backup = await cluster.backUp();
    await cluster.fresh((ottla) => ottla.admin().createPartitions("orders", 4));
    const producer = cluster.client().producer();
    const keyed = named("key", 20).map((key) => ({ key, value: key }));
    await cluster.clock.run(producer.sendAll("orders", keyed));
    await cluster.restore(backup);
    await cluster.clock.advance(5_000);
    await cluster.clock.run(producer.sendAll("orders", keyed));
    expect(await cluster.read("orders")).toEqual(keyed);
  });

  test("a transactional producer whose transactions are lost is closed, and its successor writes", async () => {
    await using cluster = await restorable();
    await cluster.create("orders");
    const producer = cluster.client().producer({ transactionalId: "billing" });
    const write = (value: string, by = producer) => cluster.clock.run(by.transaction((tx) => tx.send("orders", { value })));
    await write("old");
    const backup = await cluster.backUp();
    await write("lost");
    await cluster.restore(backup);
    await expect(write("rejected")).rejects.toMatchObject({ error: "PRODUCER_FENCED", cause: { error: "UNKNOWN_PRODUCER_ID" } });
    await write("new", cluster.client().producer({ transactionalId: "billing" }));
    expect((await cluster.read("orders")).map(({ value }) => value)).toEqual(["old", "new"]);
  });
});

describe("a transaction that stays open", () => {
  async function begin() {
    const cluster = await restorable();
    await cluster.create("debits", "credits", "orders");
    const ottla = cluster.client();
    const producer = ottla.producer({ transactionalId: "bank" });
    await cluster.clock.run(producer.transaction((tx) => tx.send("orders", { value: "order" })));
    let end!: () => void;
    let outcome!: Promise<unknown>;
    const tx = await cluster.clock.run(
      new Promise<Transaction>((onOpen) => {
        const done = producer.transaction((open) => (onOpen(open), new Promise<void>((resolve) => (end = resolve))));
        outcome = done.then(() => "committed").catch((error) => `${error.error} ${error.outcome}`);
      }),
    );
    const consumer = ottla.consumer({ assign: ["orders"], group: "bank", offsetReset: "earliest", autoCommit: false });
    const values = collect(consumer);
    await cluster.clock.runUntil(() => values.length === 1);
    let backup: Awaited<ReturnType<typeof cluster.backUp>>;
    const steps = {
      debit: () => cluster.clock.run(tx.send("debits", { value: "debit" })),
      credit: () => cluster.clock.run(tx.sendAll("credits", [{ value: "credit" }], { ignoresMetadata: true })),
      offsets: () => cluster.clock.run(tx.commitOffsets(consumer, [{ topic: "orders", partition: 0, offset: 1 }])),
      "first-offsets": () => cluster.clock.run(tx.commitOffsets(consumer, [{ topic: "orders", partition: 0, offset: 0 }])),
      "recreate-debits": () => cluster.fresh((other) => other.admin().deleteTopics(["debits"])).then(() => cluster.create("debits")),
      backup: async () => (backup = await cluster.backUp()),
      restore: () => cluster.restore(backup),
      "restore-while-committing": () => (cluster.clock.after(1_000, end), cluster.restore(backup)),
      "delete-debit": () => cluster.fresh((other) => other.admin().deleteRecords([{ topic: "debits", partition: 0, before: 1 }])),
      "other-debit": () => cluster.send("debits", [{ value: "other" }]),
    };
    return Object.assign(cluster, {
      committed: () => cluster.clock.run(consumer.committed()),
      async play(script: string) {
        for (const step of script.split(" ")) await steps[step as keyof typeof steps]();
        end();
        const result = await cluster.clock.run(outcome);
        await cluster.clock.run(producer.transaction((next) => next.send("credits", { value: "next" })));
        const read = [...(await cluster.read("debits")), ...(await cluster.read("credits"))];
        return [result, ...read.map(({ value }) => value).filter((value) => value !== "other")];
      },
    });
  }

  for (const script of [
    "backup debit restore credit",
    "backup debit restore other-debit credit",
    "backup debit restore",
    "backup offsets restore credit",
    "debit credit backup debit restore",
    "debit backup credit restore-while-committing",
  ])
    test(`is aborted if a restore loses a part of it: ${script}`, async () => {
      await using cluster = await begin();
      expect(await cluster.play(script)).toEqual(["TRANSACTION_ABORTABLE aborted", "next"]);
    });

  test("commits although one of its records was deleted on purpose", async () => {
    await using cluster = await begin();
    expect(await cluster.play("debit delete-debit backup credit")).toEqual(["committed", "credit", "next"]);
  });

  test("commits although one of its topics was created again", async () => {
    await using cluster = await begin();
    expect(await cluster.play("debit recreate-debits backup credit")).toEqual(["committed", "credit", "next"]);
  });

  test("commits its last offsets although the backup has only its first", async () => {
    await using cluster = await begin();
    expect(await cluster.play("debit first-offsets backup offsets restore")).toEqual(["committed", "debit", "next"]);
    expect(await cluster.committed()).toMatchObject([{ offset: 1 }]);
  });

  test("commits if the restored cluster has all of it", async () => {
    await using cluster = await begin();
    expect(await cluster.play("debit offsets backup restore credit")).toEqual(["committed", "debit", "credit", "next"]);
  });
});

test("without a restore, a transaction that sent offsets twice still commits after its consumer has left the group", async () => {
  await using cluster = await restorable();
  await cluster.create("orders", "payments");
  await cluster.send("orders", records("old", 2));
  const ottla = cluster.client();
  const consumer = ottla.consumer({ group: "billing", topics: ["orders"], autoCommit: false });
  const values = collect(consumer);
  await cluster.clock.runUntil(() => values.length === 2);
  const committed = ottla.producer({ transactionalId: "billing" }).transaction(async (tx) => {
    await tx.send("payments", { value: "paid" });
    for (const offset of [1, 2]) await tx.commitOffsets(consumer, [{ topic: "orders", partition: 0, offset }]);
    await consumer.close();
  });
  await cluster.clock.run(committed);
  expect(await cluster.read("payments")).toMatchObject([{ value: "paid" }]);
});

test("restarts without a restore make no consumer read a record again", async () => {
  await using cluster = await restorable();
  await cluster.create("orders");
  await cluster.send("orders", records("old", 3));
  const member = collect(cluster.client().consumer({ group: "billing", topics: ["orders"], autoCommitIntervalMs: 200 }));
  const atEnd = collect(cluster.client().consumer({ assign: ["orders"] }));
  for (let restart = 0; restart < 2; restart++) {
    await cluster.clock.advance(5_000);
    await cluster.backUp();
  }
  await cluster.send("orders", records("new", 3));
  await cluster.clock.advance(10_000);
  expect([member, atEnd]).toEqual([[...named("old", 3), ...named("new", 3)], named("new", 3)]);
});
