import {
  type pb,
  ProtocolError,
  type TopicClient,
  type TopicClients,
  type Uuid,
  uuidFromBytes,
  uuidToBytes,
  uuidToText,
  withoutManyUnused,
} from "@ottla/protocol";
import { forEachConcurrently } from "@ottla/runtime";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { countdown } from "../call-options.ts";
import { describeCluster } from "../cluster/cluster.ts";
import { resolvedTopic, withTopics } from "../topics/resolve.ts";
import type { GroupListing } from "./api.ts";
import { listGroups } from "./groups.ts";

const BROKER_TIMEOUT_MS = 5_000;
const GROUPS_AT_ONCE = 16;
/** Each group without members costs a request. */
const EMPTY_GROUPS_MAX = 500;

const UNSEEN_READER = { role: "reader", user: null, recordsPerSecond: null, bytesPerSecond: null, lastSeenMs: null } as const;

/** Joins what the brokers have seen of a topic's clients with what its groups tell. */
export async function describeTopicClients(cluster: Cluster, topic: string, limits: CallLimits): Promise<TopicClients> {
  const remaining = countdown(cluster, limits);
  const wanted = [{ topic, partition: null }];
  const id = await withTopics(cluster, "list the clients of", wanted, remaining(), async (topics) => resolvedTopic(topics, topic).id);
  const [brokers, { readers, lacksGroups }] = await Promise.all([
    askBrokers(cluster, id, remaining),
    askGroups(cluster, topic, id, remaining),
  ]);
  const answers = [...brokers.values()].filter((answer) => answer !== null);
  const omittedMs = Math.max(0, ...answers.map((answer) => answer.omittedMs));
  const seen = answers.flatMap(({ clients }) => clients);
  const recency = ({ lastSeenMs, host }: TopicClient): number => lastSeenMs ?? (host === null ? 0 : Number.MAX_SAFE_INTEGER);
  return {
    topic,
    topicId: uuidToText(id),
    clients: join(seen, readers).sort((one, other) => recency(other) - recency(one)),
    sinceMs: answers.length === 0 ? null : Math.max(...answers.map(({ sinceMs }) => sinceMs)),
    missingBrokers: [...brokers.keys()].filter((nodeId) => brokers.get(nodeId) === null),
    omittedMs: omittedMs === 0 ? null : omittedMs,
    lacksGroups,
  };
}

/** Adds up each client over the brokers. A Fetch does not name its group, so a reader gets the groups of the members that look like it. */
function join(seen: readonly pb.SeenClient[], readers: readonly TopicClient[]): TopicClient[] {
  const addressOf = ({ clientId, host }: Pick<TopicClient, "clientId" | "host">): string => JSON.stringify([clientId, host]);
  // A ShareFetch does name its group, so those members need no guess.
  const workers = new Set(seen.map((each) => `${addressOf(each)} ${each.shareGroup}`));
  const others = readers.filter((reader) => !workers.has(`${addressOf(reader)} ${reader.groups.join()}`));
  const members = Map.groupBy(others, (reader) => (reader.host === null ? `group ${reader.groups.join()}` : addressOf(reader)));
  const groupsOf = (same: readonly TopicClient[]): string[] => [...new Set(same.flatMap(({ groups }) => groups))].sort();
  const unmatched = new Map(members);
  const byClient = Map.groupBy(seen, (each) => JSON.stringify([each.writes, each.user, addressOf(each), each.shareGroup]));
  const clients = Array.from(byClient.values(), (same): TopicClient => {
    const { writes, user, clientId, host, shareGroup } = same[0] as pb.SeenClient;
    const address = addressOf({ clientId, host });
    if (!writes && shareGroup === "") unmatched.delete(address);
    return {
      role: writes ? "writer" : "reader",
      user: user || null,
      clientId,
      host,
      groups: writes ? [] : shareGroup === "" ? groupsOf(members.get(address) ?? []) : [shareGroup],
      recordsPerSecond: same.reduce((sum, each) => sum + each.recordsPerMinute, 0) / 60,
      bytesPerSecond: same.reduce((sum, each) => sum + each.bytesPerMinute, 0) / 60,
      lastSeenMs: Math.max(...same.map(({ lastSeenMs }) => lastSeenMs)),
    };
  });
  return [...clients, ...Array.from(unmatched.values(), (same) => ({ ...(same[0] as TopicClient), groups: groupsOf(same) }))];
}

/** Asks every broker, because one that no longer has the topic still knows who used it there.
 * @returns by node id, with null for a broker that does not tell; empty on Kafka */
async function askBrokers(
  cluster: Cluster,
  topicId: Uuid,
  remaining: ReturnType<typeof countdown>,
): Promise<Map<number, pb.DescribeTopicClientsAnswer | null>> {
  const call = { case: "describeTopicClients", value: { topicId: uuidToBytes(topicId) } } as const;
  const ask = (node: number): Promise<pb.DescribeTopicClientsAnswer | null> => {
    const timeoutMs = Math.min(remaining().timeoutMs, BROKER_TIMEOUT_MS);
    return cluster.call("describeTopicClients", call, { ...remaining(), timeoutMs, node, native: true }).catch((error: unknown) => {
      if (error instanceof ProtocolError && error.error.endsWith("AUTHORIZATION_FAILED")) throw error;
      return nullIfRejected(error);
    });
  };
  const { nodes } = await describeCluster(cluster, { ...remaining(), native: true }).catch((error: unknown) => {
    if (error instanceof ProtocolError && error.error === "UNSUPPORTED_VERSION") return { nodes: [] };
    throw error;
  });
  // Only Ottla's brokers tell their version.
  const brokers = nodes.filter(({ broker, version }) => broker && version !== "");
  return new Map(await Promise.all(brokers.map(async ({ nodeId, fenced }) => [nodeId, fenced ? null : await ask(nodeId)] as const)));
}

/** Finds the group members that read the topic, and the groups without members that have offsets in it. */
async function askGroups(
  cluster: Cluster,
  topic: string,
  id: Uuid,
  remaining: () => CallLimits,
): Promise<{ readers: TopicClient[]; lacksGroups: boolean }> {
  const listed = await listGroups(cluster, remaining()).catch(nullIfRejected);
  if (listed === null) return { readers: [], lacksGroups: true };
  const isOfTopic = ({ topicId }: { readonly topicId: Uint8Array }): boolean => uuidFromBytes(topicId) === id;
  const value = { groups: listed.filter(({ members }) => members !== 0).map(({ group }) => group) };
  const active = await cluster.call("describeGroups", { case: "describeGroups", value }, remaining()).catch(nullIfRejected);
  const readers = (active?.groups ?? []).flatMap(({ group, members }) =>
    members
      .filter(({ topics, assigned }) => topics.includes(topic) || assigned.some(isOfTopic))
      .map(({ clientId, clientHost }): TopicClient => ({ ...UNSEEN_READER, clientId, host: clientHost, groups: [group] })),
  );
  const empty = withoutManyUnused(listed)
    .filter(({ members }) => members === 0)
    .sort((one, other) => other.lastCommitMs - one.lastCommitMs);
  let lacksGroups = active === null || empty.length > EMPTY_GROUPS_MAX;
  await forEachConcurrently(empty.slice(0, EMPTY_GROUPS_MAX), GROUPS_AT_ONCE, async (listing) => {
    const { group } = listing;
    const positions = await positionsOf(cluster, listing, remaining()).catch(nullIfRejected);
    lacksGroups ||= positions === null;
    const commitTimes = positions?.filter(isOfTopic).map(({ commitTimeMs = 0 }) => commitTimeMs) ?? [];
    const lastMs = commitTimes.reduce((latest, ms) => Math.max(latest, ms), 0);
    if (commitTimes.length > 0) readers.push({ ...UNSEEN_READER, clientId: null, host: null, groups: [group], lastSeenMs: lastMs || null });
  });
  return { readers, lacksGroups };
}

async function positionsOf(
  cluster: Cluster,
  { group, type }: GroupListing,
  limits: CallLimits,
): Promise<readonly { readonly topicId: Uint8Array; readonly commitTimeMs?: number }[]> {
  const value = { group, partitions: [] };
  if (type !== "share") return (await cluster.call("fetchOffsets", { case: "fetchOffsets", value }, limits)).offsets;
  const call = { case: "describeShareOffsets", value: { ...value, withBlocks: false } } as const;
  return (await cluster.call("describeShareOffsets", call, limits)).partitions;
}

function nullIfRejected(error: unknown): null {
  if (error instanceof ProtocolError) return null;
  throw error;
}
