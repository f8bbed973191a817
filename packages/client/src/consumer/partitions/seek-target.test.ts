import { expect, test } from "vitest";
import { checkTarget } from "../settings.ts";

test.each(["earliest", "42", 42n, null, undefined])("a seek to %s is rejected with a list of the valid targets", (target) => {
  expect(() => checkTarget(target as never)).toThrow(`${target}: use "beginning", "end", a number or { timestamp }`);
});
