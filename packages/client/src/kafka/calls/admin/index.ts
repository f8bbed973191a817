import type { Translations } from "../translation.ts";
import { createAcls, deleteAcls, describeAcls } from "./acls.ts";
import { changeVoters, describeCluster, describeQuorum, removeBroker, updateFeatures } from "./cluster.ts";
import { alterConfigs, describeConfigs } from "./configs.ts";
import { describeGroups } from "./describe-groups.ts";
import { deleteGroups, deleteOffsets, listGroups } from "./groups.ts";
import { alterQuotas, describeQuotas } from "./quotas.ts";
import { electLeaders, reassignPartitions } from "./replicas.ts";
import { createPartitions, createTopics, deleteRecords, deleteTopics } from "./topics.ts";
import { abortTransaction, describeTransactions } from "./transactions.ts";
import { alterUsers, describeUsers } from "./users.ts";

/** A number that Kafka does not tell is -1 in these answers, and a text or list is empty. */
export const adminCalls: Translations = {
  createTopics,
  deleteTopics,
  createPartitions,
  deleteRecords,
  describeConfigs,
  alterConfigs,
  listGroups,
  describeGroups,
  deleteGroups,
  deleteOffsets,
  describeTransactions,
  abortTransaction,
  describeCluster,
  describeQuorum,
  changeVoters,
  updateFeatures,
  removeBroker,
  reassignPartitions,
  electLeaders,
  describeAcls,
  createAcls,
  deleteAcls,
  describeUsers,
  alterUsers,
  describeQuotas,
  alterQuotas,
};
