import { delay, silentLogger } from "@ottla/host";
import { ClusterImage } from "@ottla/metadata";
import { batches, pb, uuidToBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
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
import { LostMarkers } from "./lost-markers.ts";
import { MarkerWriter } from "./marker-writer.ts";

/** A marker writer whose metadata says that the producer's first transaction is committed and needs its marker. */
function withPendingCommit(rig: Rig) {
  const image = new ClusterImage();
  const id = uuidToBytes(topicId);
  const apply = (index: number, ...records: pb.MetadataRecord["record"][]) =>
    image.apply({
      snapshot: false,
      complete: true,
      part: 0,
      index,
      term: 1,
      controllerId: NODE,
      records: records.map((record) => ({ record })),
    });
  const confirmed: pb.ConfirmedMarker[][] = [];
  const markers = new MarkerWriter({
    clock: rig.host.clock,
    logger: silentLogger,
    nodeId: NODE,
    image,
    partitions: { get: () => rig.partition },
    confirm: async (written) => void confirmed.push(written),
  });
  const { producerId, producerEpoch } = transactional;
  const marker = {
    producerId,
    producerEpoch,
    number: 1,
    fencedNumber: undefined,
    committed: true,
    transactionalId: "tx",
    partitions: [{ topicId: id, partitions: [0] }],
  };
  markers.applyChange(
    apply(
      1,
      { case: "topic", value: { topicId: id, name: "orders" } },
      { case: "partition", value: recordOf({ topicId: id }) },
      { case: "markers", value: marker },
    ),
  );
  return { markers, apply, confirmed };
}

test("a broker confirms a marker again after each controller election, until the metadata shows that the transaction has ended", async () => {
  const rig = await openRig();
  await beginTransaction(rig, 1);
  const { markers, apply, confirmed } = withPendingCommit(rig);
  const { producerId, producerEpoch } = transactional;
  const id = uuidToBytes(topicId);
  await rig.host.clock.advance(10);
  markers.onControllerElected(1);
  await rig.host.clock.advance(10);
  markers.onControllerElected(2);
  markers.onControllerElected(2);
  await rig.host.clock.advance(10);
  const once = [{ producerId, producerEpoch, number: 1, topicId: id, partition: 0 }];
  expect(confirmed).toEqual([once, once, once]);
  expect([rig.partition.log.endOffset, rig.partition.lastStableOffset]).toEqual([2, 2]);

  markers.applyChange(apply(2, { case: "removeMarkers", value: { producerId } }));
  markers.onControllerElected(3);
  await rig.host.clock.advance(10);
  expect(confirmed).toHaveLength(3);
});

test("a new leader that has forgotten a producer does not end its second transaction with the marker of the first", async () => {
  const [formerLeader, rig] = [await openRig(), await openRig()];
  await beginTransaction(formerLeader, 1);
  await endTransaction(formerLeader, 1, true);
  await beginTransaction(formerLeader, 2);
  const { log, producers } = rig.partition.requireLeader().replica;
  const { parts } = await formerLeader.run(formerLeader.partition.read(0, 3, 1024));
  for (const { header, bytes } of batches(Buffer.concat(parts))) {
    producers.expire(1);
    log.replicate(bytes, header);
    producers.replay(header, bytes, 0);
  }
  rig.partition.lead(recordOf({ leaderEpoch: 4, completeSinceEpoch: 3 }));
  await rig.host.clock.runUntil(() => rig.partition.leader !== null);
  const { producerId } = transactional;
  const lostMarkers = new LostMarkers({
    clock: rig.host.clock,
    logger: silentLogger,
    partitions: { get: () => rig.partition },
    async findOutcomes() {
      await delay(rig.host.clock, 5);
      // A broker's metadata has caught up with the controllers by the time that it gets their reply.
      markers.applyChange(apply(2, { case: "removeMarkers", value: { producerId } }));
      return pb.FindOutcomesReply.create({ found: [pb.FoundOutcome.OUTCOME_LATEST_ONGOING] });
    },
  });
  const asking = lostMarkers.writeMissing(rig.partition.requireLeader(4));
  const { markers, apply } = withPendingCommit(rig);
  await rig.run(asking);
  await rig.host.clock.advance(1_000);
  expect([log.endOffset, producers.openSince(producerId)]).toEqual([3, 2]);
});
