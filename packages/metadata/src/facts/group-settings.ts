// The settings of groups, and the mark of a share group whose settings all come from its first member.
//
// Up to metadata.version 16 a group's setting is stored as a default for all brokers, with the name "group ID NAME", and the mark as one
// more such setting. The records of level 17 have the same keys, so each of them replaces its earlier form.
import { pb } from "@ottla/protocol";
import type { ClusterTables } from "../cluster-tables.ts";
import { type FactHandlers, type FactKey, setOrDelete } from "./facts.ts";

const { RESOURCE_BROKER, RESOURCE_GROUP } = pb.ResourceType;
const GROUP_PREFIX = "group ";
/** The name of the mark up to level 16. Its value is `changedMs`, a space, and {@link textOf} the settings. */
const MARK = "ottla.initial.settings";

export interface InitialSettings {
  /** When the group was created or deleted. */
  readonly changedMs: number;
  /** Only a mark up to level 16 has it. Some builds changed the settings and left that mark, which then no longer holds. */
  readonly onlyFor?: string;
}

/** Creates the record that sets or removes a setting of a group. */
export function groupConfigRecord(group: string, name: string, value: string | undefined): pb.ConfigRecord {
  return { resourceType: RESOURCE_GROUP, resource: group, name, value };
}

/** Whether all settings of the group come from its first member. */
export function areSettingsInitial(tables: ClusterTables, group: string): boolean {
  const mark = tables.initialSettings.get(group);
  return mark !== undefined && (mark.onlyFor === undefined || mark.onlyFor === textOf(tables, group));
}

export const initialSettingsFacts: FactHandlers<ClusterTables, "initialSettings" | "removeInitialSettings"> = {
  initialSettings: {
    key: ({ group }) => groupSettingKey(group, MARK),
    updateTables: ({ value: { group }, after }, { initialSettings }) => setOrDelete(initialSettings, group, after),
  },
  removeInitialSettings: ({ group }) => [groupSettingKey(group, MARK)],
};

export function groupSettingKey(group: string, name: string): FactKey {
  return `5/config/${RESOURCE_BROKER}//${GROUP_PREFIX}${group} ${name}`;
}

/** The group and the name of the setting, for a record that sets a group's setting; null for any other record. */
export function groupSettingOf({ resourceType, resource, name }: pb.ConfigRecord): { group: string; name: string } | null {
  if (resourceType === RESOURCE_GROUP) return { group: resource, name };
  if (resource !== "" || !name.startsWith(GROUP_PREFIX)) return null;
  // A group id may contain spaces but a setting name cannot, so the last space separates them.
  const end = name.lastIndexOf(" ");
  return { group: name.slice(GROUP_PREFIX.length, end), name: name.slice(end + 1) };
}

export function setGroupSetting(tables: ClusterTables, group: string, name: string, value: string | undefined): void {
  if (name !== MARK) tables.groupConfigs.set(group, name, value);
  else if (value === undefined) tables.initialSettings.delete(group);
  else tables.initialSettings.set(group, { changedMs: Number.parseInt(value), onlyFor: value.replace(/^\d+ /, "") });
}

export function groupConfigAtLevel16(record: pb.ConfigRecord): pb.ConfigRecord {
  const { resourceType, resource, name, value } = record;
  if (resourceType !== RESOURCE_GROUP) return record;
  return { resourceType: RESOURCE_BROKER, resource: "", name: `${GROUP_PREFIX}${resource} ${name}`, value };
}

/** @param changedMs undefined to remove the mark */
export function initialSettingsAtLevel16(tables: ClusterTables, group: string, changedMs: number | undefined): pb.ConfigRecord {
  const value = changedMs === undefined ? undefined : `${changedMs} ${textOf(tables, group)}`;
  return groupConfigAtLevel16(groupConfigRecord(group, MARK, value));
}

function textOf({ groupConfigs }: ClusterTables, group: string): string {
  return Array.from(groupConfigs.of(group), ([name, value]) => `${name}=${value}`)
    .sort()
    .join();
}
