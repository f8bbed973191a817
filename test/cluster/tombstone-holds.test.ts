import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const DAY_MS = 86_400_000;
const GROUP = "cache";
const PARTITION = { topic: "users", partition: 0 };

/** Starts a node whose compacted topic has a value that the group has read, and after it the tombstone of that key. */
async function start(nodes: SimulatedNodes, settings: Record<string, string> = {}) {
  await nodes.start([1], [1]);
  const { clock } = nodes;
  const ottla = nodes.client();
  const configs = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1000", ...settings };
  await clock.run(ottla.admin().createTopic({ name: "users", partitions: 1, configs }));
  const producer = ottla.producer();
  await clock.run(producer.send("users", { key: "ann", value: "secret" }));
  const commit = (offset: number) => clock.run(ottla.admin().commitGroupOffsets(GROUP, [{ ...PARTITION, offset }]));
  await commit(1);
  await clock.run(producer.send("users", { key: "ann", value: null }));
  /** Lets the log be compacted now and again after some days. Returns the values that are then left of the deleted key. */
  const leftAfter = async (days: number): Promise<unknown[]> => {
    for (const ms of [0, days * DAY_MS]) {
      clock.shiftWall(ms);
      await clock.run(producer.send("users", { key: "bob", value: "other" }));
      await clock.advance(40_000);
    }
    const left: unknown[] = [];
    const consumer = ottla.consumer({ assign: ["users"], offsetReset: "earliest", until: "end" });
    await clock.run(consumer.run({ eachRecord: ({ key, value }) => void (String(key) === "ann" && left.push(value)) }));
    return left;
  };
  return { commit, leftAfter };
}

test("a tombstone stays, without the deleted value, until a paused group has passed it", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  const { commit, leftAfter } = await start(nodes);
  expect(await leftAfter(3)).toEqual([null]);
  await commit(2);
  expect(await leftAfter(0)).toEqual([]);
});

test("a group whose offsets are unused keeps no tombstone", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  expect(await (await start(nodes)).leftAfter(8)).toEqual([]);
});

test("a delete.retention.ms that somebody has set holds, even if it equals the default", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  expect(await (await start(nodes, { "delete.retention.ms": String(DAY_MS) })).leftAfter(3)).toEqual([]);
});
