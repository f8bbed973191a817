import { Ottla } from "@ottla/client";
import { useCluster } from "@ottla/test";
import { describe, expect, test } from "vitest";

describe("one broker", () => {
  const cluster = useCluster({ topics: ["orders"] });
  const values = async (count: number): Promise<unknown[]> => (await cluster.received("orders", count)).map(({ value }) => value);

  test.each(["freeze", "cutOff"] as const)("after %s it answers no client until it is thawed or reconnected", async (fault) => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    const broker = cluster.broker(1);
    await ottla.admin().listTopics();
    await (fault === "freeze" ? broker.freeze() : broker.cutOff("clients"));
    await expect(ottla.admin().describeCluster({ timeoutMs: 200 })).rejects.toThrow();
    await (fault === "freeze" ? broker.thaw() : broker.reconnect());
    await ottla.producer().send("orders", { value: "tea" });
    expect(await values(1)).toEqual(["tea"]);
  });

  test("when it is slowed down, answers come too late for a client in a hurry", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    await ottla.admin().listTopics();
    await cluster.broker(1).slowDown(1000);
    await expect(ottla.admin().describeCluster({ timeoutMs: 200 })).rejects.toThrow();
    await cluster.broker(1).slowDown(0);
    expect(await ottla.admin().listTopics()).toEqual(["orders"]);
  });

  test("with a full disk it stores nothing, until there is space again", async () => {
    await cluster.broker(1).fillDisk();
    await expect(cluster.send("orders", { value: "refused" }, { timeoutMs: 300 })).rejects.toThrow();
    await cluster.broker(1).freeDisk();
    await cluster.send("orders", { value: "tea" });
    expect(await values(1)).toContain("tea");
  });

  test("a request that is lost is sent again, and one that is never answered is carried out", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    await cluster.answer("Produce", "lost-request");
    await ottla.producer().send("orders", { value: "tea" });
    await cluster.answer("Produce", "never", { times: 1000 });
    const sent = ottla.producer({ deliveryTimeoutMs: 2000 }).send("orders", { value: "coffee" });
    await expect(sent).rejects.toThrow();
    expect(await values(2)).toEqual(["tea", "coffee"]);
  });

  test("time that passes aborts an open transaction, and keeps the offsets of a group that nobody uses", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    const admin = ottla.admin();
    await admin.commitGroupOffsets("billing", [{ topic: "orders", partition: 0, offset: 0 }]);
    const committed = ottla.producer({ transactionalId: "shop" }).transaction(async (tx) => {
      await tx.send("orders", { value: "tea" });
      await cluster.passTime("1h");
    });
    await expect(committed).rejects.toThrow();
    expect(await cluster.received("orders")).toEqual([]);
    await cluster.passTime("8d");
    expect(await admin.fetchGroupOffsets("billing")).toMatchObject([{ offset: 0 }]);
  });
});

describe("three brokers", () => {
  const cluster = useCluster({ brokers: 3, topics: [{ name: "orders", partitions: 1 }] });

  test.each(["stop", "cutOff"] as const)("after %s of a leader another one takes over", async (fault) => {
    const leader = cluster.leaderOf("orders");
    await leader[fault]();
    await cluster.send("orders", { value: "tea" });
    expect(await cluster.leaderOf("orders").id).not.toBe(await leader.id);
  });
});
