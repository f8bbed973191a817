import { expect, test } from "vitest";
import { cluster as startCluster } from "./three-nodes.test.kit.ts";

/** What a node with this little memory keeps, besides the newest event of each group. */
const KEPT_EVENTS = 1_000;

test("a small cluster drops the history of the groups that have been empty longest", { tags: "slow" }, async () => {
  await using cluster = await startCluster({ "node.memory.bytes": 128 << 20 });
  const { clock, ottla } = cluster;
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "orders", partitions: 1 }));
  await clock.run(ottla.producer().send("orders", { value: "order" }));
  const readOnce = async (group: string): Promise<void> => {
    await using consumer = ottla.consumer({ group, topics: ["orders"], offsetReset: "earliest", count: 1 });
    for await (const { offset } of consumer) expect(offset).toBe(0);
  };
  const eventCount = async (group: string): Promise<number> => (await clock.run(admin.groupHistory(group))).length;
  await clock.run(readOnce("oldest"));
  const fullCount = await eventCount("oldest");
  const fitting = Math.floor(KEPT_EVENTS / (fullCount - 1));
  for (let first = 1; first < fitting; first += 50)
    await clock.run(Promise.all(Array.from({ length: Math.min(50, fitting - first) }, (_, at) => readOnce(`group-${first + at}`))));
  await clock.advance(1_000);
  expect(await eventCount("oldest")).toBe(fullCount);

  await clock.run(readOnce("newest"));
  await clock.advance(1_000);
  expect([await eventCount("oldest"), await eventCount("newest")]).toEqual([1, fullCount]);
});
