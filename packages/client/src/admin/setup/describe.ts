import { isMirrorSetting, ownerOfStreamTopic, WILDCARD } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import { describeTarget } from "../access/quotas.ts";
import { escapeQuotaTarget } from "../access/words.ts";
import type { Admin } from "../admin.ts";
import type { ConfigEntry } from "../configs/api.ts";
import { nullIfRejected } from "../configs/estimate-deletion.ts";
import type { Setup, SetupOptions, TopicSetup } from "./api.ts";
import { clusterIdOf } from "./apply.ts";
import { describeDefaults } from "./defaults.ts";
import { describeGroups } from "./groups.ts";
import { keyOf, rightsOf, userOf } from "./rights.ts";
import { describeSettings, replicationFactors } from "./topics.ts";
import { readableValue } from "./values.ts";

/** The topics of Kafka's brokers, of other vendors and registries, and of Ottla's tools and libraries. */
const MADE_BY_ITSELF = [
  /^__(?:consumer_offsets|transaction_state|share_group_state|remote_log_metadata)$/,
  /^(?:_schemas$|__?confluent|__?redpanda|__amazon_msk)/,
  /^(?:__ottla_|ottla-(?:dead-letters-|schedule-|outbox-|send-back$|sent-back\.))/,
];
/** A stream application sets this on each topic of its own. Their names alone do not distinguish them from a user's topics. */
const STREAM_MARK = "message.timestamp.after.max.ms";

/** Implements `Admin.describeSetup`. */
export async function describeSetup(admin: Admin, cluster: Cluster, { registry, ...call }: SetupOptions): Promise<Setup> {
  const id = await clusterIdOf(cluster, call);
  const described = (await admin.describeTopics(undefined, call)).filter(
    ({ name }) => !MADE_BY_ITSELF.some((pattern) => pattern.test(name)),
  );
  const names = described.map(({ name }) => name);
  const entries = await describeSettings(admin, names, call);
  const factors = await replicationFactors(admin, cluster, described, call);
  const marked = names.filter((name) => STREAM_MARK in ownSettings(entries.get(name)));
  const applications = marked.flatMap((name) => ownerOfStreamTopic(name, "program") ?? []);
  const ofStreams = new Set(marked.filter((name) => applications.some((application) => name.startsWith(`${application}-`))));
  const subjects = names.flatMap((name) => [`${name}-key`, `${name}-value`]);
  const schemas = await registry?.latest(subjects, call.signal);
  const topics = sortedBy(described, ({ name }) => name).flatMap((topic): TopicSetup[] => {
    const { name } = topic;
    if (ofStreams.has(name)) return [];
    const [configs, key, value] = [ownSettings(entries.get(name)), schemas?.get(`${name}-key`), schemas?.get(`${name}-value`)];
    const layout = { name, partitions: topic.partitions.length, replicationFactor: factors.get(name) ?? 1 };
    return [{ ...layout, ...(Object.keys(configs).length > 0 && { configs }), ...(key && { key }), ...(value && { value }) }];
  });
  const { enabled, acls } = await admin.describeAcls({}, call);
  const byUser = Map.groupBy(sortedBy(acls, keyOf), ({ principal }) => userOf(principal));
  const users = [...byUser].flatMap(([user, own]) => (user === null ? [] : [[user, rightsOf(own)]]));
  // A quota for the literal name * limits nobody, but a set-up would read it as the default quota.
  const effective = (await admin.listQuotas(call)).filter(({ user, clientId }) => user !== WILDCARD && clientId !== WILDCARD);
  const quotas = sortedBy(effective, describeTarget).map(escapeQuotaTarget);
  // Some managed clusters do not describe their brokers.
  const defaults = await describeDefaults(admin, call).catch(nullIfRejected);
  const groups = await describeGroups(cluster, call);
  // Only a set-up with `users` notices a new user. But that field makes a test's cluster demand passwords, which an open cluster does not.
  const hasUsers = enabled || users.length > 0;
  return {
    cluster: id,
    ...(defaults && { defaults: readableSettings(new Map([...defaults.configured, ...defaults.chosen])) }),
    topics,
    ...(groups && {
      groups: Object.fromEntries(sortedBy([...groups], ([group]) => group).map(([group, own]) => [group, readableSettings(own)])),
    }),
    ...(hasUsers && { users: Object.fromEntries(users) }),
    ...(quotas.length > 0 && { quotas }),
  };
}

/** Mirrors, restores and moves of replicas keep their progress in settings, which nobody has chosen. */
function ownSettings(entries: readonly ConfigEntry[] = []): Record<string, string> {
  const isProgress = (name: string): boolean =>
    isMirrorSetting(name) || name === "retention.paused.until.ms" || name.endsWith(".throttled.replicas");
  const own = entries.filter(({ name, source }) => source === "topic" && !isProgress(name));
  return readableSettings(new Map(own.flatMap(({ name, value }) => (value === null ? [] : [[name, value]]))));
}

function readableSettings(settings: ReadonlyMap<string, string>): Record<string, string> {
  return Object.fromEntries(sortedBy([...settings], ([name]) => name).map(([name, value]) => [name, readableValue(name, value)]));
}

function sortedBy<T>(items: readonly T[], key: (item: T) => string): T[] {
  return items.toSorted((one, other) => (key(one) < key(other) ? -1 : 1));
}
