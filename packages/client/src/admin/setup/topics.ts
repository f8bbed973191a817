import { describeDeletion, didYouMean, ProtocolError } from "@ottla/protocol";
import { splitBySize } from "@ottla/runtime";
import type { Cluster } from "../../connection/cluster.ts";
import { AdminError } from "../../errors.ts";
import type { Admin } from "../admin.ts";
import type { CallOptions } from "../call-options.ts";
import type { ConfigEntry } from "../configs/api.ts";
import { nullIfRejected } from "../configs/estimate-deletion.ts";
import { keepingSettings } from "../configs/kept-records.ts";
import type { TopicDescription } from "../topics/api.ts";
import { type SetupChange, SetupError, type TopicSetup } from "./api.ts";
import { type Planning, validate } from "./planning.ts";
import { describeSetting, describeSettingChanges, isSameValue, type PlainSetting, plainSettings, readableValue } from "./values.ts";

const TOPICS_PER_REQUEST = 100;
export const TIERING = "remote.storage.enable";

export async function planTopics(planning: Planning, topics: readonly TopicSetup[]): Promise<void> {
  const { admin, cluster, call, problems } = planning;
  const existing = new Map((topics.length === 0 ? [] : await admin.describeTopics(undefined, call)).map((topic) => [topic.name, topic]));
  const configured = topics.filter((topic) => existing.has(topic.name) && settingsOf(topic).length > 0).map(({ name }) => name);
  const entries = await describeSettings(admin, configured, call);
  const missing = topics.filter(({ name }) => !existing.has(name));
  if (missing.length > 0) await rejectHidden(planning, missing);
  const withFactor = topics.flatMap(({ name, replicationFactor }) => (replicationFactor === undefined ? [] : (existing.get(name) ?? [])));
  const factors = await replicationFactors(admin, cluster, withFactor, call);
  // A dry run compares a new topic only with those that exist.
  for (const alike of Map.groupBy(missing, ({ name }) => name.replaceAll(".", "_")).values())
    if (alike.length > 1)
      problems.push(
        `The topics ${alike.map(({ name }) => `"${name}"`).join(" and ")} differ only in '.' and '_', so only one of them can exist`,
      );
  for (const some of splitBySize(missing, TOPICS_PER_REQUEST, () => 1)) await planCreation(planning, some);
  for (const topic of topics) {
    const present = existing.get(topic.name);
    if (present === undefined) continue;
    const factor = factors.get(topic.name);
    if (factor !== topic.replicationFactor)
      problems.push(
        `Topic "${topic.name}" has replication factor ${factor}, not ${topic.replicationFactor}. A set-up moves no replicas: correct it, or use \`ottla topic alter\` first`,
      );
    // The partitions come first, because their dry run goes by the present settings: a compacted topic rejects more partitions.
    await planPartitions(planning, present, topic.partitions ?? present.partitions.length);
    await planSettings(planning, topic, entries.get(topic.name) ?? []);
  }
}

/** A list of all topics leaves out those that the caller may not describe. Only a request by name tells them from missing ones. */
async function rejectHidden({ admin, call }: Planning, unlisted: readonly TopicSetup[]): Promise<void> {
  const names = unlisted.map(({ name }) => name);
  await admin.describeTopics(names, call).catch((error: unknown) => {
    if (!(error instanceof AdminError)) throw error;
    const hidden = error.failures.filter((failure) => failure.error === "TOPIC_AUTHORIZATION_FAILED");
    const problems = hidden.map(({ item }) => `You may not describe ${item}. Get that right first, or connect as another user`);
    if (problems.length > 0) throw new SetupError("mismatch", problems);
  });
}

/** Returns each topic's replication factor, without the extra replicas that a partition has while it is being moved. */
export async function replicationFactors(
  admin: Admin,
  cluster: Cluster,
  topics: readonly TopicDescription[],
  call: CallOptions,
): Promise<Map<string, number>> {
  const needsMoves = !cluster.traits.metadataHasMoves && topics.some(({ partitions }) => partitions.every((p) => p.replicas.length > 1));
  // Listing the moves needs a permission on the cluster, which the owner of a few topics lacks.
  const moves = needsMoves ? await admin.listReassignments(call).catch(nullIfRejected) : null;
  const movesOf = Map.groupBy(moves ?? [], ({ topic }) => topic);
  return new Map(
    topics.map(({ name, partitions }) => {
      const counts = [...partitions, ...(movesOf.get(name) ?? [])].map(({ replicas, removing }) => replicas.length - removing.length);
      return [name, counts.reduce((least, count) => Math.min(least, count), Infinity)];
    }),
  );
}

export async function describeSettings(admin: Admin, topics: string[], call: CallOptions): Promise<Map<string, readonly ConfigEntry[]>> {
  const entries = new Map<string, readonly ConfigEntry[]>();
  const resources = topics.map((topic) => ({ topic }));
  for (const some of splitBySize(resources, TOPICS_PER_REQUEST, () => 1))
    for (const { resource, configs } of await admin.describeConfigs(some, call))
      if ("topic" in resource) entries.set(resource.topic, configs);
  return entries;
}

function settingsOf({ name, configs }: TopicSetup): PlainSetting[] {
  return plainSettings(`topic "${name}"`, configs);
}

async function planCreation(planning: Planning, missing: readonly TopicSetup[]): Promise<void> {
  const { admin, call } = planning;
  const topics = missing.map((topic) => {
    const { key: _key, value: _value, tombstones: _tombstones, ...layout } = topic;
    return { ...layout, configs: Object.fromEntries(settingsOf(topic).filter((entry): entry is [string, string] => entry[1] !== null)) };
  });
  const tried = admin.createTopics(topics, { ...call, validateOnly: true });
  const accepted = (await validate(planning, tried)) ? await tried : [];
  const changes = topics.map(({ name, configs, ...layout }): SetupChange => {
    const given = Object.entries({ ...layout, ...configs }).filter(([, value]) => value !== undefined);
    const details = given.map(([key, value]) => `${key}=${readableValue(key, String(value))}`).join(", ");
    return { kind: "topic", name, text: `Create topic "${name}"${details && ` with ${details}`}`, risk: null };
  });
  const adds = { partitions: accepted.reduce((sum, { partitions }) => sum + partitions, 0) };
  planning.steps.push({ changes, adds, run: () => admin.createTopics(topics, call) });
}

async function planSettings(planning: Planning, topic: TopicSetup, entries: readonly ConfigEntry[]): Promise<void> {
  const { admin, call } = planning;
  const present = new Map(entries.map((entry) => [entry.name, entry]));
  const different = settingsOf(topic).filter(([name, value]) => {
    const entry = present.get(name);
    if (entry === undefined && value === null) planning.warnings.push(`Topics have no setting ${name}${didYouMean(name, present.keys())}`);
    if (value === null) return entry?.source === "topic";
    return entry === undefined || !isSameValue(value, entry.value ?? "") || needsOwnValue(planning, entry);
  });
  if (different.length === 0) return;
  // A topic's settings change together, because one may be valid only with another.
  const change = [{ resource: { topic: topic.name }, set: Object.fromEntries(different) }];
  const isValid = await validate(planning, admin.alterConfigs(change, { ...call, validateOnly: true }));
  const [deletion] = isValid ? await admin.estimateDeletion(change, call) : [];
  const before = (name: string): string =>
    `${describeSetting(name, present.get(name)?.value ?? "")}${present.get(name)?.source === "topic" ? "" : " by default"}`;
  const text = `Change topic "${topic.name}": ${describeSettingChanges(different, before)}`;
  const endsTiering =
    isSameValue(present.get(TIERING)?.value ?? "", "true") &&
    different.some(([name, value]) => name === TIERING && !isSameValue(value ?? "", "true"));
  const risks = [
    ...(deletion === undefined ? [] : [describeDeletion(deletion)]),
    ...(endsTiering ? [`Turning off ${TIERING} deletes the records of topic ${topic.name} that are only in the object store.`] : []),
  ];
  planning.steps.push({
    changes: [{ kind: "setting", name: topic.name, text, risk: risks.join(" ") || null, ...(deletion && { deletion }) }],
    run: () => admin.alterConfigs(change, call),
  });
}

/** A value that only happens to be the default would follow a later change of the default, which may delete records. */
function needsOwnValue({ clusterId }: Planning, { name, source, readOnly }: ConfigEntry): boolean {
  // Redpanda reports some of a topic's own values as defaults if they are equal, so setting them would never end the difference.
  if (clusterId.startsWith("redpanda.") && !keepingSettings.some((keeping) => keeping === name)) return false;
  return source !== "topic" && source !== "unknown" && !readOnly;
}

async function planPartitions(planning: Planning, { name, id, partitions }: TopicDescription, total: number): Promise<void> {
  const { admin, call } = planning;
  if (total < partitions.length)
    planning.problems.push(
      `Topic "${name}" has ${partitions.length} partitions, and cannot go down to ${total} without being deleted. Correct the set-up, or use a new topic`,
    );
  if (total <= partitions.length) return;
  const risks = (await isEmpty(planning, name, partitions))
    ? []
    : [`With more partitions, keys of topic ${name} move to other partitions, so their new records may be read before their older ones.`];
  let force = false;
  const add = (validateOnly: boolean): Promise<void> =>
    admin.createPartitions(name, total, { ...call, validateOnly, force, ifTopicId: id });
  // Ottla objects if the topic is compacted or has ordered jobs. The confirmation then covers its reason.
  const check = add(true).catch((error: unknown) => {
    if (!(error instanceof ProtocolError) || error.error !== "POLICY_VIOLATION") throw error;
    risks.push(error.message);
    force = true;
    return add(true);
  });
  const isValid = await validate(planning, check);
  const text = `Raise the partitions of topic "${name}" from ${partitions.length} to ${total}`;
  const adds = { partitions: isValid ? total - partitions.length : 0 };
  planning.steps.push({ changes: [{ kind: "partitions", name, text, risk: risks.join(" ") || null }], adds, run: () => add(false) });
}

async function isEmpty({ admin, call }: Planning, topic: string, partitions: TopicDescription["partitions"]): Promise<boolean> {
  const sumAt = async (at: "earliest" | "latest"): Promise<number> => {
    const queries = partitions.map(({ partition }) => ({ topic, partition, at }));
    return (await admin.listOffsets(queries, call)).reduce((sum, { offset }) => sum + offset, 0);
  };
  const sums = await Promise.all([sumAt("earliest"), sumAt("latest")]).catch(nullIfRejected);
  return sums !== null && sums[0] === sums[1];
}
