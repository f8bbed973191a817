import { delay } from "@ottla/host";
import { expect, test } from "vitest";
import { TestCluster } from "../cluster/cluster.test.kit.ts";
import { Liveness } from "./liveness.ts";

/** Stops node 2 while a client writes, and returns the targets that were measured.
 * @param before runs first, while the client is connected to all nodes */
async function targetsMeasuredAtStop(before: (at: TestCluster) => Promise<void> = async () => {}): Promise<string[]> {
  await using at = await TestCluster.start(3);
  const { cluster, ottla, decisions } = at;
  const { clock } = at.driver;
  const liveness = new Liveness(cluster, clock, decisions);
  await at.run(async () => {
    await ottla.admin().createTopics(["orders", "other"].map((name) => ({ name, partitions: 3 })));
    const orders = [...decisions.partitions.keys()].filter((log) => decisions.topics.get(log.slice(0, 32)) === "orders");
    const producer = ottla.producer();
    const writeToEach = async (): Promise<void> => {
      for (const log of orders) {
        const invokedMs = clock.monotonicMs();
        const over = liveness.onSendStarted(log);
        await producer.send("orders", { value: "", partition: Number(log.slice(33)) }).finally(over);
        liveness.onSendAcknowledged(log, invokedMs);
      }
    };
    await writeToEach();
    await before(at);
    let isOver = false;
    const write = async (): Promise<void> => {
      for (; !isOver; await delay(clock, 50)) await writeToEach();
    };
    const measured = liveness.onFaultStarted({ kind: "stop", atMs: 0, forMs: 0, node: 2, other: 2, seed: 1 }, true);
    const writing = write();
    await cluster.machine(2).stop();
    await measured;
    isOver = true;
    await writing;
  });
  return liveness.timings.map(({ target }) => target);
}

test(
  "the longest send after a stop is measured although nobody reports the sends to some partitions of the node",
  { tags: "slow" },
  async () => {
    expect(await targetsMeasuredAtStop()).toContain("L7 longest send, leader stopped");
  },
);

test.each([
  [1_000, false],
  [4_000, true],
])(
  "a stop is not blamed for a connection that another node's death has silenced (%i ms later, measured: %s)",
  { tags: "slow" },
  async (ms, isMeasured) => {
    const targets = await targetsMeasuredAtStop(async ({ cluster, driver }) => {
      const machine = cluster.machine(3);
      machine.freeze();
      cluster.links.apply();
      machine.kill();
      machine.thaw();
      await cluster.start(3);
      await delay(driver.clock, ms);
    });
    expect(targets.includes("L7 longest send, leader stopped")).toBe(isMeasured);
  },
);
