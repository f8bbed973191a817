// Works out which limits a change of settings tightens. This file asks no broker.
import type { ConfigChanges, ConfigEntry } from "./api.ts";

/** The topic settings that decide which records are kept. Each has a default among the broker settings, with the prefix `log.`. */
export const keepingSettings = ["cleanup.policy", "retention.ms", "retention.bytes"] as const;
export type KeepingSetting = (typeof keepingSettings)[number];

/** Null stands for a default that the cluster does not show. */
export type NewValues = Partial<Record<KeepingSetting, string | null>>;

/** The limits that become stricter. Infinity for one that does not. */
export interface Tightening {
  readonly ms: number;
  readonly bytes: number;
  readonly startsCompaction: boolean;
  readonly hasUnknownDefault: boolean;
}

type Entries = readonly Pick<ConfigEntry, "name" | "value" | "source">[];

export function valueOf(entries: Entries, name: string): string | null {
  return entries.find((entry) => entry.name === name)?.value ?? null;
}

/** The names under which a change may set a topic setting, or its default. */
function namesOf(name: KeepingSetting, { resource }: ConfigChanges): string[] {
  return "topic" in resource ? [name] : [name, `log.${name}`];
}

export function changesKeeping(change: ConfigChanges): boolean {
  const changed = { ...change.set, ...change.append, ...change.subtract };
  return keepingSettings.some((name) => namesOf(name, change).some((each) => each in changed));
}

/** The values that a change gives to a topic. A change of a broker leaves alone what the topic has set itself.
 * @param defaults what applies to a topic that loses its own value */
export function newValuesOf(change: ConfigChanges, current: Entries, defaults: NewValues): NewValues {
  const isOfTopic = "topic" in change.resource;
  const values: NewValues = {};
  for (const name of keepingSettings) {
    const isOwn = current.some((entry) => entry.name === name && entry.source === "topic");
    if (isOwn && !isOfTopic) continue;
    for (const given of namesOf(name, change)) {
      const [set, appended, subtracted] = [change.set?.[given], change.append?.[given], change.subtract?.[given]];
      if (typeof set === "string") values[name] = set;
      else if (set === null && !isOfTopic) values[name] = null;
      else if (set === null && isOwn) values[name] = defaults[name] ?? null;
      else if (appended !== undefined || subtracted !== undefined) {
        const items = [...itemsOf(valueOf(current, name)), ...itemsOf(appended)];
        values[name] = items.filter((item) => !itemsOf(subtracted).includes(item)).join();
      }
    }
  }
  return values;
}

/** The defaults of topics in the settings of a broker. */
export function defaultsOf(broker: Entries): NewValues {
  // Apache Kafka shows the retention only in the unit in which it was set.
  const coarser = Object.entries({ minutes: 60_000, hours: 3_600_000 }).flatMap(([unit, unitMs]) => {
    const value = valueOf(broker, `log.retention.${unit}`);
    return value === null ? [] : String(Number(value) * unitMs);
  });
  return {
    "cleanup.policy": valueOf(broker, "log.cleanup.policy"),
    "retention.ms": valueOf(broker, "log.retention.ms") ?? coarser[0] ?? null,
    "retention.bytes": valueOf(broker, "log.retention.bytes"),
  };
}

/** @param defaultKeepsJobs whether the default retention may spare unfinished jobs of this topic, which a retention that is set does not
 * @returns null if the topic keeps all that it keeps now */
export function tighteningOf(current: Entries, values: NewValues, defaultKeepsJobs: boolean): Tightening | null {
  // A mirror deletes only what its source has deleted.
  if ((valueOf(current, "mirror.source") ?? "") !== "") return null;
  const before = limitsOf((name) => valueOf(current, name));
  const after = limitsOf((name) => values[name] ?? valueOf(current, name));
  const hasDefaultRetention = current.some(({ name, source }) => name === "retention.ms" && source === "default");
  const endsHold = defaultKeepsJobs && hasDefaultRetention && values["retention.ms"] !== undefined;
  const ms = after.ms < before.ms || endsHold ? after.ms : Infinity;
  const bytes = after.bytes < before.bytes ? after.bytes : Infinity;
  const startsCompaction = after.compacts && !before.compacts;
  const hasUnknownDefault = values["cleanup.policy"] === null || (after.deletes && Object.values(values).includes(null));
  return ms < Infinity || bytes < Infinity || startsCompaction || hasUnknownDefault
    ? { ms, bytes, startsCompaction, hasUnknownDefault }
    : null;
}

function limitsOf(get: (name: KeepingSetting) => string | null): { ms: number; bytes: number; deletes: boolean; compacts: boolean } {
  const policies = itemsOf(get("cleanup.policy"));
  const deletes = policies.includes("delete");
  const limit = (name: KeepingSetting): number => {
    const value = Number(get(name) ?? -1);
    return deletes && value >= 0 ? value : Infinity;
  };
  return { ms: limit("retention.ms"), bytes: limit("retention.bytes"), deletes, compacts: policies.includes("compact") };
}

function itemsOf(list: string | null | undefined): string[] {
  return (list ?? "").split(",").flatMap((item) => item.trim() || []);
}
