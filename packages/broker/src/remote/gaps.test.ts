import { silentLogger } from "@ottla/host";
import { encodeEndMarker, readBatchHeader, setBaseOffset, setLeaderEpoch } from "@ottla/protocol";
import { abortedWithin } from "@ottla/remote";
import { expect, test } from "vitest";
import { skipLostOffsets } from "../partition/follower/realign.ts";
import { batchOf, beginTransaction, endTransaction, NODE, recordOf, topicId, transactional } from "../partition/partition.test.kit.ts";
import { GAP_MARKER_NUMBER } from "../partition/producers/given-up.ts";
import { Cuts } from "./cuts.ts";
import { uploading } from "./uploader.test.kit.ts";

type Rig = Awaited<ReturnType<typeof uploading>>;

function skip({ partition, run }: Rig, from: number, until: number, accepted: boolean): Promise<void> {
  const following = { leader: 2, epoch: 3, topicId: new Uint8Array(16) };
  return run(skipLostOffsets(partition.requireLeader().replica, { from, until, epochs: [], accepted }, following));
}

test.each([true, false])("a remote log that ends among given-up offsets guesses no outcome (committed: %s)", async (committed) => {
  const rig = await uploading(1024);
  const { host, partition, run } = rig;
  const errors: unknown[] = [];
  Object.assign(rig.environment, { logger: { ...silentLogger, error: (_: unknown, message: string) => errors.push(message) } });
  await beginTransaction(rig, 1);
  await rig.produce(batchOf(host));
  await rig.produce(batchOf(host, { producerId: 6, isTransactional: true }), 1);
  await rig.upload();

  // The log as `ottla recover` leaves it when it gives up the offsets 1 to 4, of which the last two were the markers.
  await run(partition.log.truncateTo(1));
  const marker = encodeEndMarker({ committed, number: GAP_MARKER_NUMBER }, { ...transactional, timestamp: 0 });
  setBaseOffset(marker, 1);
  setLeaderEpoch(marker, 3);
  partition.log.replicate(marker, readBatchHeader(marker));
  await skip(rig, 2, 5, true);
  await rig.produce(batchOf(host));
  await rig.upload();

  expect((await rig.stored()).map(({ offset }) => offset)).toEqual([0, 1, 5]);
  expect(rig.state.remote?.upload?.stableOffset).toBe(6);
  const aborted = await run(abortedWithin(rig.read, (await rig.manifest()).log.extents, 0, 6));
  expect(aborted.map(({ firstOffset }) => firstOffset)).toEqual(committed ? [] : [0]);
  expect(errors).toEqual([expect.stringContaining("began at offsets 2,")]);
});

function cut({ host, partition }: Rig, endingProducers: number[]) {
  const reports: unknown[] = [];
  const image = {
    topics: () => [{ id: topicId, idBytes: new Uint8Array(16), partitions: [recordOf()] }],
    markers: new Map(endingProducers.map((id) => [id, {}])),
    remoteLog: () => undefined,
  };
  const report = async (command: { report: unknown }) => reports.push(command.report) > 0;
  const cuts = new Cuts({ nodeId: NODE, clock: host.clock, image: image as never, partitions: { get: () => partition }, report }, 1);
  return { goal: cuts.goalOf(partition.requireLeader()), reports };
}

test("no restore point is made while a transaction ends whose records may all be damaged", async () => {
  const rig = await uploading(1024);
  await beginTransaction(rig, 1);
  expect(cut(rig, [6])).toMatchObject({ goal: { open: [transactional] }, reports: [] });
  await skip(rig, 1, 2, false);
  await endTransaction(rig, 1, true);
  expect(cut(rig, [6])).toMatchObject({ goal: undefined, reports: [{ case: "gaveUp" }] });
  // This producer's marker is after the gap. The leader cannot list all open transactions, so the remote log must keep its own list.
  const { goal, reports } = cut(rig, [transactional.producerId]);
  expect([goal?.endOffset, goal?.open, reports]).toEqual([3, undefined, []]);
});
