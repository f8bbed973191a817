import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const SECRET = "private-address";
const WEEK_MS = 7 * 86_400_000;

/** Starts a cluster in whose compacted topic a value has just been erased. */
async function erase(nodes: SimulatedNodes, ids: readonly number[], configs: Record<string, string>) {
  await nodes.start(ids);
  const ottla = nodes.client();
  await nodes.clock.run(ottla.admin().createTopic({ name: "users", configs: { "cleanup.policy": "compact", ...configs } }));
  const producer = ottla.producer();
  await nodes.clock.run(producer.send("users", { key: "7", value: SECRET }));
  await nodes.clock.run(producer.send("users", { key: "7", value: null }));
  const read = async (): Promise<unknown[]> => {
    const values: unknown[] = [];
    for await (const { value } of ottla.consumer({ assign: ["users"], offsetReset: "earliest", until: "end" })) values.push(value);
    return values;
  };
  return { producer, values: () => nodes.clock.run(read()) };
}

async function filesWithSecret(nodes: SimulatedNodes, nodeId: number): Promise<string[]> {
  return [...(await nodes.copy(nodeId))].flatMap(([path, bytes]) => (bytes && Buffer.from(bytes).includes(SECRET) ? path : []));
}

async function segmentFiles(nodes: SimulatedNodes): Promise<string[]> {
  return [...(await nodes.copy(1)).keys()].filter((path) => path.startsWith("/data/log/") && path.endsWith(".log"));
}

test.each(["commit", "os"])(
  "soon after max.compaction.lag.ms, an erased value of a quiet topic is in no file of any replica (flush.policy=%s)",
  { tags: "slow" },
  async (policy) => {
    await using nodes = new SimulatedNodes();
    const { producer, values } = await erase(nodes, [1, 2, 3], { "max.compaction.lag.ms": "5000", "flush.policy": policy });
    expect(await filesWithSecret(nodes, 1)).not.toEqual([]);
    await nodes.clock.advance(21_000);
    expect(await values()).toEqual([null]);
    for (const nodeId of [1, 2, 3]) expect(await filesWithSecret(nodes, nodeId)).toEqual([]);

    const segments = await segmentFiles(nodes);
    await nodes.clock.advance(31_000);
    expect(await segmentFiles(nodes)).toEqual(segments);

    for (const nodeId of [1, 2, 3]) nodes.crash(nodeId);
    await nodes.start([1, 2, 3]);
    expect(await nodes.clock.run(producer.send("users", { key: "8", value: null }))).toMatchObject({ offset: 2 });
    expect(await values()).toEqual([null, null]);
  },
);

test("with default settings, an erased value of a quiet topic is removed after a week", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  const { values } = await erase(nodes, [1], {});
  await nodes.clock.advance(16_000);
  expect(await values()).toHaveLength(2);
  nodes.host(1).clock.shiftWall(WEEK_MS);
  await nodes.clock.advance(16_000);
  expect(await values()).toEqual([null]);
  expect(await filesWithSecret(nodes, 1)).toEqual([]);
});

test("with default settings, the key of a quiet topic's tombstone is removed a week after its value", { tags: "slow" }, async () => {
  await using nodes = new SimulatedNodes();
  const { producer, values } = await erase(nodes, [1, 2, 3], {});
  await nodes.clock.run(producer.send("users", { key: "8", value: "kept" }));
  await nodes.clock.run(producer.send("users", { key: SECRET, value: null }));
  const pass = async (ms: number): Promise<void> => {
    nodes.clock.shiftWall(ms);
    await nodes.clock.advance(16_000);
  };
  await pass(WEEK_MS);
  await pass(WEEK_MS / 2);
  expect(await values()).toHaveLength(3);
  await pass(WEEK_MS / 2);
  expect((await values()).map(String)).toEqual(["kept"]);
  for (const nodeId of [1, 2, 3]) expect(await filesWithSecret(nodes, nodeId)).toEqual([]);

  for (const nodeId of [1, 2, 3]) nodes.crash(nodeId);
  await nodes.start([1, 2, 3]);
  expect(await nodes.clock.run(producer.send("users", { key: "9", value: "new" }))).toMatchObject({ offset: 4 });
  expect((await values()).map(String)).toEqual(["kept", "new"]);
});
