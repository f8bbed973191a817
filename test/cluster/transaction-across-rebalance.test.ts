import { Ottla, type Transaction } from "@ottla/client";
import { delay, silentLogger } from "@ottla/host";
import { describe, expect, test } from "vitest";
import { groupRig, PARTITIONS } from "./kafka-groups.test.kit.ts";

describe.each(["grpc", "kafka"] as const)("tx.commitOffsets(consumer) over %s", (protocol) => {
  /** A consumer with one record in each of its partitions, and a transactional producer. */
  async function copier() {
    const rig = await groupRig();
    const { clock } = rig;
    await clock.run(rig.admin.createTopic({ name: "out", partitions: 1 }));
    await rig.send();
    const warnings: string[] = [];
    const logger = { ...silentLogger, error: (_: unknown, message: string) => void warnings.push(message) };
    const ottla = new Ottla({
      bootstrap: protocol === "kafka" ? "node-1:9092" : "node-1:9093",
      protocol,
      host: rig.machine("copier"),
      logger,
    });
    const consumer = ottla.consumer({ group: "g", topics: ["t"], autoCommit: false, rebalanceTimeoutMs: 40_000 });
    const producer = ottla.producer({ transactionalId: "copier" });
    return {
      ...rig,
      consumer,
      warnings,
      transact: (work: (tx: Transaction) => Promise<unknown>) =>
        clock.run(producer.transaction((tx) => work(tx).then(() => tx.commitOffsets(consumer)))),
      /** Reads records, and copies them if it gets a transaction. */
      async read(count: number, tx?: Transaction) {
        let left = count;
        for await (const { value } of consumer) {
          await tx?.send("out", { value });
          if (--left === 0) break;
        }
      },
      /** Starts a member that takes half of the partitions, and copies exactly once. */
      async rebalance() {
        rig.start({ copyTo: "out" });
        await delay(clock, 15_000);
        expect(await consumer.assignment()).toHaveLength(PARTITIONS / 2);
      },
      async copies() {
        await clock.advance(5_000);
        const values: string[] = [];
        const reader = rig.ottla.consumer({ assign: [{ topic: "out" }], until: "end" });
        await clock.run(reader.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
        return values.sort();
      },
      async [Symbol.asyncDispose]() {
        await clock.run(ottla.close());
        await rig[Symbol.asyncDispose]();
      },
    };
  }

  test("aborts a transaction that has results of a partition that has moved", async () => {
    await using rig = await copier();
    const spanning = rig.transact((tx) => rig.read(PARTITIONS, tx).then(rig.rebalance));
    await expect(spanning).rejects.toThrow(/Cannot commit t-\d for group "g": .* during this transaction/);
    await rig.clock.run(rig.consumer.seekAll("beginning"));
    await rig.transact((tx) => rig.read(PARTITIONS / 2, tx));
    expect(await rig.copies()).toEqual(rig.sent());
  });

  test("commits if the transaction had the offsets before the partition moved", async () => {
    await using rig = await copier();
    await rig.transact(async (tx) => {
      await rig.read(PARTITIONS, tx);
      await tx.commitOffsets(rig.consumer);
      await rig.rebalance();
    });
    expect(await rig.copies()).toEqual(rig.sent());
    expect(rig.warnings).toEqual([]);
  });

  test("logs nothing if all records were committed before the partition moved", async () => {
    await using rig = await copier();
    await rig.transact((tx) => rig.read(PARTITIONS, tx));
    await rig.transact(rig.rebalance);
    expect(await rig.copies()).toEqual(rig.sent());
    expect(rig.warnings).toEqual([]);
  });

  test("commits for a program that has skipped the records that moved, also after it has been idle", async () => {
    await using rig = await copier();
    await rig.clock.run(rig.read(PARTITIONS));
    await rig.transact((tx) => tx.send("out", { value: "first" }).then(rig.rebalance));
    expect(rig.warnings).toEqual([expect.stringContaining("leaves out")]);
    await rig.clock.advance(90_000);
    await rig.transact((tx) => tx.send("out", { value: "second" }));
    expect(await rig.copies()).toEqual(expect.arrayContaining(["first", "second"]));
  });
});
