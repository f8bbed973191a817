import { expect, test } from "vitest";
import { checkGroupConfig } from "./group-config.ts";

test("an internal topic is refused as a dead-letter topic, as in Kafka", () => {
  const naming = (topic: string) => (): void => checkGroupConfig("errors.deadletterqueue.topic.name", topic);
  expect(naming("__failed")).toThrow(expect.objectContaining({ error: "INVALID_CONFIG" }));
  expect(naming("dlq.failed")).not.toThrow();
});
