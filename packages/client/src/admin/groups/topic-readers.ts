import { ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { forEachConcurrently } from "@ottla/runtime";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { hasOnlyForMark } from "../../consumer/offsets/only-for-mark.ts";
import { describeCluster } from "../cluster/cluster.ts";
import { topicNames } from "../topics/resolve.ts";
import type { GroupListing } from "./api.ts";
import { describeGroups, listGroups } from "./groups.ts";

/** From this level on, every broker leaves out the records for other groups when it delivers to a share group. */
const METADATA_VERSION_WITH_ONLY_FOR = 17;
const GROUPS_AT_ONCE = 16;

export interface TopicReader {
  readonly group: string;
  /** Whether the group is known to skip a record that is addressed to another group. */
  readonly skips: boolean;
}

export interface TopicReaders {
  /** All groups that the user may list. */
  readonly groups: ReadonlySet<string>;
  /** The groups that read a topic, including those whose topics the cluster does not tell. */
  of(topic: string): TopicReader[];
}

/** For each topic of a group, whether the group skips records for other groups. Null if its topics are unknown. */
type Topics = ReadonlyMap<string, boolean> | null;

/** Finds which groups read which topics, by their committed offsets and their members. */
export async function findTopicReaders(cluster: Cluster, limits: CallLimits): Promise<TopicReaders> {
  const listed = await listGroups(cluster, limits);
  const describesShareGroups = cluster.traits.hasExtensions && listed.some(({ type }) => type === "share");
  const features = describesShareGroups ? (await describeCluster(cluster, limits)).features : [];
  const brokersSkip = features.some(({ name, level }) => name === "metadata.version" && level >= METADATA_VERSION_WITH_ONLY_FOR);
  const found = new Map<string, Topics>();
  await forEachConcurrently(listed, GROUPS_AT_ONCE, async (listing) => {
    if (listing.type === "share" && !describesShareGroups) return void found.set(listing.group, null);
    found.set(listing.group, await topicsOf(cluster, listing, { brokersSkip }, limits).catch(topicsAfterError));
  });
  const groups = [...found.keys()].toSorted();
  return {
    groups: new Set(groups),
    of: (topic) =>
      groups.flatMap((group) => {
        const topics = found.get(group);
        const skips = topics ? topics.get(topic) : false;
        return skips === undefined ? [] : { group, skips };
      }),
  };
}

async function topicsOf(
  cluster: Cluster,
  { group, type, members }: GroupListing,
  { brokersSkip }: { readonly brokersSkip: boolean },
  limits: CallLimits,
): Promise<Topics> {
  const isShare = type === "share";
  const value = { group, partitions: [] };
  const positions = isShare
    ? (
        await cluster.call("describeShareOffsets", { case: "describeShareOffsets", value: { ...value, withBlocks: false } }, limits)
      ).partitions.map(({ topicId }) => ({ id: uuidFromBytes(topicId), skips: brokersSkip }))
    : (await cluster.call("fetchOffsets", { case: "fetchOffsets", value }, limits)).offsets.map(({ topicId, metadata }) => ({
        id: uuidFromBytes(topicId),
        skips: hasOnlyForMark(metadata),
      }));
  const names = await topicNames(
    cluster,
    positions.map(({ id }) => id),
    limits,
  );
  const topics = new Map<string, boolean>();
  for (const { id, skips } of positions) {
    const name = names.get(id);
    if (name !== undefined) topics.set(name, skips && topics.get(name) !== false);
  }
  // A member may read a topic in which its group has no position yet.
  const [described] = members === 0 ? [] : await describeGroups(cluster, [group], limits);
  for (const member of described?.members ?? [])
    for (const name of [...member.topics, ...member.assigned.map(({ topic }) => topic)])
      if (!topics.has(name)) topics.set(name, isShare && brokersSkip);
  return topics;
}

function topicsAfterError(error: unknown): Topics {
  if (error instanceof ProtocolError && error.error === "GROUP_ID_NOT_FOUND") return new Map();
  if (error instanceof ProtocolError && error.error === "GROUP_AUTHORIZATION_FAILED") return null;
  throw error;
}
