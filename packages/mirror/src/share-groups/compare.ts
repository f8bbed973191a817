// Compares the progress and the settings of a share group.
import assert from "node:assert";
import type { GroupListing } from "@ottla/client";
import { survivingHistory } from "@ottla/client/internal";
import { type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import type { GroupPair, GroupStatus } from "../groups.ts";
import { leaveOut, type Route, whyUnreadable } from "../route.ts";
import type { Side } from "../side.ts";
import { finishOffsets, isMirrored, type Pair } from "../topics/pairs.ts";
import type { ShareChanges } from "./copy.ts";
import { cutAt, type GroupProgress, isSameProgress, type Progress, readFinalProgress, readProgress, startOf } from "./progress.ts";

/**
 * How to move a share group by hand. The advice includes copying the group's settings, because the reset creates the group, and workers
 * apply their settings only to a group that does not exist yet.
 */
const BY_HAND =
  "stop its producers, let it finish its jobs in the source, and wait until the lag is 0; before the finish, copy its settings with `ottla group config`, and reset it to the latest offsets in the target with kafka-share-groups.sh, since `ottla group reset-offsets` would create a consumer group";
const ONLY_STARTS =
  "the source reports only the group's start offsets, so the jobs that the group finished last may run again; from Kafka 4.2 on, a group without lag repeats no job";
const NO_PROGRESS: GroupProgress = { partitions: new Map(), supportsCopies: true };

type Listings = readonly [source: GroupListing, target: GroupListing | undefined];
type Compared = Pick<GroupPair, "state" | "detail" | "share">;

interface PartitionPair {
  /** The progress in the source, before it is cut at `end`. */
  readonly whole: Progress;
  /** The offset below which both sides have, or will have, the same jobs; null if it is unknown. */
  readonly end: number | null;
  readonly wanted: Progress;
  readonly present: Progress | undefined;
}

/** @returns an empty array if the group reads no included topic */
export async function compareShareGroup(route: Route, listings: Listings, pairs: readonly Pair[]): Promise<GroupPair[]> {
  const [{ group }] = listings;
  const compared = await compare(route, listings, pairs).catch((error: unknown): Compared => {
    if (!(error instanceof ProtocolError)) throw error;
    if (error.error === "UNSUPPORTED_VERSION")
      return { state: "not copied", detail: `the source does not report the group's progress; ${BY_HAND}` };
    return { state: "waiting", detail: whyUnreadable(group, error), share: error };
  });
  return compared === null ? [] : [{ group, missing: [], present: [], ...compared }];
}

async function compare(route: Route, [{ group, members }, copy]: Listings, pairs: readonly Pair[]): Promise<Compared | null> {
  const { source, target } = route;
  const byId = new Map(pairs.map((pair) => [source.cluster.metadata.topic(pair.name)?.id, pair]));
  const pairOf = ({ topicId }: pb.TopicPartition): Pair | undefined => byId.get(uuidFromBytes(topicId));
  // The target is read first, so that the progress read from the source is never older than the target's copy.
  const inTarget = copy?.type === "share" ? await readProgress(target, group, (each) => pairOf(each) !== undefined) : NO_PROGRESS;
  const read = members === 0 ? readFinalProgress : readProgress;
  const inSource = await read(source, group, (each) => pairOf(each) !== undefined && each.startOffset >= 0);
  if (inSource.partitions.size === 0) return null;
  if (copy !== undefined && copy.type !== "share")
    throw new ProtocolError(
      "GROUP_ID_NOT_FOUND",
      "the target has a consumer group of this name; to copy the share group, save the offsets of that consumer group, and delete it in the target",
    );

  const all: PartitionPair[] = [];
  for (const [key, each] of inSource.partitions) {
    const whole = await surviving(source, each);
    const end = sharedEnd(pairOf(each), each.partition);
    all.push({ whole, end, wanted: cutAt(whole, end ?? Infinity), present: inTarget.partitions.get(key) });
  }
  const notMoved = copy !== undefined && copy.members !== 0 ? [] : all.filter(({ present }) => present?.own !== true);
  const hasMoved = notMoved.length < all.length;
  const share: ShareChanges = {
    partitions: notMoved.filter(({ wanted, present }) => !isSameProgress(wanted, present)),
    settings: hasMoved ? [] : await differingSettings(route, group),
  };
  const result = (state: GroupStatus["state"], detail: string): Compared => ({ state, detail, share });
  if (hasMoved) {
    if (members !== 0) return result("moved", "it also has members in the source, so jobs run twice");
    return result("moved", [...new Set(all.flatMap(whyAhead))].join("; "));
  }
  if (members !== 0) return result("active", "stop its members in the source to move it");
  const uncopied = all.map(({ wanted }) => pairOf(wanted)).find((pair) => pair !== undefined && !isMirrored(pair));
  if (uncopied !== undefined) return result("waiting", `topic "${uncopied.name}" is not being copied`);
  const missing = share.partitions[0]?.wanted;
  if (missing !== undefined) return result("waiting", await whyMissing(source, group, missing, pairOf(missing)));
  if (share.settings[0] !== undefined)
    return result(
      "waiting",
      `the target lacks its setting ${share.settings[0].join("=")}; if that lasts, the mirror's output says why: grant a missing permission, change a rejected value in the source, or ${leaveOut(group)}`,
    );
  return result("ready", inSource.supportsCopies || all.every(({ wanted }) => wanted.drained) ? "" : ONLY_STARTS);
}

/** The offset up to which both sides have the same jobs. After the finish, each side may have its own jobs at the later offsets. */
function sharedEnd(pair: Pair | undefined, partition: number): number | null {
  if (pair?.state === "finished") return finishOffsets(pair.target)?.[partition] ?? null;
  return pair?.state === "stopped" ? null : Infinity;
}

/** Warnings about the jobs that a moved group has finished only in the source: they run again in the target, or are missing there. */
function whyAhead({ whole, end, wanted, present }: PartitionPair): string[] {
  const isBehind = startOf(wanted) > (present === undefined ? 0 : startOf(present));
  const again = "the group has finished more jobs in the source than in the target, and those jobs run again in the target";
  if (end === null) return isBehind ? [`${again} if they were copied, and are missing otherwise`] : [];
  const missing = "it has finished jobs in the source that were never copied, and are missing in the target";
  return [...(isBehind ? [again] : []), ...(startOf(whole) > end ? [missing] : [])];
}

/**
 * Cuts the progress to the records that the source still has. After an unclean election, the stored progress may cover offsets that now
 * belong to new jobs, until the group's next fetch corrects it.
 */
async function surviving({ cluster, limits }: Side, progress: Progress): Promise<Progress> {
  const { topicId, partition, leaderEpoch, endOffset } = progress;
  const topic = cluster.metadata.topicById(uuidFromBytes(topicId));
  if (topic === undefined || leaderEpoch < 0 || leaderEpoch === topic.partitions[partition]?.leaderEpoch) return progress;
  return cutAt(progress, (await survivingHistory(cluster, { topic: topic.name, partition, leaderEpoch, endOffset }, limits)) ?? endOffset);
}

/** The group's settings must be copied: a worker applies its settings only to a new group, and the copied group already exists. */
async function differingSettings({ source, target }: Route, group: string): Promise<ShareChanges["settings"]> {
  const [wanted, present] = await Promise.all([
    source.admin.describeGroupConfigs(group, source.limits),
    target.admin.describeGroupConfigs(group, target.limits),
  ]);
  const values = new Map(present.map(({ name, value }) => [name, value]));
  return wanted.flatMap(({ name, value, source: origin }) =>
    origin === "group" && value !== null && values.has(name) && values.get(name) !== value ? [[name, value] as const] : [],
  );
}

async function whyMissing(source: Side, group: string, { partition, endOffset }: Progress, pair: Pair | undefined): Promise<string> {
  assert(pair !== undefined && isMirrored(pair));
  const subject = `its progress up to offset ${endOffset} of ${pair.name}-${partition}`;
  if (pair.state === "finished" && sharedEnd(pair, partition) === null)
    return `${subject} cannot be copied, because the copy's end is unknown; check its position in the target, and ${leaveOut(group)}`;
  const end = await source.offset({ topic: pair.source, partition }, "end");
  return endOffset > end
    ? `${subject} is beyond the source's end, ${end}; reset the group there, or ${leaveOut(group)}`
    : `${subject} is not copied yet`;
}
