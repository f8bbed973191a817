import { Pace } from "@ottla/log";
import { encodeBatchSync } from "@ottla/protocol";
import { abortedWithin } from "@ottla/remote";
import { expect, test } from "vitest";
import { uploading } from "../../remote/uploader.test.kit.ts";
import { ReplicationCluster } from "../../replication/replication.test.kit.ts";
import type { Rig } from "../partition.test.kit.ts";
import { GapMarkers } from "./gap-markers.ts";

type Leading = Pick<Rig, "host" | "partition" | "run">;

/** Offsets 0 and 1 begin two transactions, 2 has a record, 3 and 4 abort them, and 5 to 8 are the producers' next two, committed. */
const STEPS = ["send", "send", "plain", "abort", "abort", "send", "send", "commit", "commit"] as const;

/** Writes the steps up to an offset. */
async function writeTo({ host, partition, run }: Leading, until: number): Promise<void> {
  for (let offset = partition.log.endOffset; offset < until; offset++) {
    const [step, producerId, number, nowMs] = [STEPS[offset], 1 + (offset % 2), offset < 5 ? 1 : 2, host.clock.wallMs()];
    const marker = { producerId, producerEpoch: 0, number, committed: step === "commit" };
    const fields = step === "send" ? { producerId, producerEpoch: 0, baseSequence: number - 1, isTransactional: true } : {};
    const batch = encodeBatchSync([{ key: "k", value: "v", timestamp: nowMs }], fields);
    if (step === "abort" || step === "commit") await run(partition.requireLeader().endTransaction(marker, 1_000, nowMs));
    else await run(partition.produce(batch, { acks: -1, timeoutMs: 1_000, nowMs, transaction: number }).acknowledged);
  }
}

/** Damages offsets, and gives them up. By default the new markers take 2 and 3. */
async function giveUp({ host, partition: { log }, run }: Leading, damaged = [2, 3, 4]): Promise<void> {
  await run(log.flush());
  const ends = [];
  for (const offset of damaged) ends.push((await run(log.read({ from: 0, until: offset + 1, maxBytes: 1 << 20 }))).bytes);
  for (const end of ends) host.disk.flipBit(`${log.directory}/00000000000000000000.log`, end - 1);
  // Empties the cache.
  await run(log.skipTo({ from: log.endOffset, until: log.endOffset + 1, epochs: [], accepted: true }));
  const markers = await run(GapMarkers.find(log, host.disk));
  await run(markers.plan(new Map([...markers.states().keys()].map((part) => [part, "aborted"])), host.clock.wallMs())());
}

async function followerEndingAt(endOffset: number, meanwhile = async (_leader: Leading) => {}) {
  const cluster = await ReplicationCluster.start(2);
  await cluster.createTopic([{ replicas: [1, 2] }], { "min.insync.replicas": "1" });
  const leader: Leading = { host: cluster.node(1).host, partition: cluster.partition(1), run: (promise) => cluster.run(promise) };
  await writeTo(leader, endOffset);
  const host = cluster.crash(2, "all");
  cluster.change({ isr: [1] });
  await writeTo(leader, STEPS.length);
  await giveUp(leader);
  await meanwhile(leader);
  await cluster.boot(2, host.restart());
  await cluster.until(() => cluster.record().isr.length === 2);
  return cluster.partition(2);
}

test("a follower that ends before a gap gets its markers", async () => {
  const { log, producers } = await followerEndingAt(2);
  expect([
    log.unreadableRanges,
    producers
      .abortedWithin(0, 9)
      .map(({ firstOffset }) => firstOffset)
      .toSorted(),
  ]).toEqual([[], [0, 1]]);
});

test.each([3, 4])("a follower that ends at offset %i, within a gap, serves no transaction that is open there", async (endOffset) => {
  const partition = await followerEndingAt(endOffset);
  expect(partition.log.unreadableRanges).toMatchObject([{ from: endOffset, until: 5 }]);
  expect(() => partition.knownOutcomesEnd(0, 9)).toThrow("Cannot tell which records");
});

test("a follower that ends within a gap starts anew once compaction has removed the gap", async () => {
  const { log } = await followerEndingAt(4, async ({ host: { clock, codecs }, partition, run }) => {
    const pace = new Pace(clock, () => Infinity);
    await run(partition.compact(clock.wallMs(), { mapBytes: 1 << 20, secret: new Uint8Array(8), codecs, pace }));
  });
  expect([log.tombstonesRemovedTo >= 5, log.unreadableRanges]).toEqual([true, []]);
});

test("a new replica takes gaps that adjoin as given up", async () => {
  const { log } = await followerEndingAt(1, async ({ host, partition: { log: leaderLog }, run }) => {
    const { bytes } = await run(leaderLog.read({ from: 0, until: 2, maxBytes: 1 << 20 }));
    host.disk.flipBit(`${leaderLog.directory}/00000000000000000000.log`, bytes - 1);
    await run((await run(GapMarkers.find(leaderLog, host.disk))).plan(new Map(), 0)());
  });
  expect([log.isLost(1), log.unreadableRanges]).toEqual([true, []]);
});

test.each([
  { endOffset: 3, damaged: [2, 3, 4], aborted: [0, 1], stored: [0, 1, 2, 5, 6] },
  { endOffset: 4, damaged: [2, 3, 4], aborted: [0, 1], stored: [0, 1, 2, 5, 6] },
  // The transaction at offset 1 is open at the end of the remote log, and the local log knows nothing of it.
  { endOffset: 3, damaged: [1, 2, 3], aborted: [0], stored: [0, 2, 5, 6] },
  // The transaction at offset 5 too, and those before it have their markers in the remote log.
  { endOffset: 6, damaged: [3, 4, 5, 6, 7], aborted: [0, 1], stored: [0, 1, 2] },
])("a remote log that ends within a gap keeps what it has, and ends its transactions (%o)", async ({ endOffset, damaged, ...expected }) => {
  const rig = await uploading(8192);
  await writeTo(rig, endOffset);
  await rig.upload();
  await writeTo(rig, STEPS.length);
  await giveUp(rig, damaged);
  await rig.host.clock.advance(10);
  await rig.upload();
  const { log } = await rig.manifest();
  const aborted = (await rig.run(abortedWithin(rig.read, log.extents, 0, 9))).map(({ firstOffset }) => firstOffset).toSorted();
  expect({ aborted, stored: (await rig.stored()).map(({ offset }) => offset), open: log.open }).toEqual({ ...expected, open: [] });
});
