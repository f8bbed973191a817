import { pb, uuidFromBytes, uuidToText } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import type { TopicPartition } from "../../records.ts";
import { requireSuccess, throwFailures } from "../results.ts";
import { topicNames } from "../topics/resolve.ts";
import type { GroupDescription, GroupEvent, GroupListing, GroupState, GroupType } from "./api.ts";

/** Indexed by the numbers of `pb.GroupState`. */
const states: readonly GroupState[] = ["Unknown", "Empty", "PreparingRebalance", "CompletingRebalance", "Reconciling", "Stable"];
/** Indexed by the numbers of `pb.GroupEvent_Kind`. */
const kinds: readonly GroupEvent["kind"][] = [
  "unknown",
  "joined",
  "left",
  "timed-out",
  "too-slow",
  "replaced",
  "subscribed",
  "topics-changed",
  "rebalanced",
  "administered",
];

function groupState(state: pb.GroupState): GroupState {
  return states[state] ?? "Unknown";
}

function groupType(type: pb.GroupType): GroupType {
  return type === pb.GroupType.SHARE ? "share" : type === pb.GroupType.CONSUMER ? "consumer" : "classic";
}

export async function listGroups(cluster: Cluster, limits: CallLimits): Promise<GroupListing[]> {
  const { groups } = await cluster.call("listGroups", { case: "listGroups", value: { withEmptyId: false } }, limits);
  return groups.map(({ type, state, emptySinceMs: _, unused, ...listed }) => ({
    ...listed,
    type: groupType(type),
    state: groupState(state),
    ...(unused && { unused }),
  }));
}

/** @throws AdminError GROUP_ID_NOT_FOUND */
export async function describeGroups(cluster: Cluster, groups: readonly string[], limits: CallLimits): Promise<GroupDescription[]> {
  const wanted = [...new Set(groups)];
  const answer = await cluster.call("describeGroups", { case: "describeGroups", value: { groups: wanted } }, limits);
  const found = new Map(answer.groups.map((each) => [each.group, each]));
  throwFailures(
    "describe",
    wanted
      .filter((group) => !found.has(group))
      .map((group) => ({
        item: `group "${group}"`,
        resource: group,
        error: "GROUP_ID_NOT_FOUND",
        message: "there is no such group: it has no members and no committed offsets",
      })),
  );
  const memberPartitions = answer.groups.flatMap(({ members }) => members.flatMap(({ assigned, target }) => [...assigned, ...target]));
  const names = await topicNames(
    cluster,
    memberPartitions.map(({ topicId }) => uuidFromBytes(topicId)),
    limits,
  );
  const named = (topics: readonly pb.TopicPartitions[]): TopicPartition[] =>
    topics.flatMap(({ topicId, partitions }) => {
      const id = uuidFromBytes(topicId);
      return partitions.map((partition) => ({ topic: names.get(id) ?? uuidToText(id), partition }));
    });
  return wanted.flatMap((group) => {
    const described = found.get(group);
    if (described === undefined) return [];
    const { type, state, members, ...rest } = described;
    return {
      ...rest,
      type: groupType(type),
      state: groupState(state),
      members: members.map(({ instanceId, assigned, target, ...member }) => ({
        ...member,
        instanceId: instanceId ?? null,
        assigned: named(assigned),
        target: named(target),
      })),
    };
  });
}

export async function groupHistory(cluster: Cluster, group: string, limits: CallLimits): Promise<GroupEvent[]> {
  const { events } = await cluster.call("groupHistory", { case: "groupHistory", value: { group } }, limits);
  return events.map(({ kind, instanceId, ...event }) => ({ ...event, kind: kinds[kind] ?? "unknown", instanceId: instanceId ?? null }));
}

export async function deleteGroups(cluster: Cluster, groups: readonly string[], limits: CallLimits): Promise<void> {
  const answer = await cluster.call("deleteGroups", { case: "deleteGroups", value: { groups: [...groups] } }, limits);
  requireSuccess(
    "delete",
    answer.groups,
    ({ group }) => `group "${group}"`,
    ({ group }) => group,
  );
}
