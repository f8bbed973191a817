import { bounds, groupConfigRecord } from "@ottla/metadata";
import { ProtocolError } from "@ottla/protocol";
import { checkGroupConfig, describeGroupConfig, groupConfig } from "@ottla/settings";
import type { Context } from "../commands/context.ts";
import { checkGroupId } from "../groups/group-id.ts";
import type { ConfigTarget } from "./config-target.ts";

/**
 * How many groups may have settings. Limited because every node holds them in memory, and settings can be stored for groups that do not
 * exist.
 */
const MAX_GROUPS = bounds.group_settings.limit;

/** Gives AlterConfigs access to the settings of a group. A group may have settings before its first member joins. */
export function groupTarget({ entry, config }: Context, group: string): ConfigTarget {
  if (group === "")
    throw new ProtocolError("INVALID_REQUEST", "There are no cluster-wide group settings: name the group whose settings to change");
  checkGroupId(group);
  const { groupConfigs, groups } = entry.state;
  const configs = groupConfigs.of(group);
  return {
    record: (name, value) => groupConfigRecord(group, name, value),
    configs,
    // A group setting is stored under the name that the request gives it.
    storedName: (name) => name,
    check: checkGroupConfig,
    describe: () => describeGroupConfig(config, configs),
    // A deleted setting is removed; no other value is stored in its place.
    fallback: () => undefined,
    // No partition depends on a group's settings.
    partitions: () => [],
    // Checks all settings of the group as they will be after the change.
    checkTogether(after) {
      if (configs.size === 0 && after.size > 0 && groupConfigs.size >= MAX_GROUPS)
        throw new ProtocolError(
          "POLICY_VIOLATION",
          `Cannot set anything for group "${group}": ${MAX_GROUPS} groups have settings, which is the limit; delete the settings of groups that are no longer used`,
        );
      const { consumerSessionTimeoutMs: session, consumerHeartbeatIntervalMs: interval } = groupConfig(config, after);
      if (session <= interval)
        throw new ProtocolError(
          "INVALID_CONFIG",
          `Group "${group}" would lose every consumer between two heartbeats: consumer.session.timeout.ms=${session} must be more than consumer.heartbeat.interval.ms=${interval}`,
        );
    },
    // Called after the settings are written: gives the current members the new session timeout, in the same log entry.
    afterWrite() {
      const { consumerSessionTimeoutMs: sessionTimeoutMs } = groupConfig(config, groupConfigs.of(group));
      for (const member of [...(groups.get(group)?.members.values() ?? [])]) {
        // Members of the classic protocol, which have `protocols`, choose their timeout themselves.
        const isTimeoutOutdated =
          member.consumer !== undefined && member.protocols.length === 0 && member.sessionTimeoutMs !== sessionTimeoutMs;
        if (isTimeoutOutdated) entry.write({ case: "groupMember", value: { ...member, sessionTimeoutMs } });
      }
    },
  };
}
