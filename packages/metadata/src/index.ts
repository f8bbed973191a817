export { aclKey, Acls, principalsOf, coversOperation, type AuthorizationRequest } from "./access/acls.ts";
export { type Needs, needs } from "./access/needs.ts";
export { hasAdministrator } from "./access/administrator.ts";
export { accessPolicy, decide, decideAny, isSuperUser, type AccessPolicy, type Verdict } from "./access/decide.ts";
export { exactAcl } from "./access/filter.ts";
export { isHost, parseAddress } from "./access/hosts.ts";
export { Credentials } from "./access/credentials.ts";
export { quotaKey, type QuotaLimit, Quotas } from "./access/quotas.ts";
export { ClusterImage } from "./cluster-image.ts";
export { clusterFacts, ClusterTables, isClusterRecord } from "./cluster-tables.ts";
export { isActive } from "./facts/brokers.ts";
export { groupConfigRecord } from "./facts/configs.ts";
export { type Change, type Fact, type FactChange, type FactKey, type FactRow, type FactRows, Facts, put, sortable } from "./facts/facts.ts";
export type { Topic } from "./facts/topics.ts";
export type { ImageChange } from "./image-change.ts";
export {
  LEVEL_OF_ACCESS,
  LEVEL_OF_CONSUMER_GROUPS,
  LEVEL_OF_GROUPS,
  LEVEL_OF_NUMBERED_TRANSACTIONS,
  LEVEL_OF_MANY_GROUPS,
  LEVEL_OF_SHARE_GROUPS,
  LEVEL_OF_TASKS,
  LEVEL_OF_TRANSACTIONS,
  metadataVersions,
  type MetadataVersions,
} from "./metadata-version.ts";
export { OFFSETS_PER_SHARE_BLOCK } from "./share-blocks.ts";
export { majority, minInSync, replicationFactor } from "./min-in-sync.ts";
