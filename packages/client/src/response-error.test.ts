import { type ErrorName, errors } from "@ottla/protocol";
import { expect, test } from "vitest";
import { errorOfResponse } from "./response-error.ts";

const detailsIn = (error: ErrorName, errorMessage: string) => errorOfResponse({ errorCode: errors[error].code, errorMessage }).details;

test.each([
  ["GROUP", 'User:CN=a b,O=c may not read group "my group"', ["User:CN=a b,O=c", "read", "group", "my group"]],
  ["TOPIC", "User:ann may not read topic with id AAAAAAAAAAAAAAAAAAAAAQ", ["User:ann", "read", "topic", ""]],
  ["CLUSTER", 'User:ann may not write to any topic (and User:ann may not idempotentWrite cluster "c")', ["User:ann", "write", "topic", ""]],
] as const)("%s_AUTHORIZATION_FAILED names the missing permission even if the response has only a message", (kind, message, fields) => {
  const [principal, operation, resourceType, resource] = fields;
  expect(detailsIn(`${kind}_AUTHORIZATION_FAILED`, message)).toEqual({
    missingPermission: { principal, operation, resourceType, resource },
  });
});

test("another error that quotes a denial has no details", () => {
  expect(detailsIn("INVALID_CONFIG", 'User:ann may not write topic "orders"')).toBeUndefined();
});
