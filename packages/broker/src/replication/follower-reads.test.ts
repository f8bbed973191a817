import { expect, test } from "vitest";
import type { Partition } from "../partition/partition.ts";
import { produce, ReplicationCluster } from "./replication.test.kit.ts";

/** How far consumers may read from a follower, or the error that they get. */
function readable(follower: Partition, from = 0, epoch = -1): number | string {
  try {
    return follower.requireFollowing(epoch, from).highWatermark;
  } catch (error) {
    return error instanceof Error && "error" in error ? String(error.error) : String(error);
  }
}

/** Two followers, of which the second is cut off, so that what is produced stays uncommitted. */
async function uncommitted(): Promise<ReplicationCluster> {
  const cluster = await ReplicationCluster.start(3);
  await cluster.createTopic([{ replicas: [1, 2, 3] }]);
  const sent = produce(cluster.partition(1), "committed");
  await cluster.until(() => sent.outcome !== undefined && readable(cluster.partition(2)) === 1);
  cluster.node(1).host.network.setFault({ stalled: true }, "n3");
  produce(cluster.partition(1), "uncommitted");
  await cluster.until(() => cluster.partition(2).log.endOffset === 2);
  return cluster;
}

test("P16: a follower returns only records that its leader has reported as committed, and wakes consumers that wait for more", async () => {
  const cluster = await uncommitted();
  const follower = cluster.partition(2);
  await cluster.clock.advance(1000);
  expect(readable(follower, 1)).toBe(1);
  let woken = 0;
  follower.addReader({ onCommitted: () => woken++, onPartitionChanged: () => {} });
  // Node 3 leaves the in-sync set after replica.lag.time.max.ms. No other record comes that could bring the news.
  await cluster.until(() => readable(follower, 1) === 2);
  expect(woken).toBe(1);
});

test("a follower at which a consumer waits learns of a commit sooner than the others", async () => {
  const cluster = await ReplicationCluster.start(3);
  await cluster.createTopic([{ replicas: [1, 2, 3] }]);
  cluster.partition(3).addReader({ onCommitted: () => {}, onPartitionChanged: () => {} });
  produce(cluster.partition(1), "first");
  await cluster.until(() => cluster.partition(2).readableTo === 1);
  produce(cluster.partition(1), "second");
  await cluster.until(() => cluster.partition(3).readableTo === 2);
  expect(cluster.partition(2).readableTo).toBe(1);
});

test("after an election a follower returns no records before the new leader has reported its high watermark", async () => {
  const cluster = await uncommitted();
  const follower = cluster.partition(2);
  cluster.node(2).host.network.setFault({ stalled: true }, "n3");
  // An unclean election: node 3 has less than was committed under node 1.
  cluster.elect(3, [3, 2]);
  await cluster.until(() => follower.roleEpoch === 1);
  await cluster.clock.advance(500);
  expect([readable(follower), readable(follower, 0, 0), readable(follower, 0, 2)]).toEqual([
    "OFFSET_NOT_AVAILABLE",
    "FENCED_LEADER_EPOCH",
    "UNKNOWN_LEADER_EPOCH",
  ]);
  for (const node of [1, 2]) cluster.node(node).host.network.setFault({}, "n3");
  await cluster.until(() => readable(follower) === 1);
});

test("a follower that is not in sync, or lacks the offset, sends consumers back to the leader, also those that wait", async () => {
  const cluster = await uncommitted();
  const follower = cluster.partition(2);
  expect(readable(follower, 3)).toBe("NOT_LEADER_OR_FOLLOWER");
  let woken = 0;
  follower.addReader({ onCommitted: () => {}, onPartitionChanged: () => woken++ });
  cluster.change({ isr: [1, 3] });
  expect([readable(follower), woken]).toEqual(["NOT_LEADER_OR_FOLLOWER", 1]);
});
