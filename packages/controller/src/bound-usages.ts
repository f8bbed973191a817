import { type BoundUsage, usageOfFixed } from "@ottla/metadata";
import type { NodeConfig } from "@ottla/settings";
import type { State } from "./state/state.ts";

/** How much the state has of everything that grows. Brokers ask for this often, so each count must be known without a scan. */
export function boundUsages(state: State, config: NodeConfig): BoundUsage[] {
  const { schemas } = state;
  return [
    { name: "committed_offsets", used: state.offsets.count, limit: config.offsetsMaxCount },
    { name: "transactional_ids", used: state.transactions.count, limit: config.transactionalIdMaxCount },
    usageOfFixed("group_settings", state.groupConfigs.size),
    usageOfFixed("partitions", state.topics.partitionCount),
    usageOfFixed("acls", state.acls.size),
    usageOfFixed("quotas", state.quotas.size),
    usageOfFixed("users", state.credentials.userCount),
    usageOfFixed("schema_subjects", schemas.subjectCount),
    usageOfFixed("schema_versions", schemas.totals.versions),
    usageOfFixed("schema_bytes", schemas.totals.bytes),
  ];
}
