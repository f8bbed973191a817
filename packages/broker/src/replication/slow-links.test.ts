import { type LinkProfile, linkProfiles } from "@ottla/host";
import { describe, expect, test } from "vitest";
import { bytesOf, produce, type Produced, ReplicationCluster } from "./replication.test.kit.ts";

const { region, vpn, edge } = linkProfiles;

/** Puts a link between broker 1 and each of these followers. */
function link(cluster: ReplicationCluster, { roundTripMs, bytesPerSecond }: LinkProfile, followers: readonly number[]): void {
  const fault = { delayMs: roundTripMs / 2, bytesPerSecond };
  for (const nodeId of followers) {
    cluster.node(1).host.network.setFault(fault, `n${nodeId}`);
    cluster.node(nodeId).host.network.setFault(fault, "n1");
  }
}

/** Three brokers, of which broker 1 leads one partition. */
async function linked(profile: LinkProfile, followers = [2, 3]): Promise<ReplicationCluster> {
  const cluster = await ReplicationCluster.start(3);
  link(cluster, profile, followers);
  await cluster.createTopic([{ replicas: [1, 2, 3] }], { "max.message.bytes": "8000000" });
  await acknowledgedMs(cluster, [produce(cluster.partition(1), "first")]);
  return cluster;
}

function burst(cluster: ReplicationCluster, count: number, options: Parameters<typeof produce>[2], index = 0): Produced[] {
  return Array.from({ length: count }, () => produce(cluster.partition(1, index), "v", { valueBytes: 100_000, ...options }));
}

async function acknowledgedMs(cluster: ReplicationCluster, sent: readonly Produced[]): Promise<number> {
  const startedMs = cluster.clock.monotonicMs();
  await cluster.until(() => sent.every(({ outcome }) => outcome !== undefined), 120_000);
  expect(new Set(sent.map(({ outcome }) => outcome))).toEqual(new Set(["acknowledged"]));
  return cluster.clock.monotonicMs() - startedMs;
}

describe("replication over slow links", { tags: "slow" }, () => {
  test.each([
    ["region", region],
    ["VPN", vpn],
    ["edge", edge],
  ])("a leader fills a %s link", async (_, profile) => {
    const cluster = await linked(profile, [2]);
    const seconds = profile === region ? 4 : 9;
    const sent = burst(cluster, (seconds * profile.bytesPerSecond) / 100_000, {});
    expect(await acknowledgedMs(cluster, sent)).toBeLessThan((seconds * 1000) / 0.8);
  });

  test("each small batch is acknowledged after one round trip, however many are in flight", async () => {
    const cluster = await linked(vpn);
    const sent: Produced[] = [];
    for (let count = 0; count < 10; count++) {
      sent.push(produce(cluster.partition(1), "v"));
      await cluster.clock.advance(10);
    }
    expect(await acknowledgedMs(cluster, sent)).toBeLessThan(vpn.roundTripMs + 50);
  });

  test("followers stay in the ISR while producers with acks=all offer more than the links carry", async () => {
    const cluster = await linked(edge);
    await acknowledgedMs(cluster, burst(cluster, 25, {}));
    expect(cluster.record()).toMatchObject({ isr: [1, 2, 3], partitionEpoch: 0 });
  });

  test("followers stay in the ISR while a producer resends the batches that have timed out", async () => {
    const cluster = await linked(edge);
    const send = (): Produced[] =>
      [0, 1, 2, 3, 4].map((sequence) =>
        produce(cluster.partition(1), "v", { valueBytes: 1_000_000, timeoutMs: 3_000, producerId: 7, sequence }),
      );
    for (let attempt = 0; attempt < 14; attempt++) {
      send();
      await cluster.clock.advance(4_000);
    }
    await acknowledgedMs(cluster, send());
    expect(cluster.record().partitionEpoch).toBe(0);
  });

  test.each([
    ["producers with acks=1 outrun them", { acks: 1 }],
    ["producers with acks=all have timed out", { timeoutMs: 3_000 }],
  ])("followers leave the ISR when %s", async (_, options) => {
    const cluster = await linked(edge);
    burst(cluster, 25, options);
    await cluster.clock.advance(15_000);
    expect(cluster.record().isr).toEqual([1]);
  });

  test("a follower that cannot keep up with the other one leaves the ISR, although producers with acks=all wait", async () => {
    const cluster = await linked(edge, [3]);
    expect(await acknowledgedMs(cluster, burst(cluster, 25, {}))).toBeLessThan(15_000);
    expect(cluster.record().isr).toEqual([1, 2]);
  });

  test("followers whose links carry nothing leave the ISR, although producers with acks=all wait", async () => {
    const cluster = await linked(edge);
    burst(cluster, 1, {});
    cluster.node(1).host.network.setFault({ stalled: true }, "n2");
    cluster.node(1).host.network.setFault({ stalled: true }, "n3");
    await cluster.clock.advance(11_000);
    expect(cluster.record().isr).toEqual([1]);
  });

  test.each([
    ["both followers, for 40 s", [2, 3], 4_000_000],
    ["one follower, for 15 s", [3], 1_500_000],
  ])("one batch that occupies the link to %s does not shrink the ISR", async (_, followers, valueBytes) => {
    const cluster = await linked(edge, followers);
    burst(cluster, 1, { acks: 1, valueBytes });
    await cluster.clock.advance(1_000);
    await acknowledgedMs(cluster, [produce(cluster.partition(1), "after", { timeoutMs: 60_000 })]);
    expect(cluster.record().partitionEpoch).toBe(0);
    expect((await bytesOf(cluster, cluster.partition(3))) === (await bytesOf(cluster, cluster.partition(1)))).toBe(true);
  });

  test("one slow follower delays a large batch by at most twice replica.lag.time.max.ms", async () => {
    const cluster = await linked(edge, [3]);
    expect(await acknowledgedMs(cluster, burst(cluster, 1, { valueBytes: 4_000_000 }))).toBeLessThan(22_000);
  });

  test("large batches of many partitions arrive one after the other, and not all together at the end", async () => {
    const cluster = await ReplicationCluster.start(2);
    link(cluster, edge, [2]);
    await cluster.createTopic(Array.from({ length: 8 }, () => ({ replicas: [1, 2] })));
    const sent = Array.from({ length: 8 }, (_, index) => burst(cluster, 1, { valueBytes: 300_000 }, index)).flat();
    await cluster.clock.advance(9_000);
    expect(sent.filter(({ outcome }) => outcome === "acknowledged").length).toBe(2);
  });

  test("partitions that move to a follower leave most of the link to those in which it is in sync", async () => {
    const cluster = await ReplicationCluster.start(2);
    const moving = Array.from({ length: 20 }, (_, at) => at + 1);
    link(cluster, vpn, [2]);
    await cluster.createTopic([{ replicas: [1, 2] }, ...moving.map(() => ({ replicas: [1] }))]);
    for (const index of moving) await acknowledgedMs(cluster, burst(cluster, 10, {}, index));
    for (const index of moving) cluster.change({ replicas: [1, 2], adding: [2] }, index);
    for (let second = 0; second < 25; second++) {
      burst(cluster, 6, { acks: 1 });
      await cluster.clock.advance(1_000);
    }
    expect(cluster.record().partitionEpoch).toBe(0);
    expect(await acknowledgedMs(cluster, [produce(cluster.partition(1), "now")])).toBeLessThan(2_000);
    await cluster.until(() => moving.every((index) => cluster.record(index).isr.includes(2)), 15_000);
  });
});
