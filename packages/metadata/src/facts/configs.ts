import { assert, pb, type Uuid } from "@ottla/protocol";
import type { ClusterTables } from "../cluster-tables.ts";
import { type FactKey, type FactHandlers, putNested } from "./facts.ts";

const noConfigs: ReadonlyMap<string, string> = new Map();

/** The dynamic settings of resources of one type (brokers or groups), by resource name. */
export class ResourceConfigs {
  readonly #byResource = new Map<string, Map<string, string>>();
  readonly #countByName = new Map<string, number>();

  /** How many resources have settings. */
  get size(): number {
    return this.#byResource.size;
  }

  /** How many resources have a setting with this name. */
  countWith(name: string): number {
    return this.#countByName.get(name) ?? 0;
  }

  /** The resources that have settings. */
  names(): Iterable<string> {
    return this.#byResource.keys();
  }

  of(resource: string): ReadonlyMap<string, string> {
    return this.#byResource.get(resource) ?? noConfigs;
  }

  set(resource: string, name: string, value: string | undefined): void {
    const count = this.countWith(name) + Number(value !== undefined) - Number(this.of(resource).has(name));
    if (count === 0) this.#countByName.delete(name);
    else this.#countByName.set(name, count);
    putNested(this.#byResource, resource, name, value ?? null);
  }
}

/**
 * The key under which a setting is kept in the metadata. The leading digit orders the kinds of records: a setting sorts after its broker or
 * topic.
 */
export function configKey(resourceType: number, resource: string, name: string): FactKey {
  return `5/config/${resourceType}/${resource}/${name}`;
}

/** How config records are keyed and applied to the metadata tables. A record without a value removes the setting. */
export const configFacts: FactHandlers<ClusterTables, "config"> = {
  config: {
    key: ({ resourceType, resource, name }) => configKey(resourceType, resource, name),
    // The value to keep under the key; null removes the key.
    next: (_, record) => (record.value === undefined ? null : record),
    updateTables({ value: record, after }, { topics, brokerConfigs, groupConfigs }) {
      const { resourceType, resource, name } = record;
      const groupSetting = groupSettingOf(record);
      if (resourceType === pb.ResourceType.RESOURCE_TOPIC) topics.setConfig(resource as Uuid, name, after?.value);
      else if (groupSetting) groupConfigs.set(groupSetting.group, groupSetting.name, after?.value);
      else {
        assert(
          resourceType === pb.ResourceType.RESOURCE_BROKER,
          `a setting has the unexpected resource type ${resourceType} (resource "${resource}")`,
        );
        brokerConfigs.set(resource, name, after?.value);
      }
    },
  },
};

const GROUP_PREFIX = "group ";

/**
 * Creates the record that sets or removes a setting of a group. It is encoded as a default for all brokers, under a name ("group <id>
 * <setting>") that no real setting has. Older versions store that default and ignore it, so settings of groups need no newer
 * metadata.version.
 */
export function groupConfigRecord(group: string, name: string, value: string | undefined): pb.ConfigRecord {
  return { resourceType: pb.ResourceType.RESOURCE_BROKER, resource: "", name: `${GROUP_PREFIX}${group} ${name}`, value };
}

/** The group and the name of the setting, for a record that sets a group's setting; null for any other record. */
export function groupSettingOf({ resource, name }: Pick<pb.ConfigRecord, "resource" | "name">): { group: string; name: string } | null {
  if (resource !== "" || !name.startsWith(GROUP_PREFIX)) return null;
  // A group id may contain spaces but a setting name cannot, so the last space separates them.
  const end = name.lastIndexOf(" ");
  return { group: name.slice(GROUP_PREFIX.length, end), name: name.slice(end + 1) };
}
