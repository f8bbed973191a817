import { defineApi } from "../api.ts";
import type { Infer, Input } from "../infer.ts";
import { array, bool, bytes, int16, int32, int8, nullable, since, string, struct, tagged, withDefault } from "../schema.ts";
import { NO_OPERATIONS, throttleTimeMs } from "./shared.ts";

/**
 * The calls of client.proto that Ottla's client may send inside a DescribeCluster request. They only read, and return the facts for the
 * cluster's verdict that Kafka's responses have no fields for, such as damaged records; the clients of a topic or ACL; a group's lag; and who
 * changed what.
 */
export const NATIVE_CALLS: ReadonlySet<string> = new Set([
  "describeAcls",
  "describeBackup",
  "describeBalance",
  "describeChanges",
  "describeCluster",
  "describeEvents",
  "describeLogDirs",
  "describeQuorum",
  "describeTopicClients",
  "describeTransactions",
  "explainAccess",
  "fetchOffsets",
]);

/** See KIP-700. New in version 1: the request chooses whether brokers or controllers are listed. 2: can include fenced brokers. */
const request = struct({
  includeClusterAuthorizedOperations: bool,
  // 1 lists brokers, 2 controllers. The last argument of `since` is the value in earlier versions.
  endpointType: since(1, int8, 1),
  includeFencedBrokers: since(2, bool),
  // Only Ottla has this field: a CallRequest with one of the `NATIVE_CALLS`, which the broker answers instead of the fields above.
  nativeCall: tagged(10_000, 0, nullable(bytes), null),
});

const response = struct({
  throttleTimeMs,
  errorCode: int16,
  errorMessage: withDefault(nullable(string), null),
  endpointType: since(1, int8, 1),
  clusterId: string,
  controllerId: withDefault(int32, -1),
  brokers: array(struct({ brokerId: int32, host: string, port: int32, rack: nullable(string), isFenced: since(2, bool) })),
  clusterAuthorizedOperations: withDefault(int32, NO_OPERATIONS),
  // The CallResponse to `nativeCall`.
  nativeAnswer: tagged(10_000, 0, nullable(bytes), null),
});

export const describeCluster = defineApi({ key: 60, name: "DescribeCluster", versions: [0, 2], flexibleFrom: 0, request, response });
export type DescribeClusterRequest = Infer<typeof request>;
export type DescribeClusterResponse = Input<typeof response>;
