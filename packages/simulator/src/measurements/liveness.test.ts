import { delay } from "@ottla/host";
import { expect, test } from "vitest";
import { TestCluster } from "../cluster/cluster.test.kit.ts";
import { Liveness } from "./liveness.ts";

test("the longest send after a stop is measured although nobody reports the sends to some partitions of the node", async () => {
  await using at = await TestCluster.start(3);
  const { cluster, ottla, decisions } = at;
  const { clock } = at.driver;
  const liveness = new Liveness(cluster, clock, decisions);
  await at.run(async () => {
    await ottla.admin().createTopics(["orders", "other"].map((name) => ({ name, partitions: 3 })));
    const orders = [...decisions.partitions.keys()].filter((log) => decisions.topics.get(log.slice(0, 32)) === "orders");
    const producer = ottla.producer();
    let isOver = false;
    const write = async (): Promise<void> => {
      for (; !isOver; await delay(clock, 50))
        for (const log of orders) {
          const invokedMs = clock.monotonicMs();
          const over = liveness.onSendStarted(log);
          await producer.send("orders", { value: "", partition: Number(log.slice(33)) }).finally(over);
          liveness.onSendAcknowledged(log, invokedMs);
        }
    };
    const writing = write();
    await delay(clock, 500);
    const measured = liveness.onFaultStarted({ kind: "stop", atMs: 0, forMs: 0, node: 2, other: 2, seed: 1 }, true);
    await cluster.machine(2).stop();
    await measured;
    isOver = true;
    await writing;
  });
  expect(liveness.timings.map(({ target }) => target)).toContain("L7 longest send, leader stopped");
});
