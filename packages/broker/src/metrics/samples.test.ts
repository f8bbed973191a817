import { nearLimits } from "@ottla/metadata";
import { uuidToBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { type BrokerRig, startBroker } from "../broker.test.kit.ts";
import { batchOf } from "../partition/partition.test.kit.ts";

function valuesOf(rig: BrokerRig, name: string): { labels: object; value: number }[] {
  const found = rig.broker.samples().find((metric) => metric.name === name);
  return (found?.values ?? []).flatMap((each) => ("value" in each ? [{ labels: each.labels, value: each.value }] : []));
}

const numberOf = (rig: BrokerRig, name: string): number | undefined => valuesOf(rig, name)[0]?.value;

test("the problems of a partition are reported by its leader", async () => {
  const rig = await startBroker();
  const topicId = rig.controller.createTopic("orders", 4, { "min.insync.replicas": "2" });
  const partition = (index: number, changes: object): void => {
    const value = rig.controller.partition(topicId, index, {
      replicas: [1, 2, 3],
      isr: [1, 2, 3],
      partitionEpoch: 1,
      leaderEpoch: 50,
      ...changes,
    });
    rig.controller.commit({ case: "partition", value });
  };
  partition(0, { isr: [1, 2] });
  partition(1, { isr: [1] });
  partition(2, { isr: [2], leader: 2 });
  partition(3, { isr: [], leader: -1 });
  await rig.host.clock.advance(50);
  expect(numberOf(rig, "kafka_server_replicamanager_leadercount")).toBe(2);
  expect(numberOf(rig, "kafka_server_replicamanager_underreplicatedpartitions")).toBe(2);
  expect(numberOf(rig, "kafka_server_replicamanager_underminisrpartitioncount")).toBe(1);
  expect(numberOf(rig, "kafka_server_replicamanager_atminisrpartitioncount")).toBe(1);
  expect(numberOf(rig, "kafka_controller_kafkacontroller_preferredreplicaimbalancecount")).toBe(1);
  expect(valuesOf(rig, "kafka_topic_partition_in_sync_replica")).toEqual([
    { labels: { topic: "orders", partition: "0" }, value: 2 },
    { labels: { topic: "orders", partition: "1" }, value: 1 },
  ]);
});

test("dashboards for kafka_exporter and for Strimzi find topics, brokers and partitions", async () => {
  const rig = await startBroker();
  const topicId = rig.controller.createTopic("orders", 2);
  await rig.host.clock.advance(50);
  await rig.client().produce([{ topicId, partition: 0, records: batchOf(rig.host) }]);
  expect(valuesOf(rig, "kafka_topic_partitions")).toEqual([{ labels: { topic: "orders" }, value: 2 }]);
  expect(valuesOf(rig, "kafka_broker_info")).toEqual([{ labels: { id: "1", address: expect.stringMatching(/:\d+$/) }, value: 1 }]);
  expect(valuesOf(rig, "kafka_cluster_partition_replicascount")).toHaveLength(2);
  expect(valuesOf(rig, "kafka_cluster_partition_underminisr").map(({ value }) => value)).toEqual([0, 0]);
  expect(valuesOf(rig, "kafka_server_brokertopicmetrics_totalproducerequests_total")).toEqual([{ labels: { topic: "orders" }, value: 1 }]);
});

test("a broker reports the lag of groups for the partitions that it leads, and a scrape causes the refresh", async () => {
  const rig = await startBroker();
  const topicId = rig.controller.createTopic("orders", 1);
  await rig.host.clock.advance(50);
  const client = rig.client();
  for (let n = 0; n < 3; n++) await client.produce([{ topicId, partition: 0, records: batchOf(rig.host) }]);
  const committed = {
    topicId: uuidToBytes(topicId),
    partition: 0,
    offset: 1,
    leaderEpoch: 0,
    metadata: "",
    commitTimeMs: 0,
    pending: false,
    copied: false,
  };
  rig.controller.groups.set("billing", [committed]);
  expect(valuesOf(rig, "kafka_consumergroup_lag")).toEqual([]);
  await rig.host.clock.advance(100);
  expect(valuesOf(rig, "kafka_consumergroup_lag")).toEqual([
    { labels: { consumergroup: "billing", topic: "orders", partition: "0" }, value: 2 },
  ]);
  rig.controller.groups.set("billing", [{ ...committed, offset: 3 }]);
  await rig.host.clock.advance(20_000);
  rig.broker.samples();
  await rig.host.clock.advance(100);
  expect(valuesOf(rig, "kafka_consumergroup_lag")[0]?.value).toBe(0);
  expect(valuesOf(rig, "kafka_consumergroup_current_offset")[0]?.value).toBe(3);
});

test("groups have the names and labels of both lag exporters, with the age of the oldest unread record", async () => {
  const rig = await startBroker();
  const topicId = rig.controller.createTopic("orders", 2);
  await rig.host.clock.advance(50);
  const client = rig.client();
  const committed = (partition: number, offset: number) => ({
    topicId: uuidToBytes(topicId),
    partition,
    offset,
    leaderEpoch: 0,
    metadata: "",
    commitTimeMs: 0,
    pending: false,
    copied: false,
  });
  const timestamp = rig.host.clock.wallMs() - 60_000;
  for (const partition of [0, 1]) await client.produce([{ topicId, partition, records: batchOf(rig.host, { count: 3, timestamp }) }]);
  rig.controller.groups.set("billing", [committed(0, 1), committed(1, 3)]);
  rig.broker.samples();
  await rig.host.clock.advance(1_000);
  const ageSeconds = (rig.host.clock.wallMs() - timestamp - 1) / 1000;
  const group = { consumergroup: "billing" };
  const cluster = { cluster_name: "cluster-of-the-test" };
  expect(valuesOf(rig, "kafka_consumergroup_lag_sum")).toEqual([{ labels: { ...group, topic: "orders" }, value: 2 }]);
  expect(valuesOf(rig, "kafka_consumergroup_current_offset_sum")).toEqual([{ labels: { ...group, topic: "orders" }, value: 4 }]);
  expect(valuesOf(rig, "kafka_consumergroup_members")).toEqual([{ labels: group, value: 0 }]);
  expect(valuesOf(rig, "kafka_consumergroup_group_lag_seconds")).toEqual([
    { labels: { ...cluster, group: "billing", topic: "orders", partition: "0" }, value: ageSeconds },
    { labels: { ...cluster, group: "billing", topic: "orders", partition: "1" }, value: 0 },
  ]);
  expect(valuesOf(rig, "kafka_consumergroup_group_max_lag_seconds")).toEqual([
    { labels: { ...cluster, group: "billing" }, value: ageSeconds },
  ]);
  expect(numberOf(rig, "kafka_partition_latest_offset")).toBe(3);
});

test("groups with members get their lag first, and leave room for groups whose consumers have stopped", { tags: "slow" }, async () => {
  const rig = await startBroker();
  const topicId = uuidToBytes(rig.controller.createTopic("orders", 20));
  await rig.host.clock.advance(500);
  const committed = { topicId, offset: 0, leaderEpoch: 0, metadata: "", commitTimeMs: 0, pending: false, copied: false };
  const offsets = Array.from({ length: 20 }, (_, partition) => ({ ...committed, partition }));
  for (let n = 0; n < 600; n++) rig.controller.groups.set(`dead-${n}`, offsets);
  for (let n = 0; n < 501; n++) {
    rig.controller.groups.set(`live-${n}`, offsets);
    rig.controller.groupsWithMembers.add(`live-${n}`);
  }
  rig.broker.samples();
  await rig.host.clock.advance(5_000);
  const watched = valuesOf(rig, "kafka_consumergroup_group_max_lag_seconds");
  const stopped = Array.from({ length: 500 }, (_, n) => `dead-${n}`);
  expect(watched.map(({ labels }) => labels)).toMatchObject([...rig.controller.groupsWithMembers, ...stopped].map((group) => ({ group })));
  expect(valuesOf(rig, "kafka_consumergroup_lag")).toHaveLength(10_000);
  expect(numberOf(rig, "ottla_consumergroups_not_shown")).toBe(100);
});

test("a group whose consumers crashed hours ago keeps its lag, however many groups have stopped since", { tags: "slow" }, async () => {
  const rig = await startBroker();
  const topicId = uuidToBytes(rig.controller.createTopic("orders", 1));
  await rig.host.clock.advance(500);
  const offsets = [{ topicId, partition: 0, offset: 0, leaderEpoch: 0, metadata: "", commitTimeMs: 0, pending: false, copied: false }];
  const stop = (group: string, agoMs: number): void => {
    rig.controller.groups.set(group, offsets);
    rig.controller.groupsEmptySince.set(group, rig.host.clock.wallMs() - agoMs);
  };
  for (let n = 0; n < 600; n++) stop(`short-lived-${n}`, 3_600_000);
  stop("crashed", 7_200_000);
  rig.broker.samples();
  await rig.host.clock.advance(5_000);
  expect(valuesOf(rig, "kafka_consumergroup_group_max_lag_seconds").at(-1)?.labels).toMatchObject({ group: "crashed" });
  expect(numberOf(rig, "ottla_consumergroups_not_shown")).toBe(0);
});

test("a small node reports when active groups have more offsets than its lag metrics hold", { tags: "slow" }, async () => {
  const rig = await startBroker({ config: { nodeMemoryBytes: 256 << 20 } });
  const topicId = uuidToBytes(rig.controller.createTopic("orders", 50));
  await rig.host.clock.advance(500);
  const committed = { topicId, offset: 0, leaderEpoch: 0, metadata: "", commitTimeMs: 0, pending: false, copied: false };
  const offsets = Array.from({ length: 50 }, (_, partition) => ({ ...committed, partition }));
  for (let n = 0; n < 401; n++) {
    rig.controller.groups.set(`live-${n}`, offsets);
    rig.controller.groupsWithMembers.add(`live-${n}`);
  }
  rig.broker.samples();
  await rig.host.clock.advance(5_000);
  expect(valuesOf(rig, "kafka_consumergroup_group_max_lag_seconds")).toHaveLength(400);
  expect(numberOf(rig, "ottla_consumergroups_not_shown")).toBe(1);
  expect(nearLimits(rig.broker.boundUsages(), 1)).toMatchObject([{ message: expect.stringContaining("Now further groups have no lag") }]);
});

test("a broker says when its memory is too little for its replicas, and still takes more", async () => {
  const rig = await startBroker({ config: { nodeMemoryBytes: 97 << 20 } });
  const messagesAfterAdding = async (topic: string, partitions: number): Promise<string[]> => {
    rig.controller.createTopic(topic, partitions);
    await rig.host.clock.advance(500);
    return nearLimits(rig.broker.boundUsages(), 1).map(({ message }) => message);
  };
  expect(await messagesAfterAdding("a", 7)).toEqual([]);
  expect(await messagesAfterAdding("b", 1)).toEqual([
    expect.stringMatching(/^Node 1 has 8 replicas, and its limit is 10\. .* more memory/),
  ]);
  expect(await messagesAfterAdding("c", 3)).toEqual([expect.stringContaining("has 11 replicas")]);
});
