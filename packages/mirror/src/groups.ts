// Compares the committed offsets of groups.
import assert from "node:assert";
import type { GroupListing } from "@ottla/client";
import { ottlaCommand, type pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import { forEachConcurrently } from "@ottla/runtime";
import { leaveOut, type Route, whyUnreadable } from "./route.ts";
import { compareShareGroup } from "./share-groups/compare.ts";
import type { ShareChanges } from "./share-groups/copy.ts";
import { keyOfResponse, partitionsOf, type Side } from "./side.ts";
import { finishOffsets, isMirrored, type Pair } from "./topics/pairs.ts";

const CONCURRENCY = 8;
const PENDING = "an open transaction has offsets of this group that are not committed yet";

type PairOf = (offset: pb.FetchedOffset) => Pair | undefined;

export interface GroupStatus {
  readonly group: string;
  /**
   * - `active`: the group has members in the source.
   * - `waiting`: its last offsets are not copied yet, or cannot be read. This blocks the finish.
   * - `ready`: its consumers can start in the target.
   * - `moved`: it has members in the target, or has committed offsets there itself.
   * - `not copied`: the mirror cannot copy this group, and `detail` says what to do instead.
   */
  readonly state: "active" | "waiting" | "ready" | "moved" | "not copied";
  readonly detail: string;
}

export interface GroupPair extends GroupStatus {
  /** The source's offsets that the target should have and does not. */
  readonly missing: readonly pb.FetchedOffset[];
  /** The offsets that the group has in the target. */
  readonly present: readonly pb.FetchedOffset[];
  /** Whether a cluster has rejected the request for the group's offsets with an error that a retry will not fix. */
  readonly isRejected?: boolean;
  /** Only for a share group: what must be copied, or the error that prevented the comparison. */
  readonly share?: ShareChanges | ProtocolError;
}

/**
 * The states of the groups for `status` and `finish`. Beyond `compareGroups`, it checks for open transactions and for records that the
 * target has lost. A running mirror does not need those checks in every round.
 */
export async function assessGroups(route: Route, pairs: readonly Pair[]): Promise<GroupStatus[]> {
  const { source, target } = route;
  const mirrored = pairs.filter(isMirrored);
  const partitions = mirrored.flatMap((pair) => partitionsOf(pair.source));
  const compared = await compareGroups(route, pairs, (group) => source.hasPendingOffset(group, partitions));
  const copies = mirrored.flatMap((pair) => (pair.state === "copying" ? partitionsOf(pair.target) : []));
  const ends = await target.offsets(copies, "end");
  const statuses = compared.map(({ group, state, detail, present }): GroupStatus =>
    state === "ready" && present.some((each) => each.copied && each.offset > Number(ends.get(keyOfResponse(each))))
      ? { group, state: "waiting", detail: "the group's offsets are beyond the end of the copy, because the target has lost records" }
      : { group, state, detail },
  );
  return [...(await assessEmptyId(route)), ...statuses];
}

/**
 * Reports the group with the empty id, if there is one. Kafka's clients may commit under that id, but Ottla's gRPC API rejects it and lists
 * it only on request.
 */
export async function assessEmptyId({ source, includesGroup }: Route): Promise<GroupStatus[]> {
  if (!includesGroup("") || !source.cluster.isOttla) return [];
  const { groups } = await source.cluster.call("listGroups", { case: "listGroups", value: { withEmptyId: true } }, source.callLimits);
  const detail = `a group with an empty id cannot be copied; set its offsets with a Kafka client if it needs them, and ${leaveOut("")}`;
  try {
    if (groups.some(({ group }) => group === "")) await source.groupOffsets("");
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    if (error.error === "INVALID_GROUP_ID") return [{ group: "", state: "waiting", detail }];
  }
  // The group does not exist, or we use Kafka's protocol, which lists and reads it like any other group.
  return [];
}

/**
 * Compares the groups that read included topics, and returns them sorted by name. A group that the source no longer has is included if the
 * target still has its copied offsets.
 */
export async function compareGroups(
  route: Route,
  pairs: readonly Pair[],
  isPending?: (group: string) => Promise<boolean>,
): Promise<GroupPair[]> {
  const { source, target } = route;
  // The groups are listed before their offsets are read. So if a group has no members here, the offsets that we read are its final ones.
  const [listed, inTarget] = await Promise.all([source.admin.listGroups(source.limits), target.admin.listGroups(target.limits)]);
  const copies = new Map(inTarget.map((each) => [each.group, each]));
  const byId = new Map(pairs.map((pair) => [source.cluster.metadata.topic(pair.name)?.id, pair]));
  const pairOf: PairOf = ({ topicId }) => byId.get(uuidFromBytes(topicId));
  const groups: GroupPair[] = [];
  const names = new Set(listed.map(({ group }) => group));
  const onlyInTarget = inTarget.filter((each) => !names.has(each.group) && each.type !== "share" && !hasMembers(each));
  await forEachConcurrently([...listed, ...onlyInTarget], CONCURRENCY, async (listing) => {
    const { group } = listing;
    if (!route.includesGroup(group)) return;
    const unread = { group, missing: [], present: [] };
    if (listing.type === "share") return void groups.push(...(await compareShareGroup(route, [listing, copies.get(group)], pairs)));
    try {
      // This is checked before the offsets are read, so that they include the offsets of a transaction that ends in between.
      const hasPending = names.has(group) && !hasMembers(listing) && (await isPending?.(group)) === true;
      const compared = await compareGroup(route, [listing, copies.get(group)], pairOf);
      if (hasPending && compared?.state !== "moved") groups.push({ ...unread, state: "waiting", detail: PENDING });
      else if (compared !== null) groups.push(compared);
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      if (names.has(group)) groups.push({ ...unread, state: "waiting", detail: whyUnreadable(group, error), isRejected: !error.retriable });
    }
  });
  return groups.sort((one, other) => (one.group < other.group ? -1 : 1));
}

async function compareGroup(
  route: Route,
  [listing, copy]: readonly [GroupListing, GroupListing | undefined],
  pairOf: PairOf,
): Promise<GroupPair | null> {
  const { source, target } = route;
  const { group } = listing;
  // The target is read first, so that the offsets read from the source are never older than the target's copies.
  const present = copy === undefined ? new Map<string, pb.FetchedOffset>() : await target.groupOffsets(group);
  const all = listing === copy ? [] : [...(await source.groupOffsets(group)).values()];
  const offsets = all.filter((each) => pairOf(each) !== undefined);
  const isLeftOver = offsets.length === 0 && [...present.values()].some((each) => each.copied && pairOf(each) !== undefined);
  if (offsets.length === 0 && (!isLeftOver || (copy !== undefined && hasMembers(copy)))) return null;
  // This throws if the target cannot have the group, as with an id that is too long for it.
  if (copy === undefined) await target.groupOffsets(group);
  const copyOf = (each: pb.FetchedOffset): pb.FetchedOffset | undefined => present.get(keyOfResponse(each));
  const notMoved = copy !== undefined && hasMembers(copy) ? [] : offsets.filter((each) => copyOf(each)?.copied !== false);
  const missing = notMoved.filter((each) => copyOf(each)?.offset !== each.offset || copyOf(each)?.metadata !== each.metadata);
  const result = (state: GroupStatus["state"], detail: string): GroupPair => ({
    group,
    state,
    detail,
    missing,
    present: [...present.values()],
  });
  if (isLeftOver) return result("ready", "the source no longer has the group's offsets, and the target keeps the offsets that were copied");
  const hasMoved = notMoved.length < offsets.length;
  if (hasMoved) {
    if (hasMembers(listing)) return result("moved", "it also has members in the source, so records are processed twice");
    if (notMoved.length === 0 && offsets.some((each) => copyOf(each) === undefined && each.offset > 0))
      return result(
        "waiting",
        `the group's offsets cannot be copied while it has members in the target; stop those members for a moment, or ${leaveOut(group)}`,
      );
  }
  if (hasMembers(listing)) return result("active", "stop its members in the source to move it");
  const uncopied = notMoved.map(pairOf).find((pair) => pair !== undefined && !isMirrored(pair));
  if (uncopied !== undefined) return result("waiting", `topic "${uncopied.name}" is not being copied`);
  if (missing[0] !== undefined) return result("waiting", await whyMissing(route, group, missing[0], pairOf(missing[0])));
  if (hasMoved)
    return result(
      "moved",
      await whyBehind(
        route,
        group,
        offsets.filter((each) => each.offset > (copyOf(each)?.offset ?? 0)),
        pairOf,
      ),
    );
  return result("ready", offsets.length < all.length ? "it also reads topics that are left out" : "");
}

/**
 * The advice for a moved group that has read further in the source than in the target. It advises a reset to the source's offset only if
 * the copy reaches that offset, because later offsets do not refer to the same records in the target.
 */
async function whyBehind({ target }: Route, group: string, ahead: readonly pb.FetchedOffset[], pairOf: PairOf): Promise<string> {
  for (const each of ahead) {
    const { partition, offset } = each;
    const pair = pairOf(each);
    if (pair === undefined || !isMirrored(pair)) continue;
    const topic = pair.target;
    const copiedEnd = pair.state === "finished" ? finishOffsets(topic)?.[partition] : await target.offset({ topic, partition }, "end");
    if (offset <= (copiedEnd ?? -1))
      return `the group has read further in the source than in the target; if it must not process those records again, stop its consumers and ${resetAdvice(group, { topic: pair.name, partition, offset })}`;
  }
  return ahead.length === 0
    ? ""
    : "the group has read further in the source, into records that are not copied; keep its offsets in the target";
}

async function whyMissing(
  { source }: Route,
  group: string,
  { partition, offset }: pb.FetchedOffset,
  pair: Pair | undefined,
): Promise<string> {
  assert(pair !== undefined && isMirrored(pair));
  const subject = `offset ${offset} of ${pair.name}-${partition}`;
  const end = await source.offset({ topic: pair.source, partition }, "end");
  if (offset > end) return `${subject} is beyond the source's end, ${end}; reset the group there, or ${leaveOut(group)}`;
  const finishedAt = pair.state === "finished" ? finishOffsets(pair.target)?.[partition] : Infinity;
  if (finishedAt === undefined)
    return `${subject} cannot be copied, because the copy's end is unknown; choose the group's position in the target with \`ottla group reset-offsets\``;
  if (offset <= finishedAt) return `${subject} is not copied yet`;
  return `${subject} is beyond the point where the mirror was finished; to continue after the last copied record, ${resetAdvice(group, { topic: pair.name, partition, offset: finishedAt })}`;
}

/** Advises a reset of one partition. Deleting the group to have it copied again would also drop the offsets that only the target has. */
export function resetAdvice(group: string, { topic, partition, offset }: { topic: string; partition: number; offset: number }): string {
  const command = ottlaCommand(
    "group reset-offsets",
    [group],
    ["--topic", `${topic}:${partition}`, "--to-offset", String(offset), "--execute"],
  );
  return `run \`${command}\` in the target, and check again`;
}

/**
 * Warns if the source may hide groups. A user without Describe on the cluster sees only the groups that it may describe. Reading ACLs needs
 * that same permission, so we test for it by reading ACLs.
 */
export async function warnOfHiddenGroups({ admin, limits }: Side): Promise<string[]> {
  const isDenied = await admin.describeAcls({ resourceType: "cluster" }, limits).then(
    () => false,
    (error: unknown) => error instanceof ProtocolError && error.error === "CLUSTER_AUTHORIZATION_FAILED",
  );
  return isDenied
    ? ["The source's user lacks Describe on the cluster, so groups that it may not describe are neither listed nor copied"]
    : [];
}

/** The member count is negative if the user may not describe the group. Such a group is assumed to have members. */
export function hasMembers({ members }: GroupListing): boolean {
  return members !== 0;
}
