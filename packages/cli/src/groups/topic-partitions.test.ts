import { expect, test } from "vitest";
import { parseTopics } from "./topic-partitions.ts";

test("--topic takes a topic name, or a name with a list of partitions", () => {
  expect(parseTopics("--topic", ["orders", "payments:0,2-3"])).toEqual([
    "orders",
    { topic: "payments", partition: 0 },
    { topic: "payments", partition: 2 },
    { topic: "payments", partition: 3 },
  ]);
});

test.each([":1", "orders:", "orders:a", "orders:3-1", "orders:1:2", "orders:0-99999999"])("%j is refused", (text) => {
  expect(() => parseTopics("--topic", [text])).toThrow(`--topic is "${text}"; expected a topic, or some of its partitions`);
});
