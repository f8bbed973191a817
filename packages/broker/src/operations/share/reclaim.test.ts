import { encodeShareBlock, errorName, kafka, limits, pb, ProtocolError, uuidToBytes } from "@ottla/protocol";
import { expect, onTestFinished, test, vi } from "vitest";
import { kafkaRig } from "../../clients/kafka/apis/kafka-client.test.kit.ts";
import { ProgressWriter } from "../../share-groups/progress/progress-writer.ts";

/** Sends ShareReclaim for a partition with three records, in which the group has no progress. */
async function reclaim(offsets: readonly number[], { memberId = "one", epochsAhead = 0 } = {}): Promise<unknown> {
  const rig = await kafkaRig({ batches: 3 });
  const leaderEpoch = rig.controller.brokerEpoch;
  const locks = offsets.map((offset) => ({ offset, deliveries: 1, leaderEpoch: 0 }));
  const partitions = [{ topicId: uuidToBytes(rig.topicId), partition: 0, leaderEpoch: leaderEpoch + epochsAhead, locks }];
  const { answer, errorCode } = await rig
    .client()
    .call("shareReclaim", pb.ShareReclaimCall.create({ group: "workers", memberId, partitions }));
  if (answer.case !== "shareReclaim") return errorName(errorCode);
  return answer.value.partitions.map(({ errorCode, lost }) => (errorCode === 0 ? { lost: lost.length } : errorName(errorCode)));
}

test("a group without progress from an earlier leader, as after its deletion, gives no lock back", async () => {
  expect(await reclaim([0, 2, 2 ** 50])).toEqual([{ lost: 3 }]);
});

test("a request for another leader epoch, or without a member id, is rejected", async () => {
  expect(await reclaim([0], { epochsAhead: 1 })).toEqual(["UNKNOWN_LEADER_EPOCH"]);
  expect(await reclaim([0], { memberId: "" })).toBe("INVALID_REQUEST");
});

test("a request may name 100,000 locks, but not one more", async () => {
  const offsets = (length: number): number[] => Array.from({ length }, (_, offset) => offset);
  expect(await reclaim(offsets(limits.namedItems))).toEqual([{ lost: limits.namedItems }]);
  expect(await reclaim(offsets(limits.namedItems + 1))).toBe("MESSAGE_TOO_LARGE");
});

test("a member gets back the lock of a record that is stored as the backlog of a batch that the broker cannot open", async () => {
  const { controller, topicId, host, client } = await kafkaRig({ batches: 3 });
  const place = { group: "workers", topicId: uuidToBytes(topicId), partition: 0 };
  const earlierEpoch = controller.brokerEpoch;
  const leaderEpoch = earlierEpoch + 1;
  const backlog = { offset: 1, length: 2, state: "backlog", deliveries: 0, notBeforeMs: 0, pausedUntilMs: 0, pauseMs: 0 } as const;
  controller.shareProgress = {
    progress: { ...place, end: 3, reset: 0, leaderEpoch: earlierEpoch, write: 1, origin: undefined },
    blocks: [{ ...place, ...encodeShareBlock(0, [backlog], 16) }],
  };
  const elected = controller.partition(topicId, 0, { leaderEpoch, partitionEpoch: 1, completeSinceEpoch: 0 });
  controller.commit({ case: "partition", value: elected });
  await host.clock.advance(100);
  const partitions = [{ ...place, leaderEpoch, locks: [{ offset: 2, deliveries: 1, leaderEpoch: earlierEpoch }] }];
  const { answer } = await client().call("shareReclaim", pb.ShareReclaimCall.create({ group: "workers", memberId: "one", partitions }));
  expect(answer).toMatchObject({ value: { partitions: [{ errorCode: 0, lost: [], finished: [] }] } });
});

test("a member gets its lock back although the new leader's first write was stored and then timed out", async () => {
  const { controller, topicId, host, client, kafkaClient } = await kafkaRig({ batches: 3 });
  // Deleting a record moves the log start past the group's stored progress. The new leader therefore writes updated progress to the
  // controllers as soon as it has loaded the stored progress.
  const topics = [{ name: "orders", partitions: [{ partitionIndex: 0, offset: 1 }] }];
  await kafkaClient.ask(kafka.apis.deleteRecords, 1, { topics, timeoutMs: 1000 });
  const place = { group: "workers", topicId: uuidToBytes(topicId), partition: 0 };
  const earlierEpoch = controller.brokerEpoch;
  const leaderEpoch = earlierEpoch + 1;
  controller.shareProgress = {
    progress: { ...place, end: 0, reset: 0, leaderEpoch: earlierEpoch, write: 1, origin: undefined },
    blocks: [],
  };
  const elected = controller.partition(topicId, 0, { leaderEpoch, partitionEpoch: 1, completeSinceEpoch: 0 });
  controller.commit({ case: "partition", value: elected });
  await host.clock.advance(100);
  const write = vi.spyOn(ProgressWriter.prototype, "write").mockImplementationOnce(async function (this: ProgressWriter, partition) {
    await this.write(partition);
    throw new ProtocolError("REQUEST_TIMED_OUT", "The response was lost");
  });
  onTestFinished(() => write.mockRestore());
  const partitions = [{ ...place, leaderEpoch, locks: [{ offset: 2, deliveries: 1, leaderEpoch: earlierEpoch }] }];
  const call = pb.ShareReclaimCall.create({ group: "workers", memberId: "one", partitions });
  await client().call("shareReclaim", call);
  const { answer } = await client().call("shareReclaim", call);
  expect(answer).toMatchObject({ value: { partitions: [{ errorCode: 0, lost: [], finished: [] }] } });
});
