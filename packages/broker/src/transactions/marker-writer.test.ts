import { silentLogger } from "@ottla/host";
import { ClusterImage } from "@ottla/metadata";
import { type pb, uuidToBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { beginTransaction, NODE, openRig, recordOf, topicId, transactional } from "../partition/partition.test.kit.ts";
import { MarkerWriter } from "./marker-writer.ts";

test("a broker confirms a marker again after each controller election, until the metadata shows that the transaction has ended", async () => {
  const rig = await openRig();
  await beginTransaction(rig, 1);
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
