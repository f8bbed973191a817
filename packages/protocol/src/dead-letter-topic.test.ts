import { expect, test } from "vitest";
import { defaultDeadLetterTopic } from "./dead-letter-topic.ts";

test("every group gets a valid dead-letter topic that collides with that of no similar group", () => {
  const imitation = defaultDeadLetterTopic("a/b").replace("ottla-dead-letters-", "");
  const groups = ["a_b", "a.b", "a/b", "a b", imitation, "邮件", "订单", `${"x".repeat(300)}1`, `${"x".repeat(300)}2`];
  const topics = groups.map(defaultDeadLetterTopic);
  for (const topic of topics) expect(topic).toMatch(/^[\w.-]{1,249}$/);
  expect(new Set(topics.map((topic) => topic.replaceAll(".", "_"))).size).toBe(groups.length);
  expect(topics[0]).toBe("ottla-dead-letters-a_b");
});
