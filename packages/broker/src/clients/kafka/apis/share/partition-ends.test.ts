import { pb, type Uuid, uuidToBytes } from "@ottla/protocol";
import { expect, test } from "vitest";
import type { AskBroker } from "../../../../ask-broker.ts";
import { endOffsetsOf } from "./partition-ends.ts";
import { topicPartitionKey } from "./topic-partition-key.ts";

test("each end offset comes from the partition's leader, and a partition whose leader is missing or fails is left out", async () => {
  const id = "000102030405060708090a0b0c0d0e0f" as Uuid;
  const [self, other, failing, none] = [1, 2, 3, -1];
  const leaders = [self, other, failing, none, other];
  const askBroker: AskBroker = async (nodeId, _, parts) => {
    const { call } = pb.CallRequest.decode(Buffer.concat(parts));
    if (nodeId !== other || call.case !== "listOffsets") throw new Error("the broker is down");
    const partitions = call.value.partitions.map((each) => pb.ListedOffset.create({ ...each, offset: 100 + each.partition }));
    return pb.CallResponse.encode(pb.CallResponse.create({ answer: { case: "listOffsets", value: { partitions } } }));
  };
  const components = {
    askBroker,
    nodeId: self,
    image: { topic: () => ({ partitions: leaders.map((leader) => ({ leader })) }) },
    partitions: { get: () => ({ highWatermark: 7 }) },
  } as unknown as Parameters<typeof endOffsetsOf>[0];
  const ends = await endOffsetsOf(
    components,
    leaders.map((_, partition) => ({ topicId: uuidToBytes(id), partition })),
  );
  expect(leaders.map((_, partition) => ends.get(topicPartitionKey(id, partition)))).toEqual([7, 101, undefined, undefined, 104]);
});
