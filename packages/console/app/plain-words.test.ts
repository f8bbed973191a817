import { expect, test } from "vitest";
import { inPlainWords } from "./plain-words.ts";

test.each([
  ['Cannot create topic "a": it exists [TOPIC_ALREADY_EXISTS]', 'Cannot create topic "a": it exists'],
  ["To send the dead letters anyway, use force", "To send the dead letters anyway, tick “Force”"],
  ["or use the option force, which Kafka's protocol lacks, or run: ottla topic alter", "or tick “Force”, or run ottla topic alter"],
  ['Line 2 has "use force" in column [A]', 'Line 2 has "use force" in column [A]'],
])("%s", (message, shown) => {
  expect(inPlainWords(message)).toBe(shown);
});
