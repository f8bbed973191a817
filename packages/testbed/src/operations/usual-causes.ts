import type { Admin, GroupDescription, ShareProgress, TopicPartition } from "@ottla/client";
import { defaultDeadLetterTopic } from "@ottla/protocol";
import type { BrokerCluster } from "../brokers/broker-cluster.ts";

/** The number of causes that a message shows. */
const SHOWN_CAUSES = 5;

/** Names the groups that do exist, for a wait on one that nobody has joined. */
export async function otherGroups(admin: Admin, group: string, signal: AbortSignal): Promise<string> {
  const others = (await admin.listGroups({ signal })).map((each) => each.group).filter((name) => name !== group);
  if (others.length === 0) return "";
  const nestName = `${group}-server`;
  return `. Existing groups: ${others.join(", ")}${others.includes(nestName) ? ` (NestJS appends "-server": wait for ${nestName})` : ""}`;
}

/** Says which consumers have skipped records or have not committed them, for the message of a wait that has timed out.
 * @param only limits it to one group
 * @returns a line for each cause, each beginning with a line break */
export async function consumerCauses(cluster: BrokerCluster, signal: AbortSignal, only?: string): Promise<string> {
  const admin = cluster.ottla.admin();
  const names = (await admin.listGroups({ signal })).flatMap(({ group, members }) =>
    members > 0 && group === (only ?? group) ? group : [],
  );
  const groups = names.length === 0 ? [] : await admin.describeGroups(names, { signal });
  const causes = await Promise.all(
    groups.map((group) => (group.type === "share" ? shareGroupCauses(admin, group, signal) : consumerGroupCauses(cluster, group, signal))),
  );
  const lines = causes.flat().slice(0, SHOWN_CAUSES);
  return lines.map((cause) => `\n- ${cause}`).join("");
}

async function consumerGroupCauses(
  { ottla, fetched }: BrokerCluster,
  description: GroupDescription,
  signal: AbortSignal,
): Promise<string[]> {
  const admin = ottla.admin();
  const { group, members } = description;
  const partitions = members.flatMap(({ clientId, assigned }) => assigned.map((partition) => ({ ...partition, clientId })));
  if (partitions.length === 0) return [];
  const [starts, commits, topics] = await Promise.all([
    startOffsets(admin, partitions, signal),
    admin.fetchGroupOffsets(group, [], { signal }),
    admin.describeTopics([...new Set(partitions.map(({ topic }) => topic))], { signal }),
  ]);
  return partitions.flatMap(({ topic, partition, clientId }, at) => {
    const start = starts[at] ?? 0;
    const read = fetched.offsetsFetched(clientId, { name: topic, id: topics.find(({ name }) => name === topic)?.id ?? "" }, partition);
    if (read === null) return [];
    const where = `partition ${partition} of ${topic}`;
    if (read.first > start)
      return `The group ${group} started at offset ${read.first} of ${where}, after its first records. A consumer that starts at the end misses what was sent before: await cluster.ready("${group}") before you send, or start at the beginning`;
    const committed = commits.find((commit) => commit.topic === topic && commit.partition === partition)?.offset;
    if (read.last <= Math.max(start, committed ?? 0)) return [];
    return `The group ${group} has fetched ${where} up to offset ${read.last}, but has committed ${committed === undefined ? "nothing" : `only offset ${committed}`}: its handler throws or does not return, or it does not commit`;
  });
}

async function shareGroupCauses(admin: Admin, { group }: GroupDescription, signal: AbortSignal): Promise<string[]> {
  const [configs, progress] = await Promise.all([admin.describeGroupConfigs(group, { signal }), admin.shareProgress(group, { signal })]);
  const denials = await deadLetterDenials(admin, group, progress, signal);
  if (progress.length === 0 || !configs.some(({ name, value }) => name === "share.auto.offset.reset" && value === "latest")) return denials;
  const starts = await startOffsets(admin, progress, signal);
  if (!progress.some(({ start }, at) => start > (starts[at] ?? 0))) return denials;
  return [
    ...denials,
    `The share group ${group} starts at the end (share.auto.offset.reset=latest), and misses what was sent before await cluster.ready("${group}")`,
  ];
}

/** A job whose dead letter cannot be written waits for its next delivery, as a job does between two attempts. */
async function deadLetterDenials(admin: Admin, group: string, progress: readonly ShareProgress[], signal: AbortSignal): Promise<string[]> {
  const topic = progress.find(({ waiting }) => (waiting ?? 0) > 0)?.topic;
  if (topic === undefined) return [];
  const resource = defaultDeadLetterTopic(group);
  const [{ clients }, topics] = await Promise.all([admin.describeTopicClients(topic, { signal }), admin.listTopics({ signal })]);
  const needed = topics.includes(resource) ? (["write"] as const) : (["write", "create"] as const);
  for (const principal of new Set(clients.flatMap(({ user, groups }) => (groups.includes(group) ? (user ?? []) : []))))
    for (const operation of needed)
      if (!(await admin.explainAccess({ principal, operation, resourceType: "topic", resource }, { signal })).allowed)
        return [
          `A job that has failed for good stays unfinished until its dead letter is written, and ${principal} may not ${operation} the default dead-letter topic ${resource}. Give the user shareGroups: ["${group}"], or the permissions create and write on the worker's own deadLetterTopic`,
        ];
  return [];
}

async function startOffsets(admin: Admin, partitions: readonly TopicPartition[], signal: AbortSignal): Promise<number[]> {
  const queries = partitions.map(({ topic, partition }) => ({ topic, partition, at: "earliest" as const }));
  return (await admin.listOffsets(queries, { signal })).map(({ offset }) => offset);
}
