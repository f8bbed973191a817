import { groupConfigRecord } from "@ottla/metadata";
import { ottlaCommand, ProtocolError } from "@ottla/protocol";
import { checkGroupConfig, describeGroupConfig, groupConfig, groupLimits } from "@ottla/settings";
import type { Context } from "../commands/context.ts";
import { checkGroupId } from "../groups/group-id.ts";
import type { State } from "../state/state.ts";
import type { ConfigTarget } from "./config-target.ts";
import { configuredGroupCount, isConfigured, markAsConfigured } from "./initial-group-settings.ts";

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
      if (after.size > 0 && !isConfigured(entry.state, group)) requireRoom(entry.state, group, groupLimits(config).configuredGroups);
      const { consumerSessionTimeoutMs: session, consumerHeartbeatIntervalMs: interval } = groupConfig(config, after);
      if (session <= interval)
        throw new ProtocolError(
          "INVALID_CONFIG",
          `Group "${group}" would lose every consumer between two heartbeats: consumer.session.timeout.ms=${session} must be more than consumer.heartbeat.interval.ms=${interval}`,
        );
    },
    // Called after the settings are written: gives the current members the new session timeout, in the same log entry.
    afterWrite() {
      markAsConfigured(entry, group);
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

/** Every node holds the settings of groups in memory, and settings can be stored for groups that do not exist.
 * @throws ProtocolError POLICY_VIOLATION */
function requireRoom(state: State, group: string, limit: number): void {
  const count = configuredGroupCount(state);
  if (count < limit) return;
  const isUnused = (id: string): boolean => isConfigured(state, id) && !state.groups.get(id) && !state.offsets.ofGroup(id);
  const unused = [...state.groupConfigs.names()].find(isUnused);
  const example = unused === undefined ? "" : `, such as "${unused}", which does not exist`;
  throw new ProtocolError(
    "POLICY_VIOLATION",
    `Cannot set anything for group "${group}": ${count} groups have settings, and the limit is ${limit}; remove the settings of groups that are no longer used${example}: ${ottlaCommand("group config", [unused ?? "GROUP"], ["--reset"])}`,
  );
}
