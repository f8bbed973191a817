// The cluster sees only what a group commits, so some lags have two explanations. Hiding them could hide a stuck consumer, so they stay,
// and get a hint.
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
    const { group, topic, committed, lag } = row;
    if (lag === null || lag === 0) return row;
    if (givenUp.get(group)?.has(topic))
      return {
        ...row,
        hint: `The group may have stopped reading topic ${topic}. If so, "ottla group delete GROUP --topic ${topic}" ends that lag.`,
      };
    if (committed !== null) return row;
    return {
      ...row,
      hint: `Where the group has never committed in topic ${topic}, the lag counts from the start of the log. A consumer with auto.offset.reset=latest skips those records, and that lag ends with its first commit there.`,
    };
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
  return new Set(commits.map(({ topic }) => topic)).difference(new Set(read));
}
