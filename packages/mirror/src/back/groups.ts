// Commits the offsets of groups in the target for `ottla mirror back`. Records get new offsets when they are copied back, so each group
// offset is translated with the offset map (offset-map.ts).
import type { GroupListing } from "@ottla/client";
import { ownerOfStreamTopic, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { messageOf } from "@ottla/runtime";
import { assessEmptyId, type GroupStatus, hasMembers, resetAdvice } from "../groups.ts";
import type { Route } from "../route.ts";
import { readProgress } from "../share-groups/progress.ts";
import { keyOf, keyOfResponse, type Side } from "../side.ts";
import { isRestart, type OffsetMap, translate } from "./offset-map.ts";
import type { PartitionBack } from "./partition.ts";

const SHARE_GROUP =
  "a share group, whose jobs would run again or be skipped in the target: stop its producers, let it finish its jobs, run this again, and reset it to the latest offsets in the target before producers start there, with kafka-share-groups.sh";
/** The changelogs and repartition topics of a stream application are copied like any other topic. Only its group offsets are not. */
const STREAM_APPLICATION =
  "a stream application: start it in the target with a new id, so that it computes its state and writes its results again from the input that is left; a reset of its offsets would count records twice";

interface Translation {
  readonly back: PartitionBack;
  readonly offset: number;
  readonly metadata: string;
  /** The offset in the target; null until it is found in the offset map. */
  translated: number | null;
}

export async function translateGroups(
  route: Route,
  partitions: readonly PartitionBack[],
  map: OffsetMap,
  failedTopics: ReadonlySet<string>,
): Promise<GroupStatus[]> {
  const { source, target } = route;
  const byKey = new Map(partitions.map((back) => [keyOf(back), back]));
  const statuses: GroupStatus[] = await assessEmptyId(route);
  const groups = [];
  for (const listing of await source.admin.listGroups(source.limits)) {
    const { group } = listing;
    if (!route.includesGroup(group)) continue;
    if (listing.type === "share") {
      statuses.push(...(await assessShareGroup(source, listing, byKey)));
      continue;
    }
    const fetched = await source.groupOffsets(group);
    const offsets = [...fetched].flatMap(([key, { offset, metadata }]): Translation[] => {
      const back = byKey.get(key);
      return back === undefined ? [] : [{ back, offset, metadata, translated: offset <= back.sharedUntil ? offset : null }];
    });
    const hasMoved = [...fetched.values()].some(({ copied }) => !copied);
    const names = Array.from(fetched.values(), ({ topicId }) => source.cluster.metadata.topicById(uuidFromBytes(topicId))?.name ?? "");
    const failed = names.find((name) => failedTopics.has(name));
    if (failed !== undefined) statuses.push({ group, state: "waiting", detail: `topic "${failed}" has a problem` });
    else if (offsets.length > 0 && hasMoved && isStreamApplication(group, source.topicNames))
      statuses.push({ group, state: "not copied", detail: STREAM_APPLICATION });
    else if (offsets.length > 0)
      groups.push({ group, offsets, isActive: hasMembers(listing) || [...fetched.values()].some(({ pending }) => pending) });
  }

  const wanted = Map.groupBy(
    groups.flatMap(({ offsets }) => offsets),
    ({ back }) => back.key,
  );
  for await (const [key, entry] of map.entries())
    for (const each of wanted.get(key) ?? [])
      each.translated = isRestart(entry) ? null : (each.translated ?? translate(entry.runs, each.offset));

  const running = new Set((await target.admin.listGroups(target.limits)).filter(hasMembers).map(({ group }) => group));
  for (const { group, offsets, isActive } of groups)
    if (running.has(group)) statuses.push({ group, state: "moved", detail: "it has members in the target" });
    else if (isActive) statuses.push({ group, state: "active", detail: "stop its members in the source, and run this again" });
    else
      statuses.push(
        await commit(route, group, offsets).catch((error: unknown) => ({ group, state: "waiting" as const, detail: messageOf(error) })),
      );
  return statuses;
}

/**
 * A share group that never ran in the source still has its progress in the target. We must not advise a reset for such a group, because
 * that would drop its waiting jobs.
 */
async function assessShareGroup(source: Side, listing: GroupListing, byKey: ReadonlyMap<string, PartitionBack>): Promise<GroupStatus[]> {
  const { group } = listing;
  const notCopied: GroupStatus[] = [{ group, state: "not copied", detail: SHARE_GROUP }];
  try {
    const { partitions } = await readProgress(source, group, (each) => byKey.has(keyOfResponse(each)));
    if (partitions.size === 0) return [];
    const isUnchanged = [...partitions].every(([key, { own, endOffset }]) => !own && endOffset <= (byKey.get(key)?.sharedUntil ?? 0));
    return isUnchanged && !hasMembers(listing)
      ? [{ group, state: "ready", detail: "the group never moved to the source, and keeps its progress in the target" }]
      : notCopied;
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return error.retriable ? [{ group, state: "waiting", detail: error.message }] : notCopied;
  }
}

/**
 * Whether the group belongs to an application of @ottla/streams. We do not translate the offsets of such a group: the application's state
 * contains offsets of the source, which would no longer match the group's offsets.
 */
function isStreamApplication(group: string, topics: readonly string[]): boolean {
  return topics.some(
    (name) => ownerOfStreamTopic(name, "program") === group || ownerOfStreamTopic(name, "changelog")?.startsWith(`${group}-`),
  );
}

/**
 * Commits the translated offsets, but never lowers an offset in the target. The group's own consumers may have committed the higher offset,
 * and Kafka does not record who has committed an offset.
 */
async function commit({ target }: Route, group: string, translations: readonly Translation[]): Promise<GroupStatus> {
  const { admin, limits } = target;
  const beyond = translations.find(({ back, offset }) => offset > back.checkpoint.sourceOffset);
  if (beyond !== undefined)
    return {
      group,
      state: "waiting",
      detail: `offset ${beyond.offset} of ${beyond.back.topic.name}-${beyond.back.partition} is not copied yet`,
    };
  const present = new Map(
    (await admin.fetchGroupOffsets(group, [], limits)).map(({ topic, partition, offset }) => [`${topic}-${partition}`, offset]),
  );
  const offsets = translations.map(({ back, translated, metadata }) => ({
    topic: back.topic.name,
    partition: back.partition,
    offset: translated ?? back.checkpoint.targetOffset,
    metadata,
  }));
  const forward = offsets.filter(({ topic, partition, offset }) => offset >= (present.get(`${topic}-${partition}`) ?? -1));
  if (forward.length > 0) await admin.commitGroupOffsets(group, forward, { ...limits, force: true });
  const lower = offsets.find((each) => !forward.includes(each));
  return lower === undefined
    ? { group, state: "ready", detail: "" }
    : {
        group,
        state: "moved",
        detail: `the group has higher offsets in the target, and keeps them; if you rewound the group in the source, it skips records in the target unless you ${resetAdvice(group, lower)}`,
      };
}
