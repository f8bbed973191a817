import { uuidToText } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { listOffsets } from "../../connection/list-offsets.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import { checkTarget } from "../../consumer/settings.ts";
import { type Failure, OptionError } from "../../errors.ts";
import type { TopicPartitionOffset } from "../../records.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import { requireResponses, throwFailures } from "../results.ts";
import { resolvedTopic, withTopics } from "../topics/resolve.ts";
import type { PartitionToReset, PlannedOffset, ResetTarget } from "./api.ts";
import { fetchStoredOffsets } from "./group-offsets.ts";
import { listGroups } from "./groups.ts";
import { Reset } from "./reset-rules.ts";
import { fetchShareProgress } from "./share-progress.ts";

interface SelectedPartition {
  readonly topic: TopicInfo;
  readonly partition: number;
  /** The offset that the caller gave for this partition. Used only if the reset target is `"given"`. */
  readonly offset: number | undefined;
}

/** The offsets of a partition before a reset. */
interface PartitionOffsets {
  readonly start: number;
  readonly end: number;
  readonly committed: number | null;
  /** The first record at or after the target's time; null if there is none. */
  readonly atTime: number | null;
}

/** Finds the offsets at which the group would resume, and commits nothing.
 * @throws AdminError also for a partition that has no committed offset to shift, or no offset for the target `given`; ProtocolError as
 *   {@link Reset.check} does */
export function planGroupReset(
  cluster: Cluster,
  group: string,
  partitions: readonly PartitionToReset[],
  to: ResetTarget,
  options: { readonly force: boolean },
  limits: CallLimits,
): Promise<PlannedOffset[]> {
  checkResetTarget(to);
  const wanted = partitions.map((each) => (typeof each === "string" ? { topic: each, partition: null } : each));
  // For error messages, which continue with the name of a topic or partition.
  const action = `reset group "${group}" on`;
  return withTopics(cluster, action, wanted, limits, async (topics) => {
    const chosen = new Map<string, SelectedPartition>();
    for (const { topic: name, partition, offset } of wanted.map((each) => ({ offset: undefined, ...each }))) {
      const topic = resolvedTopic(topics, name);
      for (const each of topic.partitions)
        if (partition === null || partition === each.partition)
          chosen.set(`${name}-${each.partition}`, { topic, partition: each.partition, offset });
    }
    const current = await fetchStoredOffsets(cluster, group, [], limits);
    const offsetsOf = await findOffsets(cluster, await orShareOffsets(cluster, group, current, limits), [...chosen.values()], to, limits);
    const failures: Failure[] = [];
    const planned = [...chosen].flatMap(([item, one]) => {
      const { start, end, committed, atTime } = offsetsOf(one);
      const offset = to === "given" ? one.offset : offsetFor(to, { start, end, committed, atTime });
      if (offset === undefined || offset === null) {
        const message = to === "given" ? "no offset is given" : "the group has committed no offset there that could be shifted";
        failures.push({ item, error: "INVALID_REQUEST", message });
        return [];
      }
      const clamped = Math.min(Math.max(offset, start), end);
      const topicPartition = { topic: one.topic.name, partition: one.partition };
      return {
        ...topicPartition,
        topicId: uuidToText(one.topic.id),
        offset: clamped,
        committed,
        outside: clamped === offset ? null : offset,
      };
    });
    throwFailures(action, failures);
    new Reset(group, current, wanted, options).check(planned);
    return planned;
  });
}

/** Finds the start, end and committed offset of each partition, and the offset at the target's time. */
async function findOffsets(
  cluster: Cluster,
  offsets: readonly TopicPartitionOffset[],
  chosen: readonly SelectedPartition[],
  to: ResetTarget,
  limits: CallLimits,
): Promise<(one: SelectedPartition) => PartitionOffsets> {
  // Lists the offset of each partition at a timestamp, with isolation level 0 (read_uncommitted).
  const listed = async (timestamp: number): Promise<Map<SelectedPartition, number>> => {
    const requests = chosen.map((one) => ({ topic: one.topic, partition: one.partition, timestamp, one }));
    const answers = requireResponses(
      "list the offsets of",
      await listOffsets(cluster, requests, 0, limits),
      ({ topic, partition }) => `${topic.name}-${partition}`,
    );
    return new Map([...answers].map(([{ one }, { offset }]) => [one, offset]));
  };
  const hasTime = typeof to === "object" && "timestamp" in to;
  // If no record is as recent as the timestamp, the group resumes at the end offset. So list the end offsets before searching for the
  // timestamp: an end offset that is listed afterwards could skip records that were written between the two requests.
  const ends = await listed(LATEST_TIMESTAMP);
  const [starts, times] = await Promise.all([
    listed(EARLIEST_TIMESTAMP),
    hasTime ? listed(to.timestamp) : new Map<SelectedPartition, number>(),
  ]);
  const committed = new Map(offsets.map((each) => [`${each.topic}-${each.partition}`, each]));
  return (one) => {
    const atTime = times.get(one) ?? -1;
    return {
      start: starts.get(one) ?? 0,
      // The record at the target's time may have been written after the end was listed, and must not be clamped to that end.
      end: Math.max(ends.get(one) ?? 0, atTime),
      committed: committed.get(`${one.topic.name}-${one.partition}`)?.offset ?? null,
      atTime: atTime < 0 ? null : atTime,
    };
  };
}

/**
 * Returns the group's committed offsets. A share group commits none, so its start offsets (the first unfinished records) are returned
 * instead.
 */
async function orShareOffsets(
  cluster: Cluster,
  group: string,
  committed: TopicPartitionOffset[],
  limits: CallLimits,
): Promise<TopicPartitionOffset[]> {
  if (committed.length > 0 || !(await isShareGroup(cluster, group, limits))) return committed;
  return (await fetchShareProgress(cluster, [group], limits)).map(({ topic, partition, start }) => ({ topic, partition, offset: start }));
}

export async function isShareGroup(cluster: Cluster, group: string, limits: CallLimits): Promise<boolean> {
  return cluster.traits.hasExtensions && (await listGroups(cluster, limits)).some((one) => one.group === group && one.type === "share");
}

/** @returns null if the target shifts the committed offset and there is none */
function offsetFor(to: Exclude<ResetTarget, "given">, { start, end, committed, atTime }: PartitionOffsets): number | null {
  if (typeof to === "number") return to;
  if (to === "beginning") return start;
  if (to === "end") return end;
  if (to === "committed") return committed ?? end;
  if ("offset" in to) return to.offset;
  if ("timestamp" in to) return atTime ?? end;
  return committed === null ? null : committed + to.shift;
}

function checkResetTarget(to: ResetTarget): void {
  if (to === "committed" || to === "given") return;
  if (typeof to !== "object" || !("shift" in to)) return checkTarget(to);
  if (!Number.isSafeInteger(to.shift))
    throw new OptionError("shift", `Cannot shift offsets by ${String(to.shift)}: it must be a whole number of records`);
}
