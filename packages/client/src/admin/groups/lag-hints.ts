// A lag in a topic that a group seems to have given up stays, because hiding it could hide a stuck consumer. It gets a hint.
import { originalTopicOf } from "@ottla/protocol";
import type { GroupDescription, PartitionLag } from "./api.ts";

/** A stopped group may have given up a topic for which it has not committed for this long before its last commit. */
const GIVEN_UP_MS = 86_400_000;

/** The time is -1 where it is unknown, as over Kafka's protocol. */
interface Commit {
  readonly topic: string;
  readonly commitTimeMs: number;
}

/** Adds a hint to each row whose lag may be no work for its group. */
export function withHints(
  rows: readonly PartitionLag[],
  described: readonly GroupDescription[],
  commits: ReadonlyMap<string, readonly Commit[]>,
): PartitionLag[] {
  const givenUp = new Map(described.map((each) => [each.group, topicsGivenUp(each, commits.get(each.group) ?? [])]));
  return rows.map((row) => {
    const { group, topic, lag } = row;
    if (!lag || !givenUp.get(group)?.has(topic)) return row;
    const hint = `The group may have stopped reading topic ${topic}. If so, "ottla group delete GROUP --topic ${topic}" ends that lag.`;
    return { ...row, hint };
  });
}

function topicsGivenUp({ members }: GroupDescription, commits: readonly Commit[]): Set<string> {
  const lastMs = commits.reduce((last, { commitTimeMs }) => Math.max(last, commitTimeMs), -1);
  const read =
    members.length > 0
      ? members.flatMap(({ topics, assigned }) => [...topics, ...assigned.map(({ topic }) => topic)])
      : commits.flatMap(({ topic, commitTimeMs }) => (lastMs - commitTimeMs < GIVEN_UP_MS ? topic : []));
  // During a rebalance, the topics of the members may be unknown.
  if (read.length === 0) return new Set();
  // A group reads the dead letters that were sent back to it for as long as it reads their original topic.
  const others = new Set(commits.map(({ topic }) => topic)).difference(new Set(read));
  return new Set([...others].filter((topic) => !read.includes(originalTopicOf(topic) ?? topic)));
}
