import { type Admin, type GroupDescription, type PartitionLag, ProtocolError } from "@ottla/client";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";
import { getsNewRecords, unfinishedRecords } from "./share-groups.ts";
import { consumerCauses, otherGroups } from "./usual-causes.ts";
import { seconds, pollUntil } from "./waiting.ts";

/** Waits until the members of a group are assigned their partitions and fetch them.
 * @param members the minimum number of members */
export async function waitForGroupReady(cluster: BrokerCluster, group: string, members: number, timeoutMs: number): Promise<void> {
  let description: GroupDescription | undefined;
  await pollUntil(
    timeoutMs,
    async (signal) => {
      description = await describe(cluster, group, signal);
      return description !== undefined && description.members.length >= members && (await isFetching(cluster, description, signal))
        ? true
        : undefined;
    },
    async (signal) =>
      `The group ${group} is not ready after ${seconds(timeoutMs)}: ${whyNotReady(description, members)}` +
      (description?.members.length ? "" : await otherGroups(cluster.ottla.admin(), group, signal)),
  );
}

/** Waits until a consumer group has committed all records of its topics, or a share group has finished all of them. */
export async function waitUntilCaughtUp(cluster: BrokerCluster, group: string, timeoutMs: number): Promise<void> {
  const admin = cluster.ottla.admin();
  let behind: string[] | null = null;
  await pollUntil(
    timeoutMs,
    async (signal) => {
      const description = await describe(cluster, group, signal);
      behind = await (description?.type === "share" ? unfinishedRecords(admin, description, signal) : uncommitted(admin, group, signal));
      return behind?.length === 0 ? true : undefined;
    },
    async (signal) =>
      behind === null
        ? `The group ${group} has committed nothing after ${seconds(timeoutMs)}, and no member has partitions${await otherGroups(admin, group, signal)}`
        : `The group ${group} is behind after ${seconds(timeoutMs)}: ${behind.join("; ")}${await consumerCauses(cluster, signal, group)}`,
  );
}

/** Describes each partition in which a consumer group has uncommitted records; null if the group has no partitions. */
async function uncommitted(admin: Admin, group: string, signal: AbortSignal): Promise<string[] | null> {
  const partitions = await admin.groupLag(group, { signal }).catch(noneIfMissing);
  if (partitions.length === 0) return null;
  return partitions.filter(({ lag }) => lag !== 0).map(describeLag);
}

/** A group does not exist until its first member joins, so that error counts as an empty result. */
function noneIfMissing(error: unknown): [] {
  if (error instanceof ProtocolError && error.error === "GROUP_ID_NOT_FOUND") return [];
  throw error;
}

async function describe({ ottla }: BrokerCluster, group: string, signal: AbortSignal): Promise<GroupDescription | undefined> {
  const [description] = await ottla.admin().describeGroups([group], { signal }).catch(noneIfMissing);
  return description;
}

/**
 * Whether the group is stable and has begun to read. A share group must be sure to receive every record sent from now on. In a consumer
 * group, each member that speaks Kafka's protocol must have fetched its partitions since the last rebalance, which `fetched` tracks. Other
 * members are not checked.
 */
async function isFetching({ ottla, fetched }: BrokerCluster, description: GroupDescription, signal: AbortSignal): Promise<boolean> {
  const { group, type, state: groupState, members } = description;
  const assigned = members.flatMap(({ clientId, assigned: partitions }) => partitions.map((each) => ({ clientId, ...each })));
  if (groupState !== "Stable" || assigned.length === 0) return false;
  if (type === "share") return getsNewRecords(ottla.admin(), description, signal);
  const kafkaAssignments = assigned.filter(({ clientId }) => fetched.isKafkaClient(clientId));
  if (kafkaAssignments.length === 0) return true;
  const [history, topics] = await Promise.all([
    ottla.admin().groupHistory(group, { signal }),
    ottla.admin().describeTopics([...new Set(kafkaAssignments.map(({ topic }) => topic))], { signal }),
  ]);
  const lastRebalanceMs = history.findLast(({ kind }) => kind === "rebalanced")?.timeMs ?? 0;
  const ids = new Map(topics.map(({ name, id }) => [name, id]));
  return kafkaAssignments.every(({ clientId, topic, partition }) =>
    fetched.hasFetched(clientId, { name: topic, id: ids.get(topic) ?? "" }, partition, lastRebalanceMs),
  );
}

function whyNotReady(description: GroupDescription | undefined, members: number): string {
  if (description === undefined || description.members.length === 0) return "nobody has joined it";
  const { members: joined, state: groupState } = description;
  if (joined.length < members) return `it has ${joined.length} of ${members} members`;
  const partitions = joined.reduce((sum, { assigned }) => sum + assigned.length, 0);
  if (partitions === 0) return "its members have no partitions; do the topics exist?";
  return groupState === "Stable" ? "its members have not begun to read all their partitions" : `its state is ${groupState}`;
}

function describeLag({ topic, partition, committed, end, owner }: PartitionLag): string {
  const unassigned = owner === null ? ", and is not assigned to any member" : "";
  return `partition ${partition} of ${topic} has committed offset ${committed ?? "none"} and end offset ${end ?? "unknown"}${unassigned}`;
}
