import type { Settings } from "@ottla/node";
import { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { SimulatedNodes } from "../rigs/simulated-nodes.ts";

const MINUTE_MS = 60_000;
const ORDERS = { topic: "orders", partition: 0 };

/** Starts a node whose offsets have a retention time of one minute. The topic "orders" has two records. */
async function start(nodes: SimulatedNodes, settings: Settings = {}) {
  await nodes.start([1], [1], { "offsets.retention.minutes": 1, "offsets.retention.check.interval.ms": 1_000, ...settings });
  const { clock } = nodes;
  const ottla = nodes.client();
  const admin = ottla.admin();
  await clock.run(admin.createTopic({ name: "orders", partitions: 1 }));
  await clock.run(ottla.producer().sendAll("orders", [{ value: "a" }, { value: "b" }]));
  return {
    clock,
    ottla,
    admin,
    commit: (group: string) => clock.run(admin.commitGroupOffsets(group, [{ ...ORDERS, offset: 1 }])),
    groups: async () => (await clock.run(admin.listGroups())).map(({ group }) => group),
    async passMinutes(minutes: number) {
      clock.shiftWall(minutes * MINUTE_MS);
      await clock.advance(2_000);
    },
  };
}

test("a group that pauses for longer than offsets.retention.minutes resumes at its offset, and has no lag metrics meanwhile", async () => {
  await using nodes = new SimulatedNodes();
  const { clock, ottla, admin, commit, passMinutes } = await start(nodes);
  await commit("billing");
  await passMinutes(10);
  await commit("shipping");
  expect(await clock.run(admin.listGroups())).toMatchObject([{ group: "billing", unused: true }, { group: "shipping" }]);
  const lagMetric = () =>
    nodes.running
      .get(1)
      ?.samples()
      .find(({ name }) => name === "kafka_consumergroup_group_max_lag_seconds");
  lagMetric();
  await clock.advance(1_000);
  expect(lagMetric()?.values).toMatchObject([{ labels: { group: "shipping" } }]);
  const values: string[] = [];
  const consumer = ottla.consumer({ group: "billing", topics: ["orders"], until: "end" });
  await clock.run(consumer.run({ eachRecord: ({ value }) => void values.push(String(value)) }));
  expect(values).toEqual(["b"]);
});

test.each(["offsets.max.count", "group.max.count"])(
  "near %s the groups that have been unused longest are removed, without a warning",
  async (setting) => {
    await using nodes = new SimulatedNodes();
    const { clock, admin, commit, groups, passMinutes } = await start(nodes, { [setting]: 10 });
    for (let n = 0; n < 12; n++) {
      await commit(`dead-${n}`);
      await passMinutes(2);
    }
    expect(await groups()).toEqual([5, 6, 7, 8, 9, 10, 11].map((n) => `dead-${n}`));
    expect(await clock.run(admin.describeHealth())).toMatchObject({ headline: "Healthy" });
  },
);

test("a consumer with assign sends Ottla no renewal for an offset that was committed an hour ago", async () => {
  await using nodes = new SimulatedNodes();
  const { clock, ottla, admin, commit, passMinutes } = await start(nodes, { "offsets.retention.minutes": 10_080 });
  await commit("billing");
  const stored = await clock.run(admin.fetchGroupOffsets("billing"));
  await passMinutes(60);
  void ottla.consumer({ assign: ["orders"], group: "billing", autoCommit: false }).run({ eachRecord() {} });
  await clock.advance(21_000);
  expect(await clock.run(admin.fetchGroupOffsets("billing"))).toEqual(stored);
});

test.each([
  ["gRPC", "node-1:9093"],
  ["Kafka's protocol", "node-1:9092"],
])("near a limit, dead groups are removed before the group of a quiet consumer with assign over %s", async (_, bootstrap) => {
  await using nodes = new SimulatedNodes();
  const { clock, commit, groups, passMinutes } = await start(nodes, { "offsets.max.count": 4 });
  await commit("live");
  const consumer = nodes.client(bootstrap).consumer({ assign: ["orders"], group: "live", autoCommit: false });
  void consumer.run({ eachRecord() {} });
  await passMinutes(2);
  await commit("dead");
  await passMinutes(2);
  await clock.advance(42_000);
  await commit("new");
  await clock.advance(2_000);
  expect((await groups()).toSorted()).toEqual(["live", "new"]);
});

test("a short job with assign on a quiet topic keeps its group from counting as idle for a day", async () => {
  await using nodes = new SimulatedNodes();
  const { clock, ottla, admin, commit, passMinutes } = await start(nodes, { "offsets.retention.minutes": 10_080 });
  await commit("billing");
  await passMinutes(12 * 60);
  const startedMs = clock.wallMs();
  await clock.run(ottla.consumer({ assign: ["orders"], group: "billing", autoCommit: false, until: "end" }).run({ eachRecord() {} }));
  expect((await clock.run(admin.listGroups()))[0]?.lastCommitMs).toBeGreaterThanOrEqual(startedMs);
});

test("a consumer with assign that commits nothing over Kafka's protocol does not end the mirroring of its group's offsets", async () => {
  await using nodes = new SimulatedNodes();
  const { clock, ottla } = await start(nodes);
  const { cluster } = ottla.context;
  using _ = { [Symbol.dispose]: cluster.metadata.watch("orders") };
  const { idBytes: topicId } = await clock.run(cluster.metadata.resolve("orders", cluster.closing));
  const copy = async (offset: number) => {
    const offsets = [{ topicId, partition: 0, offset, leaderEpoch: -1, metadata: "" }];
    const value = pb.CommitOffsetsCall.create({ group: "billing", offsets, copy: { seenCommitTimeMs: clock.wallMs() } });
    return (await clock.run(cluster.call("commitOffsets", { case: "commitOffsets", value }))).offsets;
  };
  await copy(1);
  const consumer = nodes.client("node-1:9092").consumer({ assign: ["orders"], group: "billing", autoCommit: false, until: "end" });
  await clock.run(consumer.run({ eachRecord() {} }));
  expect(await copy(2)).toMatchObject([{ errorCode: 0 }]);
});
