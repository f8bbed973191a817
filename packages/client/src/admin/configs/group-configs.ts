import { pb, ProtocolError } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { countdown } from "../call-options.ts";
import type { GroupConfigEntry } from "../groups/api.ts";
import { requireSuccess } from "../results.ts";
import { toAlteration, toConfigEntry } from "./configs.ts";
import { waitForConfigs } from "./propagation.ts";

const type = pb.ResourceType.RESOURCE_GROUP;
const label = ({ name }: { readonly name: string }): string => `group "${name}"`;

export async function describeGroupConfigs(cluster: Cluster, group: string, limits: CallLimits): Promise<GroupConfigEntry[]> {
  if (group === "") throw new ProtocolError("INVALID_REQUEST", "There are no settings for all groups at once: name a group");
  return (await describe(cluster, group, limits)).get(group) ?? [];
}

/** Describes the groups whose settings an administrator has changed. Inherited settings may be missing. */
export function describeConfiguredGroups(cluster: Cluster, limits: CallLimits): Promise<Map<string, GroupConfigEntry[]>> {
  return describe(cluster, "", limits);
}

async function describe(cluster: Cluster, group: string, limits: CallLimits): Promise<Map<string, GroupConfigEntry[]>> {
  const value = { resources: [{ type, name: group, keys: [] }] };
  const { resources } = await cluster.call("describeConfigs", { case: "describeConfigs", value }, limits);
  return new Map(requireSuccess("describe the settings of", resources, label).map(({ name, configs }) => [name, configs.map(toEntry)]));
}

function toEntry(config: pb.DescribedConfig): GroupConfigEntry {
  const { source, ...entry } = toConfigEntry(config);
  if (config.source === pb.ConfigSource.SOURCE_GROUP) return { ...entry, source: "group" };
  return { ...entry, source: source === "default" ? "default" : "node" };
}

export async function alterGroupConfigs(
  cluster: Cluster,
  group: string,
  set: Readonly<Record<string, string | null>>,
  validateOnly: boolean,
  limits: CallLimits,
): Promise<void> {
  const remaining = countdown(cluster, limits);
  const changes = Object.entries(set).map(toAlteration);
  const value = { resources: [{ type, name: group, replace: false, changes }], validateOnly };
  const { resources } = await cluster.call("alterConfigs", { case: "alterConfigs", value }, limits);
  requireSuccess("alter the settings of", resources, label);
  if (!validateOnly) await waitForConfigs(cluster, value.resources, remaining());
}
