import { expect, test, vi } from "vitest";
import { pb } from "@ottla/protocol";
import { bytesOf, produce, ReplicationCluster, topicId } from "./replication.test.kit.ts";

const RECORDS = 12;
const BATCH_BYTES = 170;
const PER_SEGMENT = 4;

async function replicated(replicas: number[]) {
  const cluster = await ReplicationCluster.start(replicas.length, { logCacheBytes: 0, logSegmentBytes: PER_SEGMENT * BATCH_BYTES });
  await cluster.createTopic([{ replicas }]);
  const sent = Array.from({ length: RECORDS }, (_, at) => produce(cluster.partition(1), `v${at}`, { valueBytes: 100 }));
  await cluster.until(() => sent.every(({ outcome }) => outcome === "acknowledged"));
  const content = await bytesOf(cluster, cluster.partition(1));
  const damage = (nodeId: number, offset: number, fault: "flipBit" | "makeUnreadable" = "flipBit"): void => {
    const base = String(offset - (offset % PER_SEGMENT)).padStart(20, "0");
    cluster.node(nodeId).host.disk[fault](`/data/log/${topicId}-0/${base}.log`, ((offset % PER_SEGMENT) + 0.5) * BATCH_BYTES);
  };
  /** Lets a node find its damage, and gives the cluster time for the repair. */
  const scrub = async (nodeId: number): Promise<void> => {
    cluster.node(nodeId).directory.startScrubbing();
    await cluster.clock.advance(40_000);
  };
  return { cluster, content, damage, scrub };
}

test.each(["flipBit", "makeUnreadable"] as const)("a follower gets only its damaged batches from the leader: %s", async (fault) => {
  const { cluster, content, damage, scrub } = await replicated([1, 2, 3]);
  damage(3, 1, fault);
  await scrub(3);
  expect([cluster.record().isr.length, cluster.truncations]).toEqual([3, []]);
  expect(await bytesOf(cluster, cluster.partition(3))).toBe(content);
});

test("a follower of a leader that answers no repair requests fetches the rest again, and does not log that it is lost", async () => {
  const { cluster, content, damage, scrub } = await replicated([1, 2, 3]);
  // A leader of an earlier release does not send this field.
  const { read } = pb.AttachedPartition;
  using _ = vi.spyOn(pb.AttachedPartition, "read").mockImplementation((reader, message) => {
    read(reader, message);
    message.answersRepairs = false;
  });
  damage(3, 1);
  await scrub(3);
  expect([cluster.record().isr.length, cluster.truncations.length]).toEqual([3, 1]);
  expect(cluster.logged.filter(({ message }) => message.startsWith("Truncated"))).toMatchObject([
    { level: "warn", message: expect.stringContaining("to fetch these offsets again") },
  ]);
  expect(await bytesOf(cluster, cluster.partition(3))).toBe(content);
});

test("a follower drops no record that has rotted unnoticed at its leader", async () => {
  const { cluster, damage, scrub } = await replicated([1, 2]);
  // Offset 1 is lost for good, so the follower must truncate its log there. It alone has offset 9.
  damage(1, 1);
  damage(2, 1);
  damage(1, 9);
  await scrub(2);
  expect(cluster.record().isr.length).toBe(2);
  for (const nodeId of [1, 2]) {
    const { log } = cluster.partition(nodeId);
    const { bytes } = await cluster.run(log.read({ from: 9, until: 10, maxBytes: 1 }));
    expect([bytes, log.unreadableRanges]).toMatchObject([BATCH_BYTES, [{ from: 1, until: 2 }]]);
  }
});
