// The first member of a share group brings settings, which outlast the group. Programs that create and delete share groups would pile them
// up. But the settings that an administrator has chosen must never be dropped, and may be stored before their group exists. To tell the
// two apart, a group whose settings all come from a member has a note among its settings. Controllers of every release store that note, and
// nothing shows it to clients. It repeats the settings, because an older controller changes them without removing the note.
import { groupConfigRecord } from "@ottla/metadata";
import type { PendingEntry } from "../state/pending-entry.ts";
import type { State } from "../state/state.ts";

/** The name of the note. Its value is the time at which the group was created or deleted, a space, and {@link textOf} the settings. */
const NOTE = "ottla.initial.settings";

type Settings = ReadonlyMap<string, string>;

export function withoutNote(settings: Settings): Settings {
  return settings.has(NOTE) ? new Map([...settings].filter(([name]) => name !== NOTE)) : settings;
}

/** Stores the settings of a new share group's first member, except those that the group has already. */
export function writeInitialSettings(entry: PendingEntry, group: string, settings: Settings): void {
  const { groupConfigs } = entry.state;
  const isUnconfigured = groupConfigs.of(group).size === 0 || areInitial(groupConfigs.of(group));
  for (const [name, value] of settings) if (!groupConfigs.of(group).has(name)) write(entry, group, name, value);
  if (isUnconfigured && settings.size > 0) writeNote(entry, group);
}

/** Call this when an administrator has changed a group's settings, which are then never dropped. */
export function markAsConfigured(entry: PendingEntry, group: string): void {
  if (entry.state.groupConfigs.of(group).has(NOTE)) write(entry, group, NOTE, undefined);
}

export function isConfigured({ groupConfigs }: State, group: string): boolean {
  const settings = groupConfigs.of(group);
  return settings.size > 0 && !settings.has(NOTE);
}

/** How many groups have settings that are never dropped. */
export function configuredGroupCount({ groupConfigs }: State): number {
  return groupConfigs.size - groupConfigs.countWith(NOTE);
}

/**
 * Call this when share groups were deleted. Of all deleted groups that have only the settings of their first member, the `keptCount` that
 * were deleted last keep them. The others are new groups to their next member, which brings its own settings.
 */
export function dropSettingsOfDeletedGroups(entry: PendingEntry, justDeleted: readonly string[], keptCount: number): void {
  const { groupConfigs, groups } = entry.state;
  for (const group of justDeleted) if (areInitial(groupConfigs.of(group))) writeNote(entry, group);
  if (groupConfigs.countWith(NOTE) <= keptCount) return;
  const deleted: { group: string; deletedMs: number }[] = [];
  for (const group of groupConfigs.names()) {
    const note = groupConfigs.of(group).get(NOTE);
    if (note !== undefined && !groups.get(group)) deleted.push({ group, deletedMs: Number.parseInt(note) });
  }
  // A state that is far over the limit shrinks in steps, because an entry of the log must fit one message.
  const surplus = Math.min(deleted.length - keptCount, justDeleted.length + 100);
  if (surplus <= 0) return;
  for (const { group } of deleted.sort((one, other) => one.deletedMs - other.deletedMs).slice(0, surplus)) {
    const settings = groupConfigs.of(group);
    if (areInitial(settings)) for (const name of [...settings.keys()]) write(entry, group, name, undefined);
    else markAsConfigured(entry, group);
  }
}

function areInitial(settings: Settings): boolean {
  return settings.get(NOTE)?.replace(/^\d+ /, "") === textOf(settings);
}

function textOf(settings: Settings): string {
  return Array.from(withoutNote(settings), ([name, value]) => `${name}=${value}`)
    .sort()
    .join();
}

function writeNote(entry: PendingEntry, group: string): void {
  write(entry, group, NOTE, `${Math.floor(entry.decidedAtMs)} ${textOf(entry.state.groupConfigs.of(group))}`);
}

function write(entry: PendingEntry, group: string, name: string, value: string | undefined): void {
  entry.write({ case: "config", value: groupConfigRecord(group, name, value) });
}
