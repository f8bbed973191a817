import { ProtocolError, type pb } from "@ottla/protocol";
import { alterQuotas } from "../access/alter-quotas.ts";
import { alterUsers } from "../access/alter-users.ts";
import { createAcls } from "../access/create-acls.ts";
import { deleteAcls } from "../access/delete-acls.ts";
import { requireClusterPermission } from "../access/require-right.ts";
import { decideAndRecord } from "../audit/audited-commands.ts";
import { describeChanges, recordChanges } from "../audit/history.ts";
import { alterBalance, describeBalance, describeDisks } from "../balance/commands.ts";
import { shutDownBroker } from "../brokers/fencing.ts";
import { removeBroker } from "../brokers/remove-broker.ts";
import { alterConfigs } from "../configs/alter-configs.ts";
import type { Context } from "./context.ts";
import { createPartitions } from "../topics/create-partitions.ts";
import { createTopics } from "../topics/create-topics.ts";
import { confirmDeletion, deleteTopics } from "../topics/delete-topics.ts";
import { describeEvents } from "../cluster/events.ts";
import { drainBroker } from "../brokers/drain-broker.ts";
import { electLeaders } from "../partitions/elect-leaders.ts";
import { updateFeatures } from "../cluster/update-features.ts";
import { alterPartitions } from "../partitions/alter-partitions.ts";
import { reportTruncations } from "../partitions/report-truncations.ts";
import { commitOffsets, commitTopicOffsets } from "../groups/commit-offsets.ts";
import { deleteGroups } from "../groups/delete-groups.ts";
import { deleteOffsets } from "../groups/delete-offsets.ts";
import { endSession } from "../groups/end-session.ts";
import { fetchOffsets } from "../groups/fetch-offsets.ts";
import { consumerHeartbeat } from "../groups/consumer/heartbeat.ts";
import { groupHistory } from "../groups/history.ts";
import { awaitGroup, joinGroup } from "../groups/join-group.ts";
import { describeGroups } from "../groups/describe-groups.ts";
import { leaveGroup } from "../groups/leave-group.ts";
import { heartbeatGroup, syncGroup } from "../groups/sync-group.ts";
import { readLeastOffset } from "../groups/least-offset.ts";
import { listShareTopics, readShareBacklogs } from "../groups/share/backlogs.ts";
import { shareHeartbeat } from "../groups/share/heartbeat.ts";
import { alterShareOffsets, describeShareOffsets } from "../groups/share/offsets.ts";
import { readShareProgress, writeShareProgress } from "../groups/share/progress.ts";
import { handleHeartbeats } from "../groups/heartbeats.ts";
import { listGroups } from "../groups/list-groups.ts";
import { allocateProducerIds } from "../producers/allocate-producer-ids.ts";
import { reassignPartitions } from "../partitions/reassign-partitions.ts";
import { alterReplicationFactor } from "../partitions/alter-replication-factor.ts";
import { changeVoters, describeQuorum } from "../cluster/voters.ts";
import { changeSchemas } from "../schemas/change-schemas.ts";
import { confirmMarkers } from "../transactions/confirm-markers.ts";
import { describeTransactions } from "../transactions/describe-transactions.ts";
import { abortTransaction, endTransaction } from "../transactions/end-transaction.ts";
import { reportBackup } from "../backup/report-backup.ts";
import { describeBackup } from "../backup/describe-backup.ts";
import { alterBackup } from "../backup/alter-backup.ts";
import { changeRemoteLogs } from "../backup/change-remote-logs.ts";
import { findOutcomes } from "../transactions/find-outcomes.ts";
import { initProducer } from "../transactions/init-producer.ts";
import { joinTransaction } from "../transactions/join-transaction.ts";

type AnyCommand = pb.Command["command"];
type AnyReply = pb.CommandReply["reply"];
/** All commands but registration, which alone may come from a broker that is not registered. */
type Kind = Exclude<NonNullable<AnyCommand["case"]>, "register">;
type CommandOf<K extends Kind> = Extract<AnyCommand, { case: K }>["value"];
type ReplyOf<K extends Kind> = Extract<AnyReply, { case: K }>["value"];

/**
 * The handler of each command that a broker sends to the controller. A handler, called a decision, reads the state and writes metadata
 * records. Unlike in Kafka, the controller is also the group coordinator and the transaction coordinator.
 * @throws ProtocolError that refuses the command
 */
const decisions: { readonly [K in Kind]: (context: Context, command: CommandOf<K>) => ReplyOf<K> } = {
  createTopics,
  deleteTopics,
  createPartitions,
  alterConfigs,
  allocateProducerIds,
  commitOffsets,
  commitTopicOffsets, // commitOffsets in a compact form, with arrays per topic
  fetchOffsets,
  listGroups,
  deleteGroups,
  deleteOffsets,
  confirmDeletion, // a broker has removed the logs of deleted topics
  shutdown: shutDownBroker, // a broker's controlled shutdown
  alterPartitions,
  reassignPartitions,
  electLeaders,
  drainBroker, // moves every replica off a broker
  alterBalance,
  describeBalance,
  describeDisks,
  removeBroker,
  alterReplicationFactor,
  changeVoters,
  updateFeatures,
  describeEvents, // the history of the cluster
  describeChanges, // who changed what
  recordChanges, // what a broker has changed or denied by itself
  describeQuorum,
  reportTruncations, // followers have truncated logs that diverged from their leaders'
  joinGroup,
  awaitGroup, // the second half of JoinGroup: waits until all members have joined
  syncGroup,
  heartbeatGroup, // the heartbeat of one member of a classic group
  heartbeats: handleHeartbeats, // a batch of heartbeats from group members that report no change
  leaveGroup,
  describeGroups,
  consumerHeartbeat,
  groupHistory,
  initProducer,
  joinTransaction, // Kafka's AddPartitionsToTxn and AddOffsetsToTxn
  endTransaction,
  confirmMarkers, // partitions have written a transaction's commit or abort marker
  describeTransactions,
  abortTransaction, // at an operator's request
  findOutcomes, // a partition's log may have lost transaction markers, so its leader asks how those transactions ended
  endSession, // removes a group member whose connection broke
  shareHeartbeat,
  readShareProgress, // which records a share group has finished
  writeShareProgress,
  listShareTopics,
  readShareBacklogs, // where the unfinished records of all share groups of a topic begin
  readLeastOffset, // which tombstones compaction must keep for consumer groups
  describeShareOffsets,
  alterShareOffsets,
  createAcls,
  deleteAcls,
  alterUsers,
  alterQuotas,
  changeSchemas,
  changeRemoteLogs,
  reportBackup,
  describeBackup,
  alterBackup,
};

/** Checks the requester's permission, runs the command's handler, and records what an administrator has changed.
 * @throws ProtocolError that refuses the command */
export function decide(context: Context, command: AnyCommand): AnyReply {
  // `case` is undefined for a command that this version does not know. "register" never gets here, because the caller handles it.
  if (command.case === undefined || command.case === "register")
    throw new ProtocolError(
      "UNSUPPORTED_VERSION",
      "This controller does not know the command; run brokers and controllers of the same version",
    );
  requireClusterPermission(context, command);
  const { case: kind, value } = command;
  const decision = decisions[kind] as (context: Context, command: unknown) => unknown;
  return { case: kind, value: decideAndRecord(context, command, () => decision(context, value)) } as AnyReply;
}
