import { assert, pb, type Uuid } from "@ottla/protocol";
import type { ClusterTables } from "../cluster-tables.ts";
import { type FactKey, type FactHandlers, putNested } from "./facts.ts";
import { groupSettingKey, groupSettingOf, setGroupSetting } from "./group-settings.ts";

const noConfigs: ReadonlyMap<string, string> = new Map();

/** The dynamic settings of resources of one type (brokers or groups), by resource name. */
export class ResourceConfigs {
  readonly #byResource = new Map<string, Map<string, string>>();

  /** How many resources have settings. */
  get size(): number {
    return this.#byResource.size;
  }

  /** The resources that have settings. */
  names(): Iterable<string> {
    return this.#byResource.keys();
  }

  of(resource: string): ReadonlyMap<string, string> {
    return this.#byResource.get(resource) ?? noConfigs;
  }

  set(resource: string, name: string, value: string | undefined): void {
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
    key: ({ resourceType, resource, name }) =>
      resourceType === pb.ResourceType.RESOURCE_GROUP ? groupSettingKey(resource, name) : configKey(resourceType, resource, name),
    // The value to keep under the key; null removes the key.
    next: (_, record) => (record.value === undefined ? null : record),
    updateTables({ value: record, after }, tables) {
      const { topics, brokerConfigs } = tables;
      const { resourceType, resource, name } = record;
      const groupSetting = groupSettingOf(record);
      if (resourceType === pb.ResourceType.RESOURCE_TOPIC) topics.setConfig(resource as Uuid, name, after?.value);
      else if (groupSetting) setGroupSetting(tables, groupSetting.group, groupSetting.name, after?.value);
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
