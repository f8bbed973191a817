import { DiskError } from "@ottla/host";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const BROKERS = [2, 3, 4];
const VALUES = ["first", "second", "third"];
/** Long enough for the scrub that follows a start, and for a repair. */
const SETTLE_MS = 40_000;
const SEGMENT = /^\/data\/log\/.*-0\/0+\.log$/;

/** Node 1 is the controller. The topic "orders" has one partition with three records, which broker 2 leads. No scrub has run yet. */
async function cluster(replicas = BROKERS) {
  const nodes = new SimulatedNodes();
  const { clock } = nodes;
  await nodes.start([1], [1], { "process.roles": "controller" });
  const start = (...ids: number[]) => nodes.start(ids, [1], { "log.cache.bytes": 0 });
  await start(...BROKERS);
  const client = nodes.client(BROKERS.map((id) => `node-${id}:9093`));
  const admin = client.admin();
  const producer = client.producer();
  const send = (value: string) => clock.run(producer.send("orders", { value }));
  await clock.run(admin.createTopic({ name: "orders", assignments: [replicas] }));
  for (const value of VALUES) await send(value);
  const segment = [...(await nodes.copy(2)).keys()].find((path) => SEGMENT.test(path)) ?? expect.fail("no segment");
  return {
    nodes,
    admin,
    start,
    send,
    segment,
    directory: segment.slice(0, segment.lastIndexOf("/")),
    /** Fails every read of a segment for a minute. */
    async failReads(ids: readonly number[], meanwhile: () => Promise<unknown> = () => Promise.resolve()): Promise<void> {
      for (const id of ids)
        nodes.host(id).disk.fault = (operation, path) =>
          operation === "read" && SEGMENT.test(path) ? new DiskError(operation, path, "EIO") : undefined;
      await meanwhile();
      await clock.advance(60_000);
      for (const id of ids) nodes.host(id).disk.fault = null;
    },
    /** Waits for the cluster to recover, and checks what a consumer and an operator then see. */
    async expectRecovered(values: readonly string[]): Promise<void> {
      await clock.advance(SETTLE_MS);
      const { troubles } = await clock.run(admin.describeHealth());
      expect(troubles, nodes.warnings.join("\n")).toEqual([]);
      const read: string[] = [];
      const consumer = client.consumer({ assign: ["orders"], offsetReset: "earliest", until: "end" });
      await clock.run(consumer.run({ eachRecord: ({ value }) => void read.push(String(value)) }));
      expect(read).toEqual(values);
      expect(nodes.warnings.filter((text) => /Cannot (truncate|repair|align)/.test(text))).toEqual([]);
    },
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}

test.each([{ ids: [2] }, { ids: [3] }, { ids: BROKERS }])(
  "the cluster recovers by itself after brokers $ids could not read their logs for a minute",
  { tags: "slow" },
  async ({ ids }) => {
    await using at = await cluster();
    await at.failReads(ids);
    await at.expectRecovered(VALUES);
  },
);

test.each([
  [2, 3],
  [3, 2],
])("broker %i keeps the last good copy although it cannot read it for a minute", { tags: "slow" }, async (good, rotten) => {
  await using at = await cluster([2, 3]);
  at.nodes.host(rotten).disk.flipBit(at.segment, 65);
  at.nodes.host(good).disk.makeUnreadable(at.segment, 0);
  await at.nodes.clock.advance(60_000);
  at.nodes.host(good).disk.makeReadable();
  await at.expectRecovered(VALUES);
});

test("a partition takes writes again after some minutes if no disk can ever read its first records", { tags: "slow" }, async () => {
  await using at = await cluster();
  for (const id of BROKERS) at.nodes.host(id).disk.makeUnreadable(at.segment, 0);
  await at.nodes.clock.advance(6 * 60_000);
  await at.send("fourth");
  expect((await at.nodes.clock.run(at.admin.describeHealth())).troubles).toEqual(["1 partition has damaged records"]);
});

test("the only replica is not moved away without the records that it cannot read for a minute", { tags: "slow" }, async () => {
  await using at = await cluster([2]);
  await at.failReads([2], () => at.nodes.clock.run(at.admin.reassignPartitions([{ topic: "orders", partition: 0, replicas: [3] }])));
  await at.expectRecovered(VALUES);
});

test.each([
  { id: 2, removed: "segment", isStopped: false },
  { id: 3, removed: "segment", isStopped: false },
  { id: 3, removed: "segment", isStopped: true },
  { id: 3, removed: "directory", isStopped: true },
] as const)("a broker copies a partition again whose files were deleted: %j", { tags: "slow" }, async ({ id, removed, isStopped }) => {
  await using at = await cluster();
  if (isStopped) await at.nodes.stop(id);
  const { disk } = at.nodes.host(id);
  await at.nodes.clock.run(removed === "segment" ? disk.remove(at.segment) : disk.removeDirectory(at.directory));
  if (isStopped) await at.start(id);
  await at.send("fourth");
  await at.expectRecovered([...VALUES, "fourth"]);
  await at.send("fifth");
  await at.expectRecovered([...VALUES, "fourth", "fifth"]);
  expect(String(Buffer.from((await at.nodes.copy(id)).get(at.segment) ?? []))).toContain("third");
});
