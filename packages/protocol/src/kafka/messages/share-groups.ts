import { defineApi } from "../api.ts";
import type { Infer, Input } from "../infer.ts";
import { array, bool, int16, int32, nullable, string, struct, uuid, withDefault } from "../schema.ts";
import { NO_OPERATIONS, throttleTimeMs, topicIdPartitions } from "./shared.ts";

/** See KIP-932. A field that is null has not changed since the last heartbeat. Version 0 was removed from Kafka. */
const heartbeatRequest = struct({
  groupId: string,
  memberId: string,
  memberEpoch: int32,
  rackId: withDefault(nullable(string), null),
  subscribedTopicNames: withDefault(nullable(array(string)), null),
});

const heartbeatResponse = struct({
  throttleTimeMs,
  errorCode: int16,
  errorMessage: withDefault(nullable(string), null),
  memberId: withDefault(nullable(string), null),
  memberEpoch: int32,
  heartbeatIntervalMs: int32,
  assignment: withDefault(nullable(struct({ topicPartitions: topicIdPartitions })), null),
});

export const shareGroupHeartbeat = defineApi({
  key: 76,
  name: "ShareGroupHeartbeat",
  versions: [1, 1],
  flexibleFrom: 0,
  request: heartbeatRequest,
  response: heartbeatResponse,
});

const describeRequest = struct({ groupIds: array(string), includeAuthorizedOperations: bool });

const describeResponse = struct({
  throttleTimeMs,
  groups: array(
    struct({
      errorCode: int16,
      errorMessage: withDefault(nullable(string), null),
      groupId: string,
      groupState: string,
      groupEpoch: int32,
      assignmentEpoch: int32,
      assignorName: string,
      members: array(
        struct({
          memberId: string,
          rackId: withDefault(nullable(string), null),
          memberEpoch: int32,
          clientId: string,
          clientHost: string,
          subscribedTopicNames: array(string),
          assignment: struct({ topicPartitions: array(struct({ topicId: uuid, topicName: string, partitions: array(int32) })) }),
        }),
      ),
      // NO_OPERATIONS is the value for a client that has not asked for its authorized operations.
      authorizedOperations: withDefault(int32, NO_OPERATIONS),
    }),
  ),
});

export const shareGroupDescribe = defineApi({
  key: 77,
  name: "ShareGroupDescribe",
  versions: [1, 1],
  flexibleFrom: 0,
  request: describeRequest,
  response: describeResponse,
});
export type ShareGroupDescribeRequest = Infer<typeof describeRequest>;
export type ShareGroupDescribeResponse = Input<typeof describeResponse>;
