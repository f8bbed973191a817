import { expect, test } from "vitest";
import { RequestError } from "./api.ts";
import { failureText } from "./outcome.ts";

const withStatus = (status: number): Error => new RequestError("refused", "No", status);

test.each([
  ["a refusal", withStatus(409), false],
  ["a check in the page", new Error("No"), false],
  ["a timeout in the cluster", withStatus(504), true],
  ["a broken connection to a broker", withStatus(503), true],
  ["a broken connection to the server", new RequestError("unreachable", "No"), true],
  ["a timeout in the page", new RequestError("timeout", "No"), true],
])("whether the user is warned that the change may have been applied after %s", (_, error, isWarned) => {
  expect(failureText(error)).toBe(isWarned ? "No. The change may have been applied, or may still be. Check before you try again." : "No");
});
