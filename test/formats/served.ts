import { Ottla } from "@ottla/client";
import { kafka } from "@ottla/protocol";
import { KafkaWire } from "../compat/rig/wire.ts";
import { type ServedRegistry, servedRegistry } from "./registry.ts";

export interface ServedRecord {
  readonly at: string;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: string | null;
  readonly value: string | null;
  readonly headers: readonly (readonly [name: string, value: string | null])[];
}

/** All that a user sees of the data of one node: equal before and after an upgrade. */
export interface Served {
  readonly clusterId: string;
  readonly metadataVersion: number;
  /** By topic, `broker 1` and `broker default`: what was set while the node ran. */
  readonly settings: Readonly<Record<string, Readonly<Record<string, string | null>>>>;
  readonly topicIds: Readonly<Record<string, string>>;
  /** By partition, such as `flights-0`: the first offset and the next one. */
  readonly offsets: Readonly<Record<string, readonly [start: number, end: number]>>;
  /** By group and partition. */
  readonly committed: Readonly<Record<string, Readonly<Record<string, { readonly offset: number; readonly metadata: string }>>>>;
  /** By group and member, the partitions that it holds; absent when no group has members. */
  readonly members?: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>>;
  /** By transactional id; absent when there is none. */
  readonly transactions?: Readonly<Record<string, string>>;
  /** Who belongs to the cluster, who may do what, and how much; absent when the cluster has none of that. */
  readonly access?: { readonly users: readonly string[]; readonly acls: readonly unknown[]; readonly quotas: readonly unknown[] };
  /** What share groups have left to do, by group and partition; absent when there is no such group. */
  readonly shared?: Readonly<Record<string, Readonly<Record<string, { readonly start: number; readonly left: number | null }>>>>;
  /** Absent when it has no subjects. */
  readonly registry?: ServedRegistry | undefined;
  readonly records: readonly ServedRecord[];
}

/** How a node is reached, by our client, by Kafka's and over HTTP. */
interface Addresses {
  readonly bootstrap: readonly string[];
  readonly kafkaBootstrap: readonly string[];
  readonly http: string;
}

export async function served({ bootstrap, kafkaBootstrap, http }: Addresses): Promise<Served> {
  await using ottla = new Ottla({ bootstrap });
  const admin = ottla.admin();
  const topics = (await admin.describeTopics()).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const partitions = topics.flatMap(({ name, partitions }) => partitions.map(({ partition }) => ({ topic: name, partition })));
  const starts = await admin.listOffsets(partitions.map((partition) => ({ ...partition, at: "earliest" })));
  const ends = await admin.listOffsets(partitions.map((partition) => ({ ...partition, at: "latest" })));
  const groups = (await admin.listGroups()).filter(({ partitions, type }) => partitions > 0 && type !== "share");
  const { clusterId, features } = await admin.describeCluster();
  return {
    clusterId,
    metadataVersion: features.find(({ name }) => name === "metadata.version")!.level,
    settings: await settingsOf(ottla, topics),
    topicIds: Object.fromEntries(topics.map(({ name, id }) => [name, id])),
    offsets: Object.fromEntries(partitions.map((partition, at) => [nameOf(partition), [starts[at]!.offset, ends[at]!.offset]])),
    committed: Object.fromEntries(await Promise.all(groups.map(async ({ group }) => [group, await committedBy(ottla, group)]))),
    ...(await membersOf(kafkaBootstrap[0] ?? "")),
    ...(await transactionsOf(ottla)),
    ...(await accessOf(ottla)),
    ...(await sharedBy(ottla)),
    registry: await servedRegistry(http),
    records: await recordsOf(
      ottla,
      topics.map(({ name }) => name),
    ),
  };
}

async function accessOf(ottla: Ottla): Promise<Pick<Served, "access">> {
  const admin = ottla.admin();
  const [users, { acls }, quotas] = await Promise.all([admin.listUsers(), admin.describeAcls(), admin.listQuotas()]);
  if (users.length + acls.length + quotas.length === 0) return {};
  return { access: { users: users.map(({ name }) => name).toSorted(), acls: sorted(acls), quotas: sorted(quotas) } };
}

async function sharedBy(ottla: Ottla): Promise<Pick<Served, "shared">> {
  const admin = ottla.admin();
  const groups = (await admin.listGroups()).filter(({ type }) => type === "share").map(({ group }) => group);
  if (groups.length === 0) return {};
  const progress = await admin.shareProgress(groups);
  const of = (group: string) =>
    Object.fromEntries(progress.filter((one) => one.group === group).map(({ start, left, ...place }) => [nameOf(place), { start, left }]));
  return { shared: Object.fromEntries(groups.map((group) => [group, of(group)])) };
}

async function transactionsOf(ottla: Ottla): Promise<Pick<Served, "transactions">> {
  const transactions = await ottla.admin().listTransactions();
  if (transactions.length === 0) return {};
  return { transactions: Object.fromEntries(transactions.map(({ transactionalId, state }) => [transactionalId, state])) };
}

/** Lists of what has no order of its own. */
function sorted<T>(items: readonly T[]): T[] {
  return items.toSorted((one, other) => (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1));
}

/** As Kafka's tools see them, which every build answers. */
async function membersOf(address: string): Promise<Pick<Served, "members">> {
  await using wire = await KafkaWire.connect(address);
  const { groups } = await wire.ask(kafka.apis.listGroups, 2, {});
  const described = await wire.ask(kafka.apis.describeGroups, 4, {
    groups: groups.map(({ groupId }) => groupId).toSorted(),
    includeAuthorizedOperations: false,
  });
  const live = described.groups.filter(({ members }) => members.length > 0);
  if (live.length === 0) return {};
  const held = (assignment: Uint8Array): string[] =>
    (kafka.decodeAssignment(assignment)?.assignedPartitions ?? []).flatMap(({ name, partitions }) =>
      partitions.map((partition) => nameOf({ topic: name, partition })),
    );
  const ofGroup = ({ members }: (typeof live)[number]) =>
    Object.fromEntries(members.map(({ memberId, memberAssignment }) => [memberId, held(memberAssignment)]));
  return { members: Object.fromEntries(live.map((group) => [group.groupId, ofGroup(group)])) };
}

async function settingsOf(ottla: Ottla, topics: readonly { readonly name: string }[]): Promise<Served["settings"]> {
  const resources = [...topics.map(({ name }) => ({ topic: name })), { broker: 1 }, { broker: "default" as const }];
  const described = await ottla.admin().describeConfigs(resources);
  return Object.fromEntries(
    described.map(({ resource, configs }) => {
      const name = "topic" in resource ? resource.topic : `broker ${resource.broker}`;
      // What holds for all brokers is told as static.
      const own = "topic" in resource ? "topic" : resource.broker === "default" ? "static" : "broker";
      return [name, Object.fromEntries(configs.filter(({ source }) => source === own).map((config) => [config.name, config.value]))];
    }),
  );
}

async function committedBy(ottla: Ottla, group: string): Promise<Served["committed"][string]> {
  const offsets = await ottla.admin().fetchGroupOffsets(group);
  return Object.fromEntries(offsets.map(({ offset, metadata, ...partition }) => [nameOf(partition), { offset, metadata }]));
}

export async function recordsOf(ottla: Ottla, topics: readonly string[]): Promise<ServedRecord[]> {
  const records: ServedRecord[] = [];
  for (const topicName of topics) {
    await using consumer = ottla.consumer({ assign: [topicName], offsetReset: "earliest", until: "end" });
    for await (const { topic, partition, offset, timestamp, key, value, headers } of consumer)
      records.push({
        at: nameOf({ topic, partition }),
        offset,
        timestamp,
        key: key?.toString() ?? null,
        value: value?.toString() ?? null,
        headers: headers.map((header) => [header.key, header.value?.toString() ?? null]),
      });
  }
  return records.toSorted((a, b) => (a.at === b.at ? a.offset - b.offset : a.at < b.at ? -1 : 1));
}

function nameOf({ topic, partition }: { readonly topic: string; readonly partition: number }): string {
  return `${topic}-${partition}`;
}
