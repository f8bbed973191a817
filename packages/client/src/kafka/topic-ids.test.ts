import { type Uuid, uuidToText } from "@ottla/protocol";
import { expect, test } from "vitest";
import { isSameTopicId, NO_TOPIC_ID, TopicIds } from "./topic-ids.ts";

const [FIRST, SECOND] = ["1".repeat(32) as Uuid, "2".repeat(32) as Uuid];

test.each([
  [[NO_TOPIC_ID, FIRST, NO_TOPIC_ID], 1],
  [[FIRST, NO_TOPIC_ID, FIRST], 1],
  [[FIRST, NO_TOPIC_ID, SECOND], 2],
])("a topic that brokers report with the ids %j is %i topics", (reported, count) => {
  const ids = new TopicIds();
  expect(new Set(reported.map((id) => ids.note("orders", id).id)).size).toBe(count);
});

test("an id that was stored before the cluster had topic ids fits the topic of that name", () => {
  const stored = uuidToText(new TopicIds().note("orders", NO_TOPIC_ID).id);
  expect(isSameTopicId("orders", stored, uuidToText(FIRST))).toBe(true);
  expect(isSameTopicId("other", stored, uuidToText(FIRST))).toBe(false);
  expect(isSameTopicId("orders", uuidToText(SECOND), uuidToText(FIRST))).toBe(false);
});
