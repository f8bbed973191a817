import { errorName, kafka, pb } from "@ottla/protocol";
import { expect, test } from "vitest";
import { kafkaRig } from "../kafka-client.test.kit.ts";

const encoded = (call: pb.CallRequest["call"]): Uint8Array => pb.CallRequest.encode({ correlationId: 0, timeoutMs: 0, call });
const logDirs = (count: number): Uint8Array => {
  const partitions = Array.from({ length: count }, (_, partition) => ({ topicId: new Uint8Array(16), partition }));
  return encoded({ case: "describeLogDirs", value: { partitions } });
};

test.each([
  ["a call that reads", "NONE", logDirs(0)],
  ["a call that changes something", "UNSUPPORTED_VERSION", encoded({ case: "deleteGroups", value: pb.DeleteGroupsCall.create({}) })],
  ["no call", "UNSUPPORTED_VERSION", new Uint8Array(0)],
  ["other bytes", "INVALID_REQUEST", new Uint8Array([255])],
  ["a large call", "MESSAGE_TOO_LARGE", logDirs(1000)],
])("DescribeCluster with %s in its tagged field is answered with %s", async (_, error, nativeCall) => {
  const { kafkaClient } = await kafkaRig();
  const response = await kafkaClient.ask(kafka.apis.describeCluster, 2, { includeClusterAuthorizedOperations: false, nativeCall });
  expect([errorName(response.errorCode), response.nativeAnswer !== null]).toEqual([error, error === "NONE"]);
});
