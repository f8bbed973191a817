import { errorName, pb, uuidToBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import { kafkaRig } from "../../clients/kafka/apis/kafka-client.test.kit.ts";

test("the retry of a release does not end the member's next delivery of the record", async () => {
  const rig = await kafkaRig({ batches: 1 });
  const client = rig.client();
  const member = { group: "workers", memberId: "one" };
  const at = { topicId: uuidToBytes(rig.topicId), partition: 0 };
  const fetch = () =>
    client.call("shareFetch", {
      ...member,
      maxWaitMs: 0,
      deliveryLimit: undefined,
      fetchId: 0,
      lostFetchIds: [],
      maxRecords: 1,
      maxBytes: 0,
      partitions: [at],
    });
  const release = async (deliveries: number): Promise<unknown> => {
    const outcomes = [pb.ShareOutcome.create({ kind: pb.ShareOutcome_Kind.RELEASE, deliveries })];
    const { answer } = await client.call(
      "shareAcknowledge",
      pb.ShareAcknowledgeCall.create({ ...member, partitions: [{ ...at, outcomes }] }),
    );
    return answer.case === "shareAcknowledge" && answer.value.partitions.map(({ errorCode }) => errorName(errorCode));
  };
  await fetch();
  expect(await release(1)).toEqual([]);
  await fetch();
  expect(await release(1)).toEqual(["INVALID_RECORD_STATE"]);
  expect(await release(2)).toEqual([]);
});
