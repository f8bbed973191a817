import { originalTopicOf, uuidToText } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import { listOffsets } from "../../connection/list-offsets.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import { checkTarget } from "../../consumer/settings.ts";
import { type Failure, OptionError } from "../../errors.ts";
import type { TopicPartitionOffset } from "../../records.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import { requireResponses, throwFailures } from "../results.ts";
import { resolvedTopic, withTopics } from "../topics/resolve.ts";
import type { PartitionToReset, PlannedOffset, ResetJobs, ResetTarget } from "./api.ts";
import { fetchStoredOffsets } from "./group-offsets.ts";
import { listGroups } from "./groups.ts";
import { Reset } from "./reset-rules.ts";
import { alterShareOffsets, countJobs, fetchJobStates, type JobMove, planJobs, rejectUnforced } from "./share-reset.ts";

interface SelectedPartition {
  readonly topic: TopicInfo;
  readonly partition: number;
  /** The offset that the caller gave for this partition. Used only if the reset target is `"given"`. */
  readonly offset: number | undefined;
  /** Present if the caller has passed a row of an earlier plan. Used only if the reset target is `"given"`. */
  readonly jobs?: ResetJobs | undefined;
}

/** The offsets of a partition before a reset. */
interface PartitionOffsets {
  readonly start: number;
  readonly end: number;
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
  const named = partitions.map((each) => (typeof each === "string" ? { topic: each, partition: null } : each));
  const names = new Set(named.map(({ topic }) => topic));
  // A replay of a whole topic includes the originals of the dead letters that were sent back, so their copies must not come again too.
  const wanted = to === "beginning" ? named.filter(({ topic }) => !names.has(originalTopicOf(topic) ?? "")) : named;
  // For error messages, which continue with the name of a topic or partition.
  const action = `reset group "${group}" on`;
  return withTopics(cluster, action, wanted, limits, async (topics) => {
    const chosen = new Map<string, SelectedPartition>();
    for (const { topic: name, partition, offset, jobs } of wanted.map((each) => ({ offset: undefined, jobs: undefined, ...each }))) {
      const topic = resolvedTopic(topics, name);
      for (const each of topic.partitions)
        if (partition === null || partition === each.partition)
          chosen.set(`${name}-${each.partition}`, { topic, partition: each.partition, offset, jobs });
    }
    const current = await fetchStoredOffsets(cluster, group, [], limits);
    const offsetsOf = await findOffsets(cluster, [...chosen.values()], to, limits);
    const isShare = current.length === 0 && (await isShareGroup(cluster, group, limits));
    // The groups' states are read after the end offsets, so that they cover every job before those offsets.
    const jobStates = isShare ? await fetchJobStates(cluster, group, [...chosen.values()], limits) : null;
    const committedOffsets = new Map(current.map(({ topic, partition, offset }) => [`${topic}-${partition}`, offset]));
    const moves = new Map<string, JobMove>();
    const failures: Failure[] = [];
    const planned = [...chosen].flatMap(([item, one]) => {
      const { start, end, atTime } = offsetsOf(one);
      const states = jobStates?.get(item);
      const committed = states?.start ?? committedOffsets.get(item) ?? null;
      const offset = to === "given" ? one.offset : offsetFor(to, { start, end, atTime }, committed);
      if (offset === undefined || offset === null) {
        const message = to === "given" ? "no offset is given" : "the group has committed no offset there that could be shifted";
        failures.push({ item, error: "INVALID_REQUEST", message });
        return [];
      }
      const clamped = Math.min(Math.max(offset, start), end);
      if (states)
        moves.set(item, { states, logStart: start, logEnd: end, offset: clamped, planned: to === "given" ? one.jobs : undefined });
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
    const jobs = planJobs(moves, to);
    return planned.map((each) => ({ ...each, ...jobs.get(`${each.topic}-${each.partition}`) }));
  });
}

/** Finds the start and end offset of each partition, and the offset at the target's time. */
async function findOffsets(
  cluster: Cluster,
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
  return (one) => {
    const atTime = times.get(one) ?? -1;
    return {
      start: starts.get(one) ?? 0,
      // The record at the target's time may have been written after the end was listed, and must not be clamped to that end.
      end: Math.max(ends.get(one) ?? 0, atTime),
      atTime: atTime < 0 ? null : atTime,
    };
  };
}

/** Lets a share group restart at these offsets, which may be outside the log.
 * @throws ProtocolError POLICY_VIOLATION if that drops unfinished jobs and is not forced */
export async function restartShareGroup(
  cluster: Cluster,
  group: string,
  offsets: readonly TopicPartitionOffset[],
  options: { readonly force: boolean },
  limits: CallLimits,
): Promise<void> {
  if (!options.force && (await isShareGroup(cluster, group, limits)))
    await withTopics(cluster, `reset share group "${group}" on`, offsets, limits, async (topics) => {
      const chosen = offsets.map((each) => ({ ...each, topic: resolvedTopic(topics, each.topic) }));
      const all = await fetchJobStates(cluster, group, chosen, limits);
      const forward = chosen.flatMap((one) => {
        const states = all.get(`${one.topic.name}-${one.partition}`);
        return states !== undefined && one.offset > states.start ? { ...one, states } : [];
      });
      const offsetsOf = await findOffsets(cluster, forward, "given", limits);
      const jobs = forward.map((one) => {
        const { start: logStart, end: logEnd } = offsetsOf(one);
        const counts = countJobs({ ...one, logStart, logEnd }, "restart");
        return { ...counts, needsForce: counts.dropped > 0 };
      });
      rejectUnforced(group, jobs);
    });
  await alterShareOffsets(
    cluster,
    group,
    offsets.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
    limits,
  );
}

export async function isShareGroup(cluster: Cluster, group: string, limits: CallLimits): Promise<boolean> {
  return cluster.traits.hasExtensions && (await listGroups(cluster, limits)).some((one) => one.group === group && one.type === "share");
}

/** @returns null if the target shifts the committed offset and there is none */
function offsetFor(to: Exclude<ResetTarget, "given">, { start, end, atTime }: PartitionOffsets, committed: number | null): number | null {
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
