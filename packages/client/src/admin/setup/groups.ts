import type { Cluster } from "../../connection/cluster.ts";
import { callLimits, type CallOptions } from "../call-options.ts";
import { nullIfRejected } from "../configs/estimate-deletion.ts";
import { describeConfiguredGroups } from "../configs/group-configs.ts";
import type { GroupConfigEntry } from "../groups/api.ts";
import type { Setup } from "./api.ts";
import { type Planning, validate } from "./planning.ts";
import { describeSetting, describeSettingChanges, differentFrom, plainSettings } from "./values.ts";

/** The first worker of a share group sets these settings by itself, if the group lacks them. */
const SET_BY_WORKERS = new Set(["share.auto.offset.reset", "share.isolation.level", "share.order", "share.delivery.count.limit"]);

/**
 * Returns, for each group, the settings that an administrator has set on it, without inherited ones; null if this user cannot list them.
 */
export async function describeGroups(cluster: Cluster, call: CallOptions): Promise<Map<string, Map<string, string>> | null> {
  const described = await describeConfiguredGroups(cluster, callLimits(call)).catch(nullIfRejected);
  if (described === null) return null;
  return new Map(Array.from(described, ([group, entries]) => [group, ownOf(entries)] as const).filter(([, own]) => own.size > 0));
}

export async function planGroups(planning: Planning, { groups, partial }: Setup): Promise<void> {
  if (groups === undefined) return;
  const { admin, cluster, call, skipped, warnings, steps } = planning;
  const configured = partial ? [] : await describeGroups(cluster, call);
  if (configured === null) warnings.push("It is unknown whether groups that the set-up does not name have settings");
  for (const [group, own] of configured ?? []) {
    const named = Object.hasOwn(groups, group) ? groups[group] : undefined;
    const others = [...own].filter(([name]) => named === undefined || !(Object.hasOwn(named, name) || SET_BY_WORKERS.has(name)));
    const listed = others.map(([name, value]) => `${name}=${describeSetting(name, value)}`).join(", ");
    if (listed !== "")
      skipped.push(`Group "${group}" has settings that are not in the set-up: ${listed}. Add them, or remove them with the value null`);
  }
  for (const [group, configs] of Object.entries(groups)) {
    const own = ownOf(await admin.describeGroupConfigs(group, call));
    const different = differentFrom(own, plainSettings(`group "${group}"`, configs));
    if (different.length === 0) continue;
    const set = Object.fromEntries(different);
    await validate(planning, admin.alterGroupConfigs(group, set, { ...call, validateOnly: true }));
    const text = `Change group "${group}": ${describeSettingChanges(different, (name) => describeSetting(name, own.get(name)))}`;
    const keepsAny = [...new Map([...own, ...different]).values()].some((value) => value !== null);
    const adds = { group_settings: Number(keepsAny) - Number(own.size > 0) };
    steps.push({ changes: [{ kind: "group", name: group, text, risk: null }], adds, run: () => admin.alterGroupConfigs(group, set, call) });
  }
}

function ownOf(entries: readonly GroupConfigEntry[]): Map<string, string> {
  return new Map(entries.flatMap(({ name, value, source }) => (source === "group" && value !== null ? [[name, value]] : [])));
}
