// The first member of a share group brings settings, which outlast the group. Programs that create and delete share groups would pile them
// up. But the settings that an administrator has chosen must never be dropped, and may be stored before their group exists. To tell the
// two apart, a group whose settings all come from a member has an `InitialSettingsRecord`.
import { areSettingsInitial, groupConfigRecord } from "@ottla/metadata";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";

/** Stores the settings of a new share group's first member, except those that the group has already. */
export function writeInitialSettings(entry: PendingEntry, group: string, settings: ReadonlyMap<string, string>): void {
  const { groupConfigs } = entry.state;
  const isUnconfigured = groupConfigs.of(group).size === 0 || areSettingsInitial(entry.state, group);
  for (const [name, value] of settings) if (!groupConfigs.of(group).has(name)) write(entry, group, name, value);
  if (isUnconfigured && settings.size > 0) markAsInitial(entry, group);
}

/** Call this when an administrator has changed a group's settings, which are then never dropped. */
export function markAsConfigured(entry: PendingEntry, group: string): void {
  if (entry.state.initialSettings.has(group)) entry.write({ case: "removeInitialSettings", value: { group } });
}

export function isConfigured({ groupConfigs, initialSettings }: State, group: string): boolean {
  return groupConfigs.of(group).size > 0 && !initialSettings.has(group);
}

/** How many groups have settings that are never dropped. */
export function configuredGroupCount({ groupConfigs, initialSettings }: State): number {
  return groupConfigs.size - initialSettings.size;
}

/**
 * Call this when share groups were deleted. Of all deleted groups that have only the settings of their first member, the `keptCount` that
 * were deleted last keep them. The others are new groups to their next member, which brings its own settings.
 */
export function dropSettingsOfDeletedGroups(entry: PendingEntry, justDeleted: readonly string[], keptCount: number): void {
  const { groupConfigs, groups, initialSettings } = entry.state;
  for (const group of justDeleted) if (areSettingsInitial(entry.state, group)) markAsInitial(entry, group);
  if (initialSettings.size <= keptCount) return;
  const deleted = [...initialSettings].filter(([group]) => !groups.get(group));
  // A state that is far over the limit shrinks in steps, because an entry of the log must fit one message.
  const surplus = Math.min(deleted.length - keptCount, justDeleted.length + 100);
  if (surplus <= 0) return;
  for (const [group] of deleted.sort(([, one], [, other]) => one.changedMs - other.changedMs).slice(0, surplus)) {
    if (areSettingsInitial(entry.state, group)) for (const name of [...groupConfigs.of(group).keys()]) write(entry, group, name, undefined);
    entry.write({ case: "removeInitialSettings", value: { group } });
  }
}

function markAsInitial(entry: PendingEntry, group: string): void {
  entry.write({ case: "initialSettings", value: { group, changedMs: Math.floor(entry.decidedAtMs) } });
}

function write(entry: PendingEntry, group: string, name: string, value: string | undefined): void {
  entry.write({ case: "config", value: groupConfigRecord(group, name, value) });
}
