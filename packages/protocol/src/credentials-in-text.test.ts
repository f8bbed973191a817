import { expect, test } from "vitest";
import { withoutCredentials } from "./credentials-in-text.ts";

test.each([
  ["ann:pass@word@host:9092", "[hidden]@host:9092"],
  ["1@a:9095,https://ann:password@b:9095", "1@a:9095,https://[hidden]@b:9095"],
  ["1@a:9095,2@b:9095", "1@a:9095,2@b:9095"],
  ["https://host/keys?signature=1", "https://host/keys?[hidden]"],
])("%s is shown as %s", (text, shown) => {
  expect(withoutCredentials(text)).toBe(shown);
});

// A client can send such a text as the value of a setting. With quadratic time, this test would take minutes.
test.each([":", "://", "?", "key ", "-----BEGIN "])("a long run of %j does not stall the process", (part) => {
  const text = part.repeat(1_000_000);
  expect(withoutCredentials(text)).toHaveLength(text.length);
});
