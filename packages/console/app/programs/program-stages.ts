import type { GroupMember, PartitionLag } from "@ottla/client";
import { sum } from "./program-facts.ts";
import type { Step } from "./program-graph.ts";

/** A stage of an `@ottla/streams` program: a group of steps with no topic between them. Each partition of its input is a separate task. */
export interface StageStats {
  /** The input topics of the stage. */
  readonly topics: readonly string[];
  /** The lag in offsets; null if unknown. */
  readonly lag: number | null;
  /** The age of the oldest unread record; null if unknown. */
  readonly lagMs: number | null;
  /** The processes that run the stage, each with its partitions. */
  readonly processes: readonly { readonly member: GroupMember; readonly partitions: readonly number[] }[];
}

/** Groups a program's steps into stages, each with its lag and the members of the program's consumer group that run it. */
export function stagesOf(steps: readonly Step[], members: readonly GroupMember[], lags: readonly PartitionLag[]): StageStats[] {
  const stages = new Map<number, Set<string>>();
  for (const { stage, reads } of steps) if (reads !== undefined) stages.set(stage, (stages.get(stage) ?? new Set()).add(reads));
  return [...stages.values()].map((topics) => ({
    topics: [...topics],
    ...lagOf(lags.filter(({ topic }) => topics.has(topic))),
    processes: members.flatMap((member) => {
      const partitions = new Set(member.assigned.flatMap(({ topic, partition }) => (topics.has(topic) ? [partition] : [])));
      return partitions.size === 0 ? [] : [{ member, partitions: [...partitions].sort((a, b) => a - b) }];
    }),
  }));
}

/** The total lag of these partitions, and the age of their oldest unread record. */
export function lagOf(lags: readonly PartitionLag[]): { lag: number | null; lagMs: number | null } {
  const knownLags = lags.flatMap(({ lag }) => lag ?? []);
  const ages = lags.flatMap(({ lagMs }) => lagMs ?? []);
  return { lag: knownLags.length === 0 ? null : sum(knownLags), lagMs: ages.length === 0 ? null : Math.max(...ages) };
}
