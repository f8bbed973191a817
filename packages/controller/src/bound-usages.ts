import { type BoundUsage, usageOfFixed } from "@ottla/metadata";
import { groupLimits, type NodeConfig } from "@ottla/settings";
import { configuredGroupCount } from "./configs/initial-group-settings.ts";
import { consumerGroupCount, memberCount, shareProgressCount } from "./groups/limits.ts";
import type { ShareMembers } from "./groups/share/members.ts";
import type { State } from "./state/state.ts";

/** How much the state has of everything that grows. Brokers ask for this often, so each count must be known without a scan. */
export function boundUsages(state: State, shareMembers: Pick<ShareMembers, "count">, config: NodeConfig): BoundUsage[] {
  const { schemas } = state;
  const limits = groupLimits(config);
  return [
    { name: "committed_offsets", used: state.offsets.count, limit: config.offsetsMaxCount },
    { name: "transactional_ids", used: state.transactions.count, limit: config.transactionalIdMaxCount },
    { name: "consumer_groups", used: consumerGroupCount(state), limit: limits.consumerGroups },
    { name: "group_members", used: memberCount(state, shareMembers), limit: limits.members },
    { name: "group_history", used: state.groups.olderEventCount, limit: limits.historyEvents },
    { name: "share_groups", used: state.groups.shareGroupCount, limit: limits.shareGroups },
    { name: "share_progress", used: shareProgressCount(state), limit: limits.shareProgress },
    { name: "group_settings", used: configuredGroupCount(state), limit: limits.configuredGroups },
    usageOfFixed("partitions", state.topics.partitionCount),
    usageOfFixed("acls", state.acls.size),
    usageOfFixed("quotas", state.quotas.size),
    usageOfFixed("users", state.credentials.userCount),
    usageOfFixed("schema_subjects", schemas.subjectCount),
    usageOfFixed("schema_versions", schemas.totals.versions),
    usageOfFixed("schema_bytes", schemas.totals.bytes),
  ];
}
