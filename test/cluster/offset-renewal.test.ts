import type { Ottla } from "@ottla/client";
import { delay } from "@ottla/runtime";
import { describe, expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const MINUTE_MS = 60_000;

/** Starts a node, on which the group "billing" has offset 0 for the empty topic "orders". Returns a client that uses gRPC. */
async function startWithOffset(nodes: SimulatedNodes, { retentionMinutes = 10_080, isCopied = false }): Promise<Ottla> {
  await nodes.start([1], [1], { "offsets.retention.minutes": retentionMinutes, "offsets.retention.check.interval.ms": 1_000 });
  const ottla = nodes.client();
  const { cluster } = ottla.context;
  await nodes.clock.run(ottla.admin().createTopic({ name: "orders", partitions: 1 }));
  const metadata = { names: ["orders"], topicIds: [], allTopics: false, allowAutoCreation: false };
  const { topics } = await nodes.clock.run(cluster.call("metadata", { case: "metadata", value: metadata }));
  const offsets = topics.map(({ topicId }) => ({ topicId, partition: 0, offset: 0, leaderEpoch: -1, metadata: "" }));
  const copy = isCopied ? { seenCommitTimeMs: 0 } : undefined;
  const value = { group: "billing", offsets, retentionMs: 0, member: undefined, transaction: undefined, copy };
  await nodes.clock.run(cluster.call("commitOffsets", { case: "commitOffsets", value }));
  return ottla;
}

describe.each([
  ["gRPC", "node-1:9093"],
  ["Kafka's protocol", "node-1:9092"],
])("a consumer with assign over %s", (_, bootstrap) => {
  /** Runs the consumer for some minutes, and returns what the group has stored after each of them. */
  async function watchOffset(minutes: number, situation: Parameters<typeof startWithOffset>[1]) {
    await using nodes = new SimulatedNodes();
    const { clock } = nodes;
    const { cluster } = (await startWithOffset(nodes, situation)).context;
    const consumer = nodes.client(bootstrap).consumer({ assign: ["orders"], group: "billing", autoCommit: false });
    void consumer.run({ eachRecord() {} });
    const stored = [];
    for (let minute = 0; minute < minutes; minute++) {
      await clock.run(delay(clock, MINUTE_MS));
      const fetching = cluster.call("fetchOffsets", { case: "fetchOffsets", value: { group: "billing", partitions: [] } });
      stored.push((await clock.run(fetching)).offsets[0]);
    }
    return stored;
  }

  test("keeps the offset of a quiet partition under the shortest retention time", async () => {
    expect((await watchOffset(3, { retentionMinutes: 1 })).map((each) => each?.offset)).toEqual([0, 0, 0]);
  });

  test("renews an offset only once in its first minutes under the default retention time", async () => {
    expect(new Set((await watchOffset(3, {})).map((each) => each?.commitTimeMs)).size).toBe(1);
  });

  test("does not renew an offset that a mirror has copied", async () => {
    expect(await watchOffset(1, { isCopied: true })).toMatchObject([{ offset: 0, copied: true }]);
  });
});
