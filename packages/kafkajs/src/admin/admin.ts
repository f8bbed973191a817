import type { Admin, AdminConfig } from "../api/admin.ts";
import { Session, type Shared } from "../session/session.ts";
import { createAcls, deleteAcls, describeAcls } from "./acls.ts";
import type { Call } from "./call.ts";
import { alterConfigs, describeConfigs } from "./configs.ts";
import { deleteGroups, describeGroups, fetchOffsets, listGroups, resetOffsets, setOffsets } from "./groups.ts";
import { describeCluster, fetchTopicMetadata, listTopics } from "./metadata.ts";
import { deleteTopicRecords, fetchTopicOffsets, fetchTopicOffsetsByTimestamp } from "./offsets.ts";
import { alterReassignments, listReassignments } from "./reassignments.ts";
import { createPartitions, createTopics, deleteTopics } from "./topics.ts";

const ACL_FIELDS = ["resourceType", "resourceName", "resourcePatternType", "principal", "host", "operation", "permissionType"];

export function createAdmin(shared: Shared, config: AdminConfig): Admin {
  shared.ignored.check(config, ["retry"]);
  const session = new Session("admin", shared, { retry: config.retry ?? {} });
  const limits = { timeoutMs: session.timeoutMs };

  /** @param options the known properties of the first argument */
  function method<A extends unknown[], R>(run: (call: Call, ...given: A) => Promise<R>, options?: string[]): (...given: A) => Promise<R> {
    return (...given) => {
      if (options) shared.ignored.check(given[0] ?? {}, options);
      return session.call((connection) => run({ ...connection, session, limits }, ...given));
    };
  }

  return {
    ...session.instrumentation,
    connect: () => session.connect(),
    disconnect: () => session.disconnect(),
    describeCluster: method(describeCluster),
    listTopics: method(listTopics),
    fetchTopicMetadata: method(fetchTopicMetadata, ["topics"]),
    createTopics: method(createTopics, ["topics", "timeout", "validateOnly", "waitForLeaders"]),
    createPartitions: method(createPartitions, ["topicPartitions", "timeout", "validateOnly"]),
    deleteTopics: method(deleteTopics, ["topics", "timeout"]),
    alterPartitionReassignments: method(alterReassignments, ["topics", "timeout"]),
    listPartitionReassignments: method(listReassignments, ["topics", "timeout"]),
    fetchTopicOffsets: method(fetchTopicOffsets),
    fetchTopicOffsetsByTimestamp: method(fetchTopicOffsetsByTimestamp),
    deleteTopicRecords: method(deleteTopicRecords, ["topic", "partitions"]),
    listGroups: method(listGroups),
    describeGroups: method(describeGroups),
    deleteGroups: method(deleteGroups),
    fetchOffsets: method(fetchOffsets, ["groupId", "topics", "resolveOffsets"]),
    setOffsets: method(setOffsets, ["groupId", "topic", "partitions"]),
    resetOffsets: method(resetOffsets, ["groupId", "topic", "earliest"]),
    describeConfigs: method(describeConfigs, ["resources", "includeSynonyms"]),
    alterConfigs: method(alterConfigs, ["resources", "validateOnly"]),
    createAcls: method(createAcls, ["acl"]),
    describeAcls: method(describeAcls, ACL_FIELDS),
    deleteAcls: method(deleteAcls, ["filters"]),
  };
}
