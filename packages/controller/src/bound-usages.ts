import type { BoundUsage } from "@ottla/metadata";
import { groupLimits, metadataLimits, type NodeConfig } from "@ottla/settings";
import { configuredGroupCount } from "./configs/initial-group-settings.ts";
import { consumerGroupCount, memberCount, shareProgressCount } from "./groups/limits.ts";
import type { ShareMembers } from "./groups/share/members.ts";
import type { State } from "./state/state.ts";

/** How much the state has of everything that grows. Brokers ask for this often, so each count must be known without a scan. */
export function boundUsages(state: State, shareMembers: Pick<ShareMembers, "count">, config: NodeConfig): BoundUsage[] {
  const { schemas } = state;
  const limits = groupLimits(config);
  const stored = metadataLimits(config);
  return [
    { name: "committed_offsets", used: state.offsets.count, limit: config.offsetsMaxCount },
    { name: "offset_metadata_bytes", used: state.offsets.metadataBytes, limit: stored.offsetMetadataBytes },
    { name: "transactional_ids", used: state.transactions.count, limit: config.transactionalIdMaxCount },
    { name: "consumer_groups", used: consumerGroupCount(state), limit: limits.consumerGroups },
    { name: "group_members", used: memberCount(state, shareMembers), limit: limits.members },
    { name: "group_history", used: state.groups.olderEventCount, limit: limits.historyEvents },
    { name: "share_groups", used: state.groups.shareGroupCount, limit: limits.shareGroups },
    { name: "share_progress", used: shareProgressCount(state), limit: limits.shareProgress },
    { name: "group_settings", used: configuredGroupCount(state), limit: limits.configuredGroups },
    { name: "partitions", used: state.topics.partitionCount, limit: stored.partitions },
    { name: "acls", used: state.acls.size, limit: stored.acls },
    { name: "quotas", used: state.quotas.size, limit: stored.quotas },
    { name: "users", used: state.credentials.userCount, limit: stored.users },
    { name: "schema_subjects", used: schemas.subjectCount, limit: stored.schemaSubjects },
    { name: "schema_versions", used: schemas.totals.versions, limit: stored.schemaVersions },
    { name: "schema_bytes", used: schemas.totals.bytes, limit: stored.schemaBytes },
  ];
}
