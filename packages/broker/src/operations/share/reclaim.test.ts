import { errorName, limits, pb, uuidToBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { kafkaRig } from "../../clients/kafka/apis/kafka-client.test.kit.ts";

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
