import { errors } from "@ottla/protocol";
import { expect, test } from "vitest";
import { callerInReleasedReason, detailsInReleasedMessage, isReleasedRejectionOfGroupConfigs } from "./released-messages.ts";

// The texts in this file are what released nodes send. Never update them.

test.each([
  ["TOPIC", 'User:alice may not write topic "orders"', ["User:alice", "write", "topic", "orders"]],
  ["GROUP", 'User:CN=a b,O=c may not read group "my group"', ["User:CN=a b,O=c", "read", "group", "my group"]],
  ["TRANSACTIONAL_ID", 'User:alice may not write transactionalId "t"', ["User:alice", "write", "transactionalId", "t"]],
  [
    "CLUSTER",
    'User:ANONYMOUS may not alterConfigs cluster "kafka-cluster"',
    ["User:ANONYMOUS", "alterConfigs", "cluster", "kafka-cluster"],
  ],
  ["TOPIC", "User:alice may not read topic with id AAAAAAAAAAAAAAAAAAAAAQ", ["User:alice", "read", "topic", ""]],
  [
    "CLUSTER",
    'User:alice may not write to any topic (and User:alice may not idempotentWrite cluster "kafka-cluster")',
    ["User:alice", "write", "topic", ""],
  ],
] as const)(
  "the missing permission is parsed from a released broker's %s_AUTHORIZATION_FAILED: %s",
  (kind, message, [principal, operation, resourceType, resource]) => {
    expect(detailsInReleasedMessage(`${kind}_AUTHORIZATION_FAILED`, message)).toEqual({
      missingPermission: { principal, operation, resourceType, resource },
    });
  },
);

test("another error that quotes a denial has no details", () => {
  expect(detailsInReleasedMessage("INVALID_CONFIG", 'User:alice may not write topic "orders"')).toBeUndefined();
});

test("the range of damaged offsets is parsed from a released broker's message", () => {
  const message = "Cannot read offsets 3 to 7 of log t-0: their bytes in 0.log are damaged. Offsets before and after them can be read.";
  expect(detailsInReleasedMessage("KAFKA_STORAGE_ERROR", message)).toEqual({ damagedOffsets: { fromOffset: 3, untilOffset: 8 } });
});

test("a feature level is parsed as unsupported only if the message says that no node supports it", () => {
  const details = (why: string) => detailsInReleasedMessage("FEATURE_UPDATE_FAILED", `Cannot change metadata.version from 8 to 9: ${why}`);
  expect(details("no node supports it; controller 1 supports 1 to 8")).toEqual({ unsupportedLevel: { level: 9 } });
  expect(details("controller 1 supports 1 to 8; upgrade it first, or remove it if it is gone")).toBeUndefined();
});

test.each([
  ["User:bob at 10.0.0.7 may not describe topic '*': no rule allows it. Allow it with: ottla acl allow bob describe 'topic:*'", "User:bob"],
  ["User:bob may do this on some resources of this type", "User:bob"],
  [" may not describe topic '*': no rule allows it", undefined],
])("the principal, if there is one, is parsed from the reason %j", (reason, caller) => {
  expect(callerInReleasedReason(reason)).toBe(caller);
});

test.each([
  ["Cannot describe settings of resources of type 32: topics are 2, brokers 4", true],
  ["Cannot alter the settings of a resource of type 32: topics are 2, brokers 4", true],
  ["Cannot alter the settings of a resource of type 3: topics are 2, brokers 4, groups 32", false],
])("a released broker's lack of group settings is recognized only by its own messages: %s", (errorMessage, isRejection) => {
  expect(isReleasedRejectionOfGroupConfigs({ errorCode: errors.INVALID_REQUEST.code, errorMessage })).toBe(isRejection);
});
