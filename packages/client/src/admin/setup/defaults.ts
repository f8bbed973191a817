// The settings for all brokers together, which topics inherit.
import { describeDeletion } from "@ottla/protocol";
import type { Admin } from "../admin.ts";
import type { CallOptions } from "../call-options.ts";
import type { ConfigEntry } from "../configs/api.ts";
import { defaultsOf, keepingSettings } from "../configs/kept-records.ts";
import type { Setup, SetupChange, TopicSetup } from "./api.ts";
import { describeAnyBroker, type Planning, validate } from "./planning.ts";
import { TIERING } from "./topics.ts";
import { describeSetting, describeSettingChanges, differentFrom, isSameValue, type PlainSetting, plainSettings } from "./values.ts";

const ALL_BROKERS = { broker: "default" } as const;
/** The broker settings whose name is not simply the name of the matching topic setting with a prefix such as `log.`. */
const RENAMED: ReadonlyMap<string, string> = new Map([
  ["segment.ms", "log.roll.ms"],
  ["max.message.bytes", "message.max.bytes"],
  ["min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio"],
]);

interface Defaults {
  /** The default settings for all brokers that are stored in the cluster's metadata, by name. */
  readonly stored: ReadonlyMap<string, string>;
  /** The stored settings, except those that only repeat a built-in default, as some do in every cluster. */
  readonly chosen: ReadonlyMap<string, string>;
  /** The settings in a broker's own configuration that decide which records are kept. A rebuilt cluster must not lose them. */
  readonly configured: ReadonlyMap<string, string>;
  readonly broker: readonly ConfigEntry[];
}

export async function describeDefaults(admin: Admin, call: CallOptions): Promise<Defaults> {
  const [described, broker] = await Promise.all([admin.describeConfigs([ALL_BROKERS], call), describeAnyBroker(admin, call)]);
  const stored = new Map(described.flatMap(({ configs }) => configs).flatMap(({ name, value }) => (value === null ? [] : [[name, value]])));
  const sourceOf = (name: string): string | undefined => broker.find((entry) => entry.name === name)?.source;
  // A retention that is set deletes unfinished jobs, which the same value as a built-in default does not.
  const chosen = new Map([...stored].filter(([name]) => name === "log.retention.ms" || sourceOf(name) !== "default"));
  const inherited = Object.entries(defaultsOf(broker.filter(({ source }) => source === "static")));
  const configured = new Map(inherited.flatMap(([name, value]) => (value ? [[`log.${name}`, value.replace(/^-\d+$/, "-1")]] : [])));
  return { stored, chosen, configured, broker };
}

export async function planDefaults(planning: Planning, { defaults, partial }: Setup, topics: readonly TopicSetup[]): Promise<void> {
  if (defaults === undefined) return;
  const { admin, cluster, call, problems, skipped, steps } = planning;
  const { stored, chosen, configured, broker } = await describeDefaults(admin, call);
  // Kafka 4 stores this default by itself, and does not let anybody remove it.
  const isBuiltIn = (name: string): boolean => !cluster.isOttla && name === "min.insync.replicas";
  for (const [name, value] of partial ? [] : chosen)
    if (!Object.hasOwn(defaults, name) && !isBuiltIn(name))
      skipped.push(`The default ${name}=${describeSetting(name, value)} is not in the set-up. Add it, or remove it with the value null`);
  // Ottla also stores a default under the name of its topic setting, but never describes it so. The difference would remain forever.
  for (const name of Object.keys(defaults)) {
    const meant = RENAMED.get(name) ?? broker.find((entry) => [`log.${name}`, `log.cleaner.${name}`].includes(entry.name))?.name;
    if (meant !== undefined) problems.push(`${name} is a setting of topics. Its default is called ${meant}`);
  }
  const present = new Map([...configured, ...stored]);
  const different = differentFrom(present, plainSettings("the defaults", defaults)).filter(
    ([name, value]) => value !== null || chosen.has(name),
  );
  if (different.length === 0) return;
  const change = [{ resource: ALL_BROKERS, set: Object.fromEntries(different) }];
  const isValid = await validate(planning, admin.alterConfigs(change, { ...call, validateOnly: true }));
  const text = `Change the defaults: ${describeSettingChanges(different, (name) => describeSetting(name, present.get(name)))}`;
  const endsTiering = isSameValue(stored.get(TIERING) ?? "", "true") && different.some(([name]) => name === TIERING);
  const risk = endsTiering ? `Turning off ${TIERING} deletes the records that are only in the object store.` : null;
  const deletions = isValid ? await findDeletions(planning, different, topics) : [];
  steps.push({ changes: [{ kind: "defaults", name: "", text, risk }, ...deletions], run: () => admin.alterConfigs(change, call) });
}

/** @returns a change for each topic that loses records through the new defaults */
async function findDeletions(
  { admin, call }: Planning,
  different: readonly PlainSetting[],
  topics: readonly TopicSetup[],
): Promise<SetupChange[]> {
  const changed = keepingSettings.flatMap((name) => different.flatMap(([each, value]) => (each === `log.${name}` ? { name, value } : [])));
  const estimates = await admin.estimateDeletion([{ resource: ALL_BROKERS, set: Object.fromEntries(different) }], call);
  const byTopic = new Map(estimates.map((estimate) => [estimate.topic, estimate]));
  // The estimate of deleted records uses the topics' present settings, although the set-up changes those before the defaults.
  const existing = new Set(changed.length === 0 ? [] : await admin.listTopics(call));
  for (const { name: topic, configs = {} } of topics.filter(({ name }) => existing.has(name))) {
    if (changed.every(({ name }) => (configs[name] ?? null) !== null)) byTopic.delete(topic);
    const inherited = changed.filter(({ name }) => configs[name] === null);
    if (inherited.length === 0 || byTopic.has(topic)) continue;
    const set = Object.fromEntries(inherited.map(({ name, value }) => [name, value]));
    for (const estimate of await admin.estimateDeletion([{ resource: { topic }, set }], call)) byTopic.set(topic, estimate);
  }
  return Array.from(byTopic, ([name, deletion]) => ({
    kind: "setting",
    name,
    text: `Let topic "${name}" inherit the new defaults`,
    risk: describeDeletion(deletion),
    deletion,
  }));
}
