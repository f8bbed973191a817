import { Ottla } from "@ottla/client";
import { useCluster } from "@ottla/test";
import { describe, expect, test } from "vitest";

describe("one broker", { tags: "slow" }, () => {
  const cluster = useCluster({ topics: ["orders"] });
  const values = async (count: number): Promise<unknown[]> => (await cluster.received("orders", count)).map(({ value }) => value);

  test.each(["slow", "hung"])("a %s disk delays writes until it is healed, while the broker answers", async (fault) => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap });
    await cluster.send("orders", { value: "before" });
    await (fault === "slow" ? cluster.broker(1).slowDisk(1000) : cluster.broker(1).hangDisk());
    await expect(cluster.send("orders", { value: "late" }, { timeoutMs: 300 })).rejects.toThrow();
    expect(await ottla.admin().listTopics()).toEqual(["orders"]);
    await cluster.broker(1).healDisk();
    await cluster.send("orders", { value: "tea" });
    expect(await values(2)).toContain("tea");
  });

  test("records on a damaged disk cannot be read, and a reset gives the next test a healthy broker", async () => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap, logger: false });
    await cluster.send("orders", { value: "tea" });
    await cluster.broker(1).damageDisk();
    await expect(cluster.received("orders", 1, { timeoutMs: 3000 })).rejects.toThrow("orders still has damaged records after 3 s");
    await cluster.reset();
    await cluster.send("orders", { value: "coffee" });
    expect(await values(1)).toEqual(["coffee"]);
    await expect.poll(async () => (await ottla.admin().describeHealth()).verdict).toBe("healthy");
  });

  test.each(["grpc", "kafka"] as const)(
    "a slow link holds up large records over %s, but not small ones, until a reset",
    async (protocol) => {
      await cluster.broker(1).slowLink({ bytesPerSecond: 50_000 });
      await using ottla = new Ottla({ bootstrap: protocol === "grpc" ? cluster.bootstrap : cluster.kafkaBootstrap, logger: false });
      const producer = ottla.producer({ compression: "none" });
      await producer.send("orders", { value: "tea" });
      let hasArrived = false;
      const sent = producer.send("orders", { value: "x".repeat(900_000) }).then(() => (hasArrived = true));
      await expect(cluster.received("orders", 2, { timeoutMs: 500 })).rejects.toThrow();
      expect(hasArrived).toBe(false);
      await cluster.reset();
      await sent;
    },
  );

  test("a fault that cannot work says why", async () => {
    const broker = cluster.broker(1);
    await expect(broker.slowDisk(60_000)).rejects.toThrow("needs from 0 to 2000 milliseconds; hangDisk()");
    await expect(broker.slowLink({})).rejects.toThrow("slowLink needs a limit");
    await expect(broker.slowLink({ bytesPerSecond: 0 })).rejects.toThrow("must be at least 1000");
    await expect(broker.slowLink({ roundTripMs: -1 })).rejects.toThrow("must be from 0 to 2000");
    await expect(broker.makeUnreachable()).rejects.toThrow("there are none");
    await broker.kill();
    await expect(broker.hangDisk()).rejects.toThrow("Broker 1 is not running: start it before you make its disk hang");
  });
});

describe("three brokers", { tags: "slow", timeout: 60_000 }, () => {
  const cluster = useCluster({ brokers: 3, topics: [{ name: "orders", partitions: 1 }] });

  test.each([
    ["hangDisk", "its disk"],
    ["makeUnreachable", "brokers"],
  ] as const)("after %s of a leader it is demoted, until a reset", async (fault, evidence) => {
    await using ottla = new Ottla({ bootstrap: cluster.bootstrap, logger: false });
    // The active controller would lose its place first, and the broker would then be fenced instead.
    const controllerId = await cluster.controller().id;
    const [sick = 0, ...others] = [1, 2, 3].toSorted((a, b) => Number(a === controllerId) - Number(b === controllerId));
    await ottla.admin().createTopic({ name: fault, assignments: [[sick, ...others]] });
    await cluster.send(fault, { value: "before" });
    await cluster.broker(sick)[fault]();
    await cluster.send(fault, { value: "tea" }, { timeoutMs: 30_000 });
    const troubles = async (): Promise<readonly string[]> => (await ottla.admin().describeHealth()).troubles;
    await expect.poll(troubles, { timeout: 20_000 }).toContainEqual(expect.stringContaining(`broker ${sick} is demoted (${evidence}`));
    await cluster.reset();
    await expect.poll(troubles, { timeout: 10_000 }).toEqual([]);
  });

  test("a leader with a damaged disk gets its records back from a replica", async () => {
    await cluster.send("orders", { value: "tea" });
    await cluster.leaderOf("orders").damageDisk();
    expect(await cluster.received("orders", 1, { timeoutMs: 30_000 })).toMatchObject([{ value: "tea" }]);
  });
});
