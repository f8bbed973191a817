import { expect, test } from "vitest";
import { topicFilter } from "./route.ts";

const topics = ["orders", "orders-retry", "payments", "_schemas", "__consumer_offsets", "_confluent-metrics", "_redpanda.audit"];

test.each<[string, string[], string[], string[]]>([
  ["without patterns, all topics but the internal ones are copied", [], [], ["orders", "orders-retry", "payments", "_schemas"]],
  ["a pattern must match the whole name", ["orders", "pay|retry"], [], ["orders"]],
  ["an exclusion wins", ["orders.*", "__.*"], [".*-retry", "__consumer_offsets"], ["orders"]],
  ["a wildcard does not include an internal topic", [".*metrics", ".*_offsets"], [], []],
  ["a pattern that spells the underscore includes an internal topic", ["payments|_confluent.*"], [], ["payments", "_confluent-metrics"]],
])("%s", (_, patterns, excluded, expected) => {
  expect(topics.filter(topicFilter(patterns, excluded))).toEqual(expected);
});
