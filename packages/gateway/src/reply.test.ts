import { expect, test } from "vitest";
import { optionsToParameters } from "./reply.ts";

test.each([
  ["use --format csv", "use format=csv"],
  [
    "--numbers stores them as numbers, and --no-numbers suppresses this hint",
    "numbers stores them as numbers, and no-numbers suppresses this hint",
  ],
])("the options in %j become the parameters of a URL", (message, rewritten) => {
  expect(optionsToParameters(message)).toBe(rewritten);
});
