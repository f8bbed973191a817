// A share group's progress in a partition is more than an offset: jobs before that offset may be unfinished, and jobs after it finished.
import { decodeShareBlock, describeResetJobs, pb, ProtocolError, uuidFromBytes } from "@ottla/protocol";
import type { CallLimits, Cluster } from "../../connection/cluster.ts";
import type { TopicInfo } from "../../connection/topics.ts";
import type { TopicPartitionOffset } from "../../records.ts";
import { requireSuccess } from "../results.ts";
import { resolvedTopic, withTopics } from "../topics/resolve.ts";
import type { ResetJobs, ResetTarget } from "./api.ts";
import { fetchShareProgress } from "./share-progress.ts";

type Mode = ResetJobs["mode"];

const WIRE_MODES: Readonly<Record<Mode, pb.ShareResetMode>> = {
  rewind: pb.ShareResetMode.SHARE_RESET_REWIND,
  skip: pb.ShareResetMode.SHARE_RESET_SKIP,
  restart: pb.ShareResetMode.SHARE_RESET_RESTART,
};

/** Which jobs of a partition a share group has finished. */
export interface JobStates {
  /** The first unfinished job. */
  readonly start: number;
  /** All jobs from this offset on are unfinished. */
  readonly seenEnd: number;
  /** The unfinished jobs before `seenEnd`. */
  readonly unfinished: readonly { readonly offset: number; readonly length: number }[];
  /** Whether no job is left, although transaction markers may follow `seenEnd`. */
  readonly isDrained: boolean;
  readonly supportsModes: boolean;
}

/** The reset of one partition in which the group has begun. */
export interface JobMove {
  readonly states: JobStates;
  readonly logStart: number;
  readonly logEnd: number;
  readonly offset: number;
  /** From the plan that is being applied. */
  readonly planned: ResetJobs | undefined;
}

/** @returns the states by `topic-partition`, without the partitions in which the group has not begun */
export async function fetchJobStates(
  cluster: Cluster,
  group: string,
  partitions: readonly { readonly topic: TopicInfo; readonly partition: number }[],
  limits: CallLimits,
): Promise<Map<string, JobStates>> {
  const describe = async (wanted: pb.TopicPartition[], withBlocks: boolean): Promise<pb.ShareOffset[]> => {
    const value = { group, partitions: wanted, withBlocks };
    return (await cluster.call("describeShareOffsets", { case: "describeShareOffsets", value }, limits)).partitions;
  };
  const [all, progress] = await Promise.all([describe([], false), fetchShareProgress(cluster, [group], limits)]);
  const summaries = new Map(all.map((each) => [`${uuidFromBytes(each.topicId)}-${each.partition}`, each]));
  const drained = new Set(progress.flatMap(({ topic, partition, left }) => (left === 0 ? `${topic}-${partition}` : [])));
  const states = new Map<string, JobStates>();
  for (const { topic, partition } of partitions) {
    const summary = summaries.get(`${topic.id}-${partition}`);
    // One partition at a time, because a response lists only a limited number of unfinished jobs.
    const [found] = summary?.unfinished ? await describe([{ topicId: topic.idBytes, partition }], true) : [summary];
    if (found?.stored === undefined || found.startOffset < 0) continue;
    const label = `${topic.name}-${partition}`;
    states.set(label, {
      start: found.startOffset,
      seenEnd: found.endOffset,
      unfinished: found.stored.blocks.flatMap(decodeShareBlock),
      isDrained: drained.has(label),
      supportsModes: found.stored.supportsResetModes,
    });
  }
  return states;
}

/** Decides what the reset does with the jobs of each partition. */
export function planJobs(
  moves: ReadonlyMap<string, JobMove>,
  to: ResetTarget,
): Map<string, { readonly offset: number; readonly jobs: ResetJobs }> {
  const isTime = typeof to === "object" && "timestamp" in to;
  const isSkip = to === "end" || to === "committed" || (typeof to === "object" && "shift" in to && to.shift >= 0);
  const repeats = (move: JobMove): boolean => countJobs(move, "rewind").repeated > 0;
  // A reset to a time is a rewind in all partitions, so it drops nothing in a partition that has had no jobs since that time.
  const isRewindToTime = isTime && moves.values().some(repeats);
  const modeOf = (move: JobMove): Mode => {
    const { states, offset, planned } = move;
    if (planned) return planned.mode;
    const isRewind = offset < states.start || (!isSkip && (isRewindToTime || repeats(move) || offset === states.start));
    if (states.supportsModes) return isRewind ? "rewind" : "skip";
    return "restart";
  };
  return new Map(
    Array.from(moves, ([label, move]) => {
      const mode = modeOf(move);
      const counts = countJobs(move, mode);
      // Whoever resets to a time or to the beginning expects every job since then to run again. Whoever moves the offset back by 10 expects
      // only 10 jobs to run again, so repeating more needs force.
      const expectedRepeats = isTime || to === "beginning" ? Infinity : Math.max(0, move.states.start - move.offset);
      const needsForce = counts.dropped > 0 || (move.planned?.needsForce ?? counts.repeated > expectedRepeats);
      const offset = mode === "rewind" ? Math.max(move.logStart, Math.min(move.offset, move.states.seenEnd)) : move.offset;
      return [label, { offset, jobs: { mode, ...counts, needsForce } }];
    }),
  );
}

export function countJobs(move: Omit<JobMove, "planned">, mode: Mode): Pick<ResetJobs, "dropped" | "repeated" | "kept"> {
  const { states, logStart, logEnd } = move;
  const offset = Math.min(Math.max(move.offset, logStart), logEnd);
  const seenEnd = Math.min(Math.max(states.seenEnd, logStart), logEnd);
  const unfinishedIn = (from: number, until: number): number =>
    states.unfinished.reduce((sum, run) => sum + Math.max(0, Math.min(run.offset + run.length, until) - Math.max(run.offset, from)), 0);
  const older = unfinishedIn(logStart, offset);
  const unseen = states.isDrained ? 0 : Math.max(0, offset - seenEnd);
  return {
    dropped: mode === "rewind" ? 0 : older + unseen,
    repeated: mode === "skip" ? 0 : Math.max(0, seenEnd - offset) - unfinishedIn(offset, seenEnd),
    kept: mode === "rewind" ? older + unseen : 0,
  };
}

/** @throws ProtocolError POLICY_VIOLATION if a partition needs force */
export function rejectUnforced(group: string, jobs: readonly Omit<ResetJobs, "mode">[]): void {
  if (jobs.some(({ needsForce }) => needsForce))
    throw new ProtocolError(
      "POLICY_VIOLATION",
      `Share group "${group}" was not reset, because that would ${describeResetJobs(jobs)}. If you want that, pass force: true`,
    );
}

/** Resets a share group that has no members. Without `jobs`, the group restarts at the offset. */
export async function alterShareOffsets(
  cluster: Cluster,
  group: string,
  offsets: readonly (TopicPartitionOffset & { readonly jobs?: ResetJobs | undefined })[],
  limits: CallLimits,
): Promise<void> {
  const action = `reset share group "${group}" on`;
  await withTopics(cluster, action, offsets, limits, async (topics) => {
    const partitions = offsets.map(({ topic, partition, offset, jobs }) => ({
      topicId: resolvedTopic(topics, topic).idBytes,
      partition,
      startOffset: offset,
      mode: WIRE_MODES[jobs?.mode ?? "restart"],
    }));
    const names = new Map(offsets.map(({ topic }) => [resolvedTopic(topics, topic).id, topic]));
    const answer = await cluster.call("alterShareOffsets", { case: "alterShareOffsets", value: { group, partitions, copies: [] } }, limits);
    requireSuccess(action, answer.partitions, ({ topicId, partition }) => `${names.get(uuidFromBytes(topicId)) ?? ""}-${partition}`);
  });
}
