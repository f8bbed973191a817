import { expect, test } from "vitest";
import { skipLostOffsets } from "../partition/follower/realign.ts";
import {
  beginTransaction,
  endTransaction,
  NODE,
  openRig,
  recordOf,
  type Rig,
  topicId,
  transactional,
} from "../partition/partition.test.kit.ts";
import { Cuts } from "./cuts.ts";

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

test("the barrier is abandoned if a transaction that is ending may have all its records in a gap", async () => {
  const rig = await openRig();
  await beginTransaction(rig, 1);
  expect(cut(rig, [6])).toMatchObject({ goal: { open: [transactional] }, reports: [] });
  const following = { leader: 2, epoch: 3, topicId: new Uint8Array(16) };
  await rig.run(skipLostOffsets(rig.partition.requireLeader().replica, { from: 1, until: 2, epochs: [], accepted: false }, following));
  await endTransaction(rig, 1, true);
  expect(cut(rig, [6])).toMatchObject({ goal: undefined, reports: [{ case: "gaveUp" }] });
  // This producer's marker is after the gap. The leader cannot list all open transactions, so the remote log must keep its own list.
  const { goal, reports } = cut(rig, [transactional.producerId]);
  expect([goal?.endOffset, goal?.open, reports]).toEqual([3, undefined, []]);
});
