import { expect, test } from "vitest";
import { limitArguments } from "./argument-limits.ts";

const numbers = (length: number) => Array.from({ length }, (_, at) => at);
const topics = numbers(10_000).map((at) => ({ topic: `t${at}` }));

test.each([
  ["describeTopics", "100001 items", 100_000, (count: number) => [numbers(count).map(String)]],
  ["describeConfigs", "1001 brokers", 1_000, (count: number) => [numbers(count).map((broker) => ({ broker }))]],
  ["describeConfigs", "1010000 pairs", 100, (count: number) => [topics, { names: numbers(count).map(String) }]],
  ["describeLogDirs", "1001 brokers", 1_000, (count: number) => [{ nodes: numbers(count) }]],
  ["setPasswords", "1001 users", 1_000, (count: number) => [numbers(count).map((at) => ({ name: `u${at}`, password: "p" }))]],
  ["setPasswords", "16385 iterations", 16_384, (iterations: number) => [[{ name: "u", password: "p", iterations }]]],
])("%s is accepted at its limit, and rejected with %s", (method, message, limit, argsOf) => {
  expect(() => limitArguments(method, argsOf(limit))).not.toThrow();
  expect(() => limitArguments(method, argsOf(limit + 1))).toThrow(message);
});
