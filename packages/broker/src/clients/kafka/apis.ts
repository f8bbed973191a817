import type { Components } from "../../operations/components.ts";
import type { Api } from "./api.ts";
import { alterReplicaLogDirs } from "./apis/cluster/alter-replica-log-dirs.ts";
import { apiVersions } from "./apis/cluster/api-versions.ts";
import {
  createDelegationToken,
  describeDelegationToken,
  expireDelegationToken,
  renewDelegationToken,
} from "./apis/cluster/delegation-tokens.ts";
import { describeCluster } from "./apis/cluster/describe-cluster.ts";
import { describeLogDirs } from "./apis/cluster/describe-log-dirs.ts";
import { describeQuorum } from "./apis/cluster/describe-quorum.ts";
import { addRaftVoter, removeRaftVoter } from "./apis/cluster/raft-voters.ts";
import { saslAuthenticate, saslHandshake } from "./apis/cluster/sasl.ts";
import { createAcls, deleteAcls, describeAcls } from "./apis/cluster/acls.ts";
import { alterClientQuotas, describeClientQuotas } from "./apis/cluster/client-quotas.ts";
import { alterUserScramCredentials, describeUserScramCredentials } from "./apis/cluster/scram-credentials.ts";
import { unregisterBroker } from "./apis/cluster/unregister-broker.ts";
import { unregisterController } from "./apis/cluster/unregister-controller.ts";
import { updateFeatures } from "./apis/cluster/update-features.ts";
import { consumerGroupDescribe } from "./apis/groups/consumer-group-describe.ts";
import { consumerGroupHeartbeat } from "./apis/groups/consumer-group-heartbeat.ts";
import { deleteGroups } from "./apis/groups/delete-groups.ts";
import { describeGroups } from "./apis/groups/describe-groups.ts";
import { findCoordinator } from "./apis/groups/find-coordinator.ts";
import { heartbeat } from "./apis/groups/heartbeat.ts";
import { joinGroup } from "./apis/groups/join-group.ts";
import { leaveGroup } from "./apis/groups/leave-group.ts";
import { listGroups } from "./apis/groups/list-groups.ts";
import { offsetCommit } from "./apis/groups/offset-commit.ts";
import { offsetDelete } from "./apis/groups/offset-delete.ts";
import { offsetFetch } from "./apis/groups/offset-fetch.ts";
import { streamsGroupDescribe, streamsGroupHeartbeat, streamsGroupTopologyDescriptionUpdate } from "./apis/groups/streams-groups.ts";
import { syncGroup } from "./apis/groups/sync-group.ts";
import { deleteRecords } from "./apis/records/delete-records.ts";
import { describeProducers } from "./apis/records/describe-producers.ts";
import { fetchApi } from "./apis/records/fetch.ts";
import { listOffsets } from "./apis/records/list-offsets.ts";
import { offsetForLeaderEpoch } from "./apis/records/offset-for-leader-epoch.ts";
import { produce } from "./apis/records/produce.ts";
import { shareGroupDescribe } from "./apis/share/share-group-describe.ts";
import { shareGroupHeartbeat } from "./apis/share/share-group-heartbeat.ts";
import { alterShareGroupOffsets, deleteShareGroupOffsets, describeShareGroupOffsets } from "./apis/share/share-group-offsets.ts";
import { shareGroupStateApis } from "./apis/share/share-group-state.ts";
import { shareRecordsApis } from "./apis/share/share-records.ts";
import { addOffsetsToTxn, addPartitionsToTxn } from "./apis/transactions/add-to-transaction.ts";
import { describeTransactions, listTransactions } from "./apis/transactions/describe-transactions.ts";
import { endTxn } from "./apis/transactions/end-txn.ts";
import { initProducerId } from "./apis/transactions/init-producer-id.ts";
import { txnOffsetCommit } from "./apis/transactions/txn-offset-commit.ts";
import { writeTxnMarkers } from "./apis/transactions/write-txn-markers.ts";
import { alterConfigs, incrementalAlterConfigs } from "./apis/configs/alter-configs.ts";
import { alterPartitionReassignments } from "./apis/topics/alter-partition-reassignments.ts";
import { createPartitions } from "./apis/topics/create-partitions.ts";
import { createTopics } from "./apis/topics/create-topics.ts";
import { deleteTopics } from "./apis/topics/delete-topics.ts";
import { describeConfigs } from "./apis/configs/describe-configs.ts";
import { listConfigResources } from "./apis/configs/list-config-resources.ts";
import { describeTopicPartitions } from "./apis/topics/describe-topic-partitions.ts";
import { electLeaders } from "./apis/topics/elect-leaders.ts";
import { listPartitionReassignments } from "./apis/topics/list-partition-reassignments.ts";
import { metadata } from "./apis/topics/metadata.ts";

/**
 * All supported APIs, which the broker lists in ApiVersions. Call this once for each broker: fetch sessions and share sessions belong to
 * the broker, and not to a connection.
 */
export function kafkaApis(components: Components<"clock" | "config" | "random" | "shareGroups">): ReadonlyMap<number, Api> {
  const records = [produce, fetchApi(components), listOffsets, deleteRecords, offsetForLeaderEpoch, describeProducers];
  const topics = [
    metadata,
    createTopics,
    deleteTopics,
    createPartitions,
    describeTopicPartitions,
    describeConfigs,
    listConfigResources,
    alterConfigs,
    incrementalAlterConfigs,
    electLeaders,
    alterPartitionReassignments,
    listPartitionReassignments,
  ];
  const groups = [
    findCoordinator,
    joinGroup,
    syncGroup,
    heartbeat,
    leaveGroup,
    offsetCommit,
    offsetFetch,
    offsetDelete,
    listGroups,
    describeGroups,
    deleteGroups,
    consumerGroupHeartbeat,
    consumerGroupDescribe,
    streamsGroupHeartbeat,
    streamsGroupDescribe,
    streamsGroupTopologyDescriptionUpdate,
  ];
  const shareGroups = [
    shareGroupHeartbeat,
    shareGroupDescribe,
    ...shareRecordsApis(components),
    describeShareGroupOffsets,
    alterShareGroupOffsets,
    deleteShareGroupOffsets,
    ...shareGroupStateApis,
  ];
  const cluster = [
    apiVersions,
    describeCluster,
    describeLogDirs,
    alterReplicaLogDirs,
    describeQuorum,
    updateFeatures,
    unregisterBroker,
    unregisterController,
    addRaftVoter,
    removeRaftVoter,
    saslHandshake,
    saslAuthenticate,
  ];
  const access = [
    describeAcls,
    createAcls,
    deleteAcls,
    describeClientQuotas,
    alterClientQuotas,
    describeUserScramCredentials,
    alterUserScramCredentials,
    createDelegationToken,
    renewDelegationToken,
    expireDelegationToken,
    describeDelegationToken,
  ];
  const transactions = [
    initProducerId,
    addPartitionsToTxn,
    addOffsetsToTxn,
    endTxn,
    txnOffsetCommit,
    writeTxnMarkers,
    listTransactions,
    describeTransactions,
  ];
  return new Map([...records, ...topics, ...groups, ...shareGroups, ...transactions, ...cluster, ...access].map((api) => [api.key, api]));
}
