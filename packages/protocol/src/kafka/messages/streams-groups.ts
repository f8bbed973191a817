import { defineApi } from "../api.ts";
import { array, bool, int16, int32, int64, int8, nullable, since, string, struct, uint16, until, withDefault } from "../schema.ts";
import { NO_OPERATIONS, throttleTimeMs } from "./shared.ts";

// The APIs of streams groups (KIP-1071), in which the group coordinator assigns the tasks of Kafka Streams.

const optionalString = withDefault(nullable(string), null);
const outcome = { throttleTimeMs, errorCode: int16, errorMessage: optionalString };

const keyValues = array(struct({ key: string, value: string }));
const endpoint = struct({ host: string, port: uint16 });
const tasks = array(struct({ subtopologyId: string, partitions: array(int32) }));
const optionalTasks = withDefault(nullable(tasks), null);
const taskOffsets = array(struct({ subtopologyId: string, partition: int32, offset: int64 }));
const internalTopics = array(struct({ name: string, partitions: int32, replicationFactor: int16, topicConfigs: keyValues }));
const partitionsByTopic = array(struct({ topic: string, partitions: array(int32) }));

const topologyNode = struct({
  name: string,
  nodeType: int8,
  sourceTopics: array(string),
  sinkTopic: optionalString,
  stores: array(string),
  successors: array(string),
});

/** The processors of a topology, for tools that show it (KIP-1331). */
const topologyDescription = struct({
  subtopologies: array(struct({ subtopologyId: string, nodes: array(topologyNode) })),
  globalStores: array(struct({ source: topologyNode, processor: topologyNode })),
});

const joiningSubtopology = struct({
  subtopologyId: string,
  sourceTopics: array(string),
  sourceTopicRegex: array(string),
  stateChangelogTopics: internalTopics,
  repartitionSinkTopics: array(string),
  repartitionSourceTopics: internalTopics,
  // Each number is an index into the subtopology's array of the same name.
  copartitionGroups: array(struct({ sourceTopics: array(int16), sourceTopicRegex: array(int16), repartitionSourceTopics: array(int16) })),
});

/** New in version 1: the coordinator can ask for the description of the topology, and the acceptable lag has 64 bits. */
export const streamsGroupHeartbeat = defineApi({
  key: 88,
  name: "StreamsGroupHeartbeat",
  versions: [0, 1],
  flexibleFrom: 0,
  request: struct({
    groupId: string,
    memberId: string,
    memberEpoch: int32,
    endpointInformationEpoch: withDefault(int32, 0),
    instanceId: optionalString,
    rackId: optionalString,
    rebalanceTimeoutMs: withDefault(int32, -1),
    topology: withDefault(nullable(struct({ epoch: int32, subtopologies: array(joiningSubtopology) })), null),
    activeTasks: optionalTasks,
    standbyTasks: optionalTasks,
    warmupTasks: optionalTasks,
    processId: optionalString,
    userEndpoint: withDefault(nullable(endpoint), null),
    clientTags: withDefault(nullable(keyValues), null),
    taskOffsets: withDefault(nullable(taskOffsets), null),
    taskEndOffsets: withDefault(nullable(taskOffsets), null),
    shutdownApplication: withDefault(bool, false),
  }),
  response: struct({
    ...outcome,
    memberId: withDefault(string, ""),
    memberEpoch: withDefault(int32, 0),
    heartbeatIntervalMs: withDefault(int32, 0),
    acceptableRecoveryLagLegacy: until(0, int32),
    taskOffsetIntervalMs: withDefault(int32, 0),
    acceptableRecoveryLag: since(1, int64, -1),
    status: withDefault(nullable(array(struct({ statusCode: int8, statusDetail: string }))), []),
    activeTasks: optionalTasks,
    standbyTasks: optionalTasks,
    warmupTasks: optionalTasks,
    topologyDescriptionRequired: since(1, bool),
    endpointInformationEpoch: withDefault(int32, 0),
    partitionsByUserEndpoint: withDefault(
      nullable(array(struct({ userEndpoint: endpoint, activePartitions: partitionsByTopic, standbyPartitions: partitionsByTopic }))),
      null,
    ),
  }),
});

const describedSubtopology = struct({
  subtopologyId: string,
  sourceTopics: array(string),
  repartitionSinkTopics: array(string),
  stateChangelogTopics: internalTopics,
  repartitionSourceTopics: internalTopics,
});

const assignment = struct({ activeTasks: tasks, standbyTasks: tasks, warmupTasks: tasks });

const describedMember = struct({
  memberId: string,
  memberEpoch: int32,
  instanceId: nullable(string),
  rackId: nullable(string),
  clientId: string,
  clientHost: string,
  topologyEpoch: int32,
  processId: string,
  userEndpoint: nullable(endpoint),
  clientTags: keyValues,
  taskOffsets,
  taskEndOffsets: taskOffsets,
  assignment,
  targetAssignment: assignment,
  isClassic: bool,
});

/** New in version 1: the description of the topology, and the name of the assignor. */
export const streamsGroupDescribe = defineApi({
  key: 89,
  name: "StreamsGroupDescribe",
  versions: [0, 1],
  flexibleFrom: 0,
  request: struct({ groupIds: array(string), includeAuthorizedOperations: bool, includeTopologyDescription: since(1, bool) }),
  response: struct({
    throttleTimeMs,
    groups: array(
      struct({
        errorCode: int16,
        errorMessage: optionalString,
        groupId: string,
        groupState: withDefault(string, ""),
        groupEpoch: withDefault(int32, 0),
        assignmentEpoch: withDefault(int32, 0),
        topology: withDefault(nullable(struct({ epoch: int32, subtopologies: nullable(array(describedSubtopology)) })), null),
        members: withDefault(array(describedMember), []),
        authorizedOperations: withDefault(int32, NO_OPERATIONS),
        topologyDescription: since(1, nullable(topologyDescription)),
        topologyDescriptionStatus: since(1, int8),
        assignorName: since(1, nullable(string)),
      }),
    ),
  }),
});

export const streamsGroupTopologyDescriptionUpdate = defineApi({
  key: 93,
  name: "StreamsGroupTopologyDescriptionUpdate",
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({ groupId: string, memberId: string, topologyEpoch: int32, topologyDescription }),
  response: struct(outcome),
});
