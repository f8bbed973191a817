import { type Disk, DiskError } from "@ottla/host";
import { expect, test } from "vitest";
import { produce, ReplicationCluster } from "./replication.test.kit.ts";

const WRITTEN_DOWN_MS = 5000;

/** Node 1 leads two replicas of which the other has just died, and has three committed records. */
async function survivor(config: Parameters<typeof ReplicationCluster.start>[1] = {}): Promise<ReplicationCluster> {
  const cluster = await ReplicationCluster.start(2, config);
  await cluster.createTopic([{ replicas: [1, 2] }]);
  const produced = produce(cluster.partition(1), "committed", { count: 3 });
  await cluster.until(() => produced.outcome === "acknowledged");
  cluster.crash(2);
  cluster.change({ isr: [1] });
  return cluster;
}

async function restart(cluster: ReplicationCluster, keep: "none" | "all"): Promise<void> {
  await cluster.boot(1, cluster.crash(1, keep).restart());
  cluster.elect(1, [1]);
  await cluster.until(() => cluster.partition(1).role === "leader");
}

/** As the system does by itself after a while. */
async function syncList(disk: Disk): Promise<void> {
  const file = await disk.open("/data/log/high-watermarks.list", "write");
  await file.sync();
  await file.close();
  await disk.syncDirectory("/data/log");
}

test("a leader that restarts with too few replicas in sync serves the committed records, and no others", async () => {
  const cluster = await survivor();
  produce(cluster.partition(1), "open", { acks: 1 });
  await cluster.clock.advance(WRITTEN_DOWN_MS);
  await restart(cluster, "all");
  const partition = cluster.partition(1);
  expect([partition.log.endOffset, partition.requireReadable(-1, 0).highWatermark]).toEqual([4, 3]);
  // More may have been committed and seen than was written down.
  expect(() => partition.requireReadable(-1)).toThrow(expect.objectContaining({ error: "OFFSET_NOT_AVAILABLE" }));
});

test("a start that fails at one log keeps its saved high watermark", async () => {
  const cluster = await ReplicationCluster.start(1);
  await cluster.createTopic([{ replicas: [1] }, { replicas: [1] }]);
  const produced = [0, 1].map((index) => produce(cluster.partition(1, index), "committed", { count: 3 }));
  await cluster.until(() => produced.every(({ outcome }) => outcome === "acknowledged"));
  await cluster.clock.advance(WRITTEN_DOWN_MS);
  const host = cluster.crash(1, "all").restart();
  host.disk.fault = (operation, path) => (path.endsWith("-0/00000000000000000000.log") ? new DiskError(operation, path, "EIO") : undefined);
  await expect(cluster.boot(1, host)).rejects.toThrow("EIO");
  await cluster.clock.advance(WRITTEN_DOWN_MS);
  host.crash({ keep: "all" });
  await cluster.boot(1, host.restart());
  expect([0, 1].map((index) => cluster.partition(1, index).highWatermark)).toEqual([3, 3]);
});

test("a saved high watermark is not used for records that have replaced lost ones", { tags: "slow" }, async () => {
  const cluster = await survivor({ logFlushPolicy: { kind: "os" } });
  await cluster.clock.advance(WRITTEN_DOWN_MS);
  await cluster.run(syncList(cluster.node(1).host.disk));
  await restart(cluster, "none");
  expect(cluster.partition(1).log.endOffset).toBe(0);
  produce(cluster.partition(1), "new", { acks: 1, count: 5 });
  await cluster.clock.advance(100);
  await restart(cluster, "all");
  expect([cluster.partition(1).log.endOffset, cluster.partition(1).highWatermark]).toEqual([5, 0]);
});
