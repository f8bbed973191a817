import { kafka, type Uuid, uuidToText } from "@ottla/protocol";
import { expect, test } from "vitest";
import { ScriptedKafka } from "../testing/scripted-kafka.test.kit.ts";
import { isSameTopicId, NO_TOPIC_ID, TopicIds } from "./topic-ids.ts";

const [FIRST, SECOND] = ["1".repeat(32) as Uuid, "2".repeat(32) as Uuid];

test.each([
  [[NO_TOPIC_ID, FIRST, NO_TOPIC_ID], 1],
  [[FIRST, NO_TOPIC_ID, FIRST], 1],
  [[FIRST, NO_TOPIC_ID, SECOND], 2],
])("the ids %j, reported in turn for one topic name, count as %i distinct topics", (reported, count) => {
  const ids = new TopicIds();
  expect(new Set(reported.map((id) => ids.note("orders", id).id)).size).toBe(count);
});

test("an id that was stored before the cluster had topic ids still matches the topic of that name", () => {
  const stored = uuidToText(new TopicIds().note("orders", NO_TOPIC_ID).id);
  expect(isSameTopicId("orders", stored, uuidToText(FIRST))).toBe(true);
  expect(isSameTopicId("other", stored, uuidToText(FIRST))).toBe(false);
  expect(isSameTopicId("orders", uuidToText(SECOND), uuidToText(FIRST))).toBe(false);
});

test("without topic ids, a topic counts as recreated if its leader epoch stays lower than before", async () => {
  await using server = await ScriptedKafka.start();
  let leaderEpoch = 3;
  server.on(kafka.apis.metadata, () => ({
    brokers: [{ nodeId: 1, host: "kafka", port: 9092 }],
    clusterId: "one",
    controllerId: 1,
    topics: [
      {
        errorCode: 0,
        name: "orders",
        topicId: NO_TOPIC_ID,
        partitions: [{ errorCode: 0, partitionIndex: 0, leaderId: 1, leaderEpoch, replicaNodes: [1], isrNodes: [1] }],
      },
    ],
  }));
  server.acceptRecords();
  await server.run(server.client({ metadataMaxAgeMs: 1_000 }).producer().send("orders", { value: "a" }));
  const report = (epoch: number, durationMs: number): Promise<void> => ((leaderEpoch = epoch), server.host.clock.advance(durationMs));
  // A broker that lags for a while.
  await report(2, 8_000);
  await report(3, 2_000);
  await report(2, 8_000);
  expect(server.logged).toEqual([]);
  await report(0, 60_000);
  expect(server.logged).toEqual([expect.stringContaining("deleted and created again")]);
});
