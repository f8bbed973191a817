import { array, int16, int32, int8, nullable, string, struct, uint16, uuid, withDefault } from "../schema.ts";

// Fields and structs that several Kafka messages have in common.

export const throttleTimeMs = withDefault(int32, 0);

/** The bit set of authorized operations in a response to a client that has not asked for them. */
export const NO_OPERATIONS = -2147483648;

/** The leader that a client should ask instead (KIP-951). */
export const currentLeader = struct({ leaderId: withDefault(int32, -1), leaderEpoch: withDefault(int32, -1) });

/** The addresses of the leaders that the same response names. */
export const nodeEndpoints = array(struct({ nodeId: int32, host: string, port: int32, rack: withDefault(nullable(string), null) }));

export const topicPartitions = array(struct({ name: string, partitions: array(int32) }));
export const topicIdPartitions = array(struct({ topicId: uuid, partitions: array(int32) }));

/** The result for each partition of a request, such as an offset commit. */
export const partitionErrorCodes = array(struct({ partitionIndex: int32, errorCode: int16 }));

export const listeners = array(struct({ name: string, host: string, port: uint16 }));

export const quotaEntity = array(struct({ entityType: string, entityName: nullable(string) }));

/** The result for each resource whose configuration was to be changed. */
export const alterConfigResults = array(
  struct({ errorCode: int16, errorMessage: nullable(string), resourceType: int8, resourceName: string }),
);
