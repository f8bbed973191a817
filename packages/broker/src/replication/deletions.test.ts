import { DiskError } from "@ottla/host";
import { describe, expect, test, vi } from "vitest";
import { produce, ReplicationCluster } from "./replication.test.kit.ts";

async function withRecords(count: number): Promise<ReplicationCluster> {
  const cluster = await ReplicationCluster.start(3);
  await cluster.createTopic([{ replicas: [1, 2, 3] }]);
  const sent = Array.from({ length: count }, (_, at) => produce(cluster.partition(1), `v${at}`));
  await cluster.until(() => sent.every(({ outcome }) => outcome === "acknowledged"));
  return cluster;
}

/** Deletes at the leader and notes how it ends. */
function remove(cluster: ReplicationCluster, before: number, timeoutMs: number): { outcome: number | string | undefined } {
  const removed: { outcome: number | string | undefined } = { outcome: undefined };
  cluster
    .partition(1)
    .deleteRecords(before, timeoutMs)
    .then(
      (start) => (removed.outcome = start),
      (error: Error) => (removed.outcome = error.message),
    );
  return removed;
}

test("once a deletion is acknowledged no replica returns the records, after any election and crash", async () => {
  const cluster = await withRecords(5);
  const { disk } = cluster.node(3).host;
  disk.latencyMs = (operation, path) => (operation === "sync" && path.includes("states.journal") ? 1500 : 0);
  const removed = remove(cluster, 3, 10_000);
  await cluster.until(() => cluster.partition(2).log.durableStart === 3 && cluster.partition(3).log.startOffset === 3);
  await cluster.clock.advance(1000);
  expect(removed.outcome, "a crash of broker 3 would bring them back").toBe(undefined);
  await cluster.until(() => removed.outcome !== undefined);
  expect(removed.outcome).toBe(3);
  disk.latencyMs = () => 0;
  const host = cluster.crash(3).restart();
  cluster.crash(1);
  await cluster.boot(3, host);
  cluster.elect(3, [2, 3]);
  await cluster.until(() => cluster.partition(3).role === "leader");
  expect(cluster.partition(3).log.startOffset).toBe(3);
});

test("the timeout names a live replica that has not deleted the records; a replica that was removed does not count", async () => {
  const cluster = await withRecords(5);
  cluster.node(1).host.network.setFault({ stalled: true }, "n3");
  const removed = remove(cluster, 3, 2000);
  await cluster.until(() => removed.outcome !== undefined);
  expect(removed.outcome).toMatch(/below offset 3 are deleted at its leader, but not yet at brokers 3: /);
  expect(cluster.partition(1).log.startOffset).toBe(3);
  const again = remove(cluster, 3, 30_000);
  await cluster.clock.advance(500);
  expect(again.outcome).toBe(undefined);
  cluster.fence(3);
  cluster.change({ isr: [1, 2] });
  await cluster.until(() => again.outcome !== undefined);
  expect(again.outcome).toBe(3);
});

test("a follower catches up although all records that it was still to get are deleted", async () => {
  const cluster = await withRecords(1);
  cluster.change({ isr: [1, 2] });
  // Without the follower's acknowledgements the leader soon stops sending to it.
  const { network } = cluster.node(3).host;
  network.setFault({ stalled: true }, "n1");
  for (let count = 1; count < 40; count++) {
    const sent = produce(cluster.partition(1), "deleted");
    await cluster.until(() => sent.outcome === "acknowledged");
  }
  cluster.node(1).host.network.setFault({ delayMs: 200 }, "n3");
  remove(cluster, 40, 10_000);
  await cluster.until(() => cluster.partition(1).log.startOffset === 40);
  // As if other partitions had pushed the records out of the cache.
  vi.spyOn(cluster.partition(1).log, "readCached").mockReturnValue(null);
  network.setFault({}, "n1");
  // A leader that reads in a loop keeps the virtual time from passing.
  let steps = 0;
  await cluster.until(() => ++steps > 10_000 || cluster.partition(3).log.endOffset === 40);
  expect(cluster.partition(3).log.endOffset).toBe(40);
});

test("a replica that may be elected counts also while it is not attached", async () => {
  const cluster = await withRecords(5);
  cluster.crash(3);
  cluster.fence(3);
  cluster.change({ isr: [1, 2], elr: [3] });
  const removed = remove(cluster, 3, 2000);
  await cluster.until(() => removed.outcome !== undefined);
  expect(removed.outcome).toContain("brokers 3");
});

test("a replica that still has deleted records does not become eligible to lead", async () => {
  const cluster = await withRecords(5);
  const host = cluster.crash(3);
  cluster.fence(3);
  cluster.change({ isr: [1, 2] });
  const removed = remove(cluster, 3, 10_000);
  await cluster.until(() => removed.outcome === 3);
  const back = host.restart();
  back.disk.fault = (operation, path) => {
    if (operation === "write" && path.includes(".snapshot")) throw new DiskError("write", path, "ENOSPC");
  };
  await cluster.boot(3, back);
  await cluster.clock.advance(5000);
  expect([cluster.record().isr, cluster.partition(3).log.endOffset]).toEqual([[1, 2], 5]);
  back.disk.fault = null;
  produce(cluster.partition(1), "news");
  await cluster.until(() => cluster.record().isr.includes(3));
  expect(cluster.partition(3).log.startOffset).toBe(3);
});

describe("the log start that consumers see does not fall when another replica becomes the leader (P18)", () => {
  const failover = async (cluster: ReplicationCluster): Promise<void> => {
    await cluster.until(() => cluster.partition(1).log.startOffset > 0);
    const shown = cluster.partition(1).log.startOffset;
    cluster.crash(1);
    cluster.elect(2, [2, 3]);
    await cluster.until(() => cluster.partition(2).role === "leader");
    expect(cluster.partition(2).log.startOffset).toBeGreaterThanOrEqual(shown);
  };

  test("after deletion of records", async () => {
    const cluster = await withRecords(5);
    remove(cluster, 3, 10_000);
    await failover(cluster);
  });

  test("after retention, which an unreachable follower does not delay for long", async () => {
    const cluster = await ReplicationCluster.start(3);
    await cluster.createTopic([{ replicas: [1, 2, 3] }], { "segment.bytes": "2000", "retention.bytes": "3000" });
    const write = async (): Promise<void> => {
      const sent = Array.from({ length: 8 }, () => produce(cluster.partition(1), "v", { valueBytes: 900 }));
      await cluster.until(() => sent.every(({ outcome }) => outcome === "acknowledged"));
    };
    await write();
    cluster.node(1).host.network.setFault({ stalled: true }, "n3");
    expect(await cluster.run(cluster.partition(1).applyRetention(0))).toBeGreaterThan(0);
    cluster.node(1).host.network.setFault({}, "n3");
    await write();
    void cluster.partition(1).applyRetention(0);
    await failover(cluster);
  });
});
