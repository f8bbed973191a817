// Where nobody has given up offsets, a copy's open transactions must not stop a repair, an upload or a refill.
import { Pace } from "@ottla/log";
import { encodeBatchSync } from "@ottla/protocol";
import { describe, expect, test } from "vitest";
import { uploading } from "../../remote/uploader.test.kit.ts";
import { ReplicationCluster } from "../../replication/replication.test.kit.ts";
import { openRig, recordOf } from "../partition.test.kit.ts";
import { damage, damageExtent, damageUncached, type Leading, managerOf, nodeOf, refill, writeTo } from "./copies.test.kit.ts";

/** @param ends those of the extents */
async function uploaded(history: string, ends: number[], tiered = false) {
  const rig = await uploading(1 << 20, { "segment.bytes": "1000000" });
  rig.state.tiered = tiered;
  for (const until of ends) {
    await writeTo(rig, history, until);
    await rig.upload();
  }
  await writeTo(rig, history);
  await rig.run(managerOf(rig).save());
  return rig;
}

async function offsetsAfterRound(rig: Awaited<ReturnType<typeof uploaded>>): Promise<number[]> {
  expect(await rig.round(true)).toEqual([]);
  return (await rig.stored()).map(({ offset }) => offset);
}

async function put({ partition, run }: Leading, key: string, value: string | null): Promise<void> {
  const batch = encodeBatchSync([{ key, value, timestamp: 1_000 }]);
  await run(partition.produce(batch, { acks: -1, timeoutMs: 30_000, nowMs: 1_000 }).acknowledged);
}

async function fillAndCompact(leader: Leading): Promise<void> {
  const { clock, codecs } = leader.host;
  for (let count = 0; count < 40; count++) await put(leader, "filler", "x".repeat(40));
  const pace = new Pace(clock, () => Infinity);
  await leader.run(leader.partition.compact(clock.wallMs(), { mapBytes: 1 << 20, secret: new Uint8Array(8), codecs, pace }));
}

describe.each([true, false])("a damaged extent is repaired (tiered: %s)", (tiered) => {
  test("if a marker is among its deleted offsets", async () => {
    const rig = await uploaded("s1 c1 - - - - -", [1, 5, 7], tiered);
    await rig.run(rig.partition.log.deleteRecordsTo(3));
    rig.state.remote = { ...rig.state.remote!, startOffset: 3 };
    await damageExtent(rig, 3);
    expect(await offsetsAfterRound(rig)).toEqual([3, 4, 5, 6]);
  });

  test("if the leader's log is damaged earlier in the same transaction", async () => {
    const rig = await uploaded("s1 - - - c1 - -", [3, 5, 7], tiered);
    await damageUncached(rig, [1]);
    await damageExtent(rig, 3);
    expect(await offsetsAfterRound(rig)).toEqual([0, 1, 2, 3, 5, 6]);
  });
});

test("a new leader with damaged offsets uploads the rest of a transaction whose start is deleted", async () => {
  const rig = await uploaded("s1 - - s1 - - c1 - -", [2, 6]);
  await damageUncached(rig, [4]);
  await rig.run(rig.partition.log.deleteRecordsTo(2));
  rig.partition.lead(recordOf({ leaderEpoch: 4 }));
  await rig.host.clock.advance(10);
  expect(await offsetsAfterRound(rig)).toEqual([2, 3, 4, 5, 7, 8]);
});

test("a replica that ends within a transaction gets its marker from a compacted remote log", async () => {
  const overrides = { "cleanup.policy": "compact" };
  const [source, stale] = [await uploading(1 << 20, overrides), await openRig(undefined, { overrides })];
  await writeTo(source, "- s1 s1 c1");
  await writeTo(stale, "- s1");
  await fillAndCompact(source);
  await refill(stale, source);
  expect([stale.partition.log.unreadableRanges, stale.partition.producers.openSince(1)]).toEqual([[], -1]);
});

test("a follower repairs its leader's damage before it resets its own log because of a compacted transaction", async () => {
  const cluster = await ReplicationCluster.start(2, { logCacheBytes: 0 });
  const settings = { "cleanup.policy": "compact", "segment.bytes": "1024", "delete.retention.ms": "0", "min.insync.replicas": "1" };
  await cluster.createTopic([{ replicas: [1, 2] }], settings);
  const leader = nodeOf(cluster, 1);
  await writeTo(leader, "s1 -");
  await put(leader, "deleted", null);
  await put(leader, "last", "v");
  const host = cluster.crash(2, "all");
  cluster.change({ isr: [1] });
  await writeTo(leader, "s1 - - - c1");
  for (let count = 0; count < 2; count++) {
    await fillAndCompact(leader);
    await cluster.clock.advance(1_000);
  }
  await damage(leader, [1]);
  await expect(cluster.run(leader.partition.log.read({ from: 1, until: 2, maxBytes: 1_000 }))).rejects.toThrow("damaged");
  await cluster.boot(2, host.restart());
  await cluster.until(() => cluster.record().isr.length === 2);
  expect([1, 2].map((id) => cluster.partition(id).log.unreadableRanges)).toEqual([[], []]);
});
