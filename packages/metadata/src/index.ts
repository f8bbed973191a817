// The cluster's metadata, as brokers and controllers hold it in memory, and the authorization rules that use it.

export { aclKey, Acls, principalsOf, coversOperation, type AuthorizationRequest } from "./access/acls.ts";
export { type Requirement, requiredRights } from "./access/required-rights.ts";
export {
  type AuditedChange,
  auditEntry,
  changingCalls,
  isRightToChange,
  logAuditEntry,
  NOT_LISTED,
  quotaEntityText,
  topicOfSubject,
} from "./audit.ts";
export { hasAdministrator } from "./access/administrator.ts";
export { accessPolicy, decideAccess, decideAll, decideAny, isSuperUser, type AccessPolicy, type Verdict } from "./access/decide.ts";
export { exactAcl } from "./access/filter.ts";
export { isHost, parseAddress } from "./access/hosts.ts";
export { Credentials } from "./access/credentials.ts";
export { quotaKey, type QuotaLimit, Quotas } from "./access/quotas.ts";
export { ClusterImage } from "./cluster-image.ts";
export { clusterFacts, ClusterTables, isClusterRecord } from "./cluster-tables.ts";
export { isActive } from "./facts/brokers.ts";
export {
  areSettingsInitial,
  groupConfigAtLevel16,
  groupConfigRecord,
  groupSettingOf,
  initialSettingsAtLevel16,
} from "./facts/group-settings.ts";
export {
  type Change,
  type Fact,
  type FactChange,
  type FactKey,
  type FactHandler,
  type FactHandlers,
  Facts,
  putNested,
  setOrDelete,
  sortableNumber,
} from "./facts/facts.ts";
export type { Topic } from "./facts/topics.ts";
export type { ImageChange } from "./image-change.ts";
export { FULL_STOP_ADVICE, metadataVersions, type MetadataVersions } from "./metadata-version.ts";
export { bounds, type BoundUsage, nearLimits, usageOfFixed } from "./bounds.ts";
export { UNKNOWN_TRANSACTION_NUMBER } from "./unknown-number.ts";
export { decodeOutcomes, encodeOutcomes } from "./outcome-reply.ts";
export { majority, minInSync, replicationFactor } from "./min-in-sync.ts";
export type { SchemaCatalog, SchemaContent, StoredSchema, SubjectSettings, SubjectVersion } from "./schemas/catalog.ts";
export { type SchemaChange, SchemaChangeRefused, type SchemaChangeResult, type SchemaRefusal } from "./schemas/change.ts";
export { catalogLimits } from "./schemas/limits.ts";
export { contentBytes, type SchemaTables } from "./schemas/schema-tables.ts";
export { requireTopicDeletion } from "./topic-deletion.ts";
export { DiskSpace, isRunningOut } from "./balance/disk-space.ts";
export { type BalancePlan, movesOnlyOnCommand, type PlannedMove, planMoves } from "./balance/plan-moves.ts";
export { LEVEL_WITH_RELIEF, planRelief } from "./balance/plan-relief.ts";
export { previewBalance } from "./balance/preview.ts";
export { crowding, leastOf, type Site, siteOf, sitesOf } from "./balance/sites.ts";
export { isBalanceMove } from "./facts/balance.ts";
