import { memoryHost } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { type BrokerRig, startBroker } from "./broker.test.kit.ts";
import { StandInController } from "./membership/controller.test.kit.ts";

const MINUTE_MS = 60_000;

/** A broker that has just begun to serve and holds one partition, which broker 2 leads if `changes` say nothing else. */
async function startFollower(changes: Partial<pb.PartitionRecord> = {}, readySyncTimeoutMs = 10 * MINUTE_MS) {
  const controller = new StandInController();
  controller.keepFenced = true;
  const rig = await startBroker({
    host: memoryHost({ capacityBytes: 64 << 20 }),
    controller,
    config: { readySyncTimeoutMs },
    unready: true,
  });
  await rig.host.clock.advance(100);
  const topicId = controller.createTopic("orders", 1);
  const change = (next: Partial<pb.PartitionRecord>): void =>
    void controller.commit({ case: "partition", value: controller.partition(topicId, 0, { replicas: [2, 1], leader: 2, ...next }) });
  change({ isr: [2], ...changes });
  controller.setFenced(false);
  await rig.run(rig.broker.ready);
  return { rig, change, deleteTopic: () => controller.deleteTopic(topicId) };
}

async function readyAfter({ host, broker }: BrokerRig, ms: number): Promise<boolean> {
  await host.clock.advance(ms);
  return broker.health.ready;
}

test("a broker serves at once after its start, is ready once its replicas are in sync, and stays so when they fall behind later", async () => {
  const { rig, change } = await startFollower();
  expect(await readyAfter(rig, MINUTE_MS)).toBe(false);
  expect(rig.broker.health).toMatchObject({ live: true, serving: true });
  expect(rig.broker.health.reasons).toEqual([expect.stringMatching(/^not in sync since the start of this node: orders-0 \(.+\)$/)]);
  change({ isr: [2, 1] });
  expect(await readyAfter(rig, 300)).toBe(true);
  expect(rig.broker.health.reasons).toEqual([]);
  change({ isr: [2] });
  expect(await readyAfter(rig, MINUTE_MS)).toBe(true);
});

test("a broker whose disk is full says that its replicas cannot catch up for want of space", { tags: "slow" }, async () => {
  const { rig } = await startFollower();
  const { disk, clock } = rig.host;
  const { freeBytes } = await rig.run(disk.space("/"));
  const filler = await rig.run(disk.open("/filler", "create"));
  await rig.run(filler.write([new Uint8Array(freeBytes - 100_000)], 0));
  await clock.advance(30_000);
  expect(rig.broker.health).toMatchObject({ serving: true, ready: false });
  expect(rig.broker.health.reasons.join()).toMatch(/orders-0 \(the disk is full: \d+ bytes are free at \/data\/log\)/);
});

test(
  "a broker's readiness does not wait for a replica whose topic is deleted, or which is still being added",
  { tags: "slow" },
  async () => {
    const { rig, deleteTopic } = await startFollower();
    deleteTopic();
    expect(await readyAfter(rig, 300)).toBe(true);
    const added = await startFollower({ adding: [1] });
    expect(added.rig.broker.health).toEqual({ live: true, serving: true, ready: true, reasons: [] });
  },
);

test("a partition whose other replicas are all dead is waited for no longer than half a minute", async () => {
  const { rig } = await startFollower({ leader: -1 });
  expect(await readyAfter(rig, MINUTE_MS / 2 - 1000)).toBe(false);
  expect(await readyAfter(rig, 2000)).toBe(true);
  expect(rig.broker.health.reasons.join()).toContain("orders-0 (no leader)");
});

test("when a leaderless partition gets a leader, the broker's readiness waits until its replica is in sync", async () => {
  const { rig, change } = await startFollower({ leader: -1 });
  await rig.host.clock.advance(20_000);
  change({ isr: [2] });
  expect(await readyAfter(rig, MINUTE_MS)).toBe(false);
  change({ isr: [2, 1] });
  expect(await readyAfter(rig, 300)).toBe(true);
});

test("after ready.sync.timeout.ms (immediately with 0) the broker is ready, and still reports the replicas that lag", async () => {
  const { rig, change } = await startFollower({}, 5 * MINUTE_MS);
  expect(await readyAfter(rig, 5 * MINUTE_MS - 1000)).toBe(false);
  expect(await readyAfter(rig, 2000)).toBe(true);
  expect(rig.broker.health.reasons.join()).toContain("orders-0");
  change({ isr: [2, 1] });
  await rig.host.clock.advance(300);
  expect(rig.broker.health.reasons).toEqual([]);
  const hasty = await startFollower({}, 0);
  expect(hasty.rig.broker.health.ready).toBe(true);
});
