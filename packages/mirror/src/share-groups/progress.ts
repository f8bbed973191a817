// The progress of a share group in one partition, and how it is read. A "job" is a record that a share group consumes.
import { decodeShareBlock, OFFSETS_PER_SHARE_BLOCK, type pb, uuidFromBytes } from "@ottla/protocol";
import { splitBySize } from "@ottla/runtime";
import { keyOf, keyOfResponse, offsetIn, type Side } from "../side.ts";

/**
 * A "run" is a range of consecutive unfinished jobs in a `pb.ShareBlock`. This many runs take up to 2 MB, which is half of what the
 * controllers accept in one change.
 */
export const RUNS_PER_REQUEST = 100_000;

/** All jobs below `endOffset` are finished, except those in `blocks`. `endOffset` is -1 if the group has not begun. */
export interface Progress extends pb.TopicPartition, Omit<pb.StoredShareProgress, "supportsResetModes"> {
  readonly endOffset: number;
  /** Whether the cluster reports a lag of 0 for the group. It is only set over Kafka's protocol. */
  readonly drained: boolean;
}

export interface GroupProgress {
  /** By `keyOf`. */
  readonly partitions: ReadonlyMap<string, Progress>;
  /** Whether the cluster reports a group's full progress and can import it. Kafka reports only start offsets. */
  readonly supportsCopies: boolean;
}

/** @throws ProtocolError */
export async function readProgress(
  { cluster, limits }: Side,
  group: string,
  includes: (offset: pb.ShareOffset) => boolean,
): Promise<GroupProgress> {
  const describe = (value: pb.DescribeShareOffsetsCall): Promise<pb.DescribeShareOffsetsAnswer> =>
    cluster.call("describeShareOffsets", { case: "describeShareOffsets", value }, limits);
  const { partitions: all, supportsCopies } = await describe({ group, partitions: [], withBlocks: false });
  const included = all.filter(includes);
  const partitions = new Map(included.map((each) => [keyOfResponse(each), progressOf(each)]));
  const withUnfinished = included.filter(({ unfinished }) => supportsCopies && unfinished > 0);
  for (const some of splitBySize(withUnfinished, RUNS_PER_REQUEST, ({ unfinished }) => unfinished))
    for (const each of (await describe({ group, partitions: some, withBlocks: true })).partitions)
      partitions.set(keyOfResponse(each), progressOf(each));
  return { partitions, supportsCopies };
}

/**
 * Reads the progress of a group that has no members. Kafka's start offset stays behind the last acknowledged jobs, so those jobs would run
 * again if we copied that offset. So we read the partitions' last stable offsets, and then the group's lag: if the lag is 0, all jobs below
 * those offsets are finished.
 */
export async function readFinalProgress(
  source: Side,
  group: string,
  includes: (offset: pb.ShareOffset) => boolean,
): Promise<GroupProgress> {
  const first = await readProgress(source, group, includes);
  const requests = [...first.partitions.values()].flatMap(({ topicId, partition, drained }) => {
    const topic = source.cluster.metadata.topicById(uuidFromBytes(topicId));
    return drained && topic !== undefined ? { topic, partition } : [];
  });
  if (requests.length === 0) return first;
  const ends = await source.offsets(requests, "stable");
  const second = await readProgress(source, group, includes);
  const partitions = new Map(first.partitions);
  for (const request of requests) {
    const progress = second.partitions.get(keyOf(request));
    if (progress === undefined) continue;
    const endOffset = Math.max(progress.endOffset, progress.drained ? offsetIn(ends, request) : 0);
    partitions.set(keyOf(request), { ...progress, endOffset });
  }
  return { ...first, partitions };
}

function progressOf({ topicId, partition, startOffset, endOffset, stored, drained }: pb.ShareOffset): Progress {
  const { reset = 0, own = true, leaderEpoch = -1, blocks = [] } = stored ?? {};
  // Without the blocks, only the jobs below the start offset are known to be finished.
  return { topicId, partition, endOffset: blocks.length === 0 ? startOffset : endOffset, drained, reset, own, leaderEpoch, blocks };
}

/** The offset of the first job that is not finished. */
export function startOf({ blocks: [first], endOffset }: Progress): number {
  return first === undefined ? endOffset : first.block * OFFSETS_PER_SHARE_BLOCK + Math.min(...first.starts);
}

export function isSameProgress(one: Progress, other: Progress | undefined): boolean {
  const runsOf = ({ blocks }: Progress): string => JSON.stringify(blocks.map(decodeShareBlock));
  return one.endOffset === other?.endOffset && runsOf(one) === runsOf(other);
}

/** Drops the progress from `endOffset` on, because those offsets may be given to other jobs. */
export function cutAt(progress: Progress, endOffset: number): Progress {
  if (progress.endOffset <= endOffset) return progress;
  const blocks = progress.blocks.flatMap((each): pb.ShareBlock[] => {
    const room = endOffset - each.block * OFFSETS_PER_SHARE_BLOCK;
    const starts = each.starts.filter((start) => start < room);
    const kept = (values: readonly number[]): number[] => values.slice(0, starts.length);
    const block = {
      ...each,
      starts,
      lengths: starts.map((start, at) => Math.min(each.lengths[at] ?? 0, room - start)),
      deliveries: kept(each.deliveries),
      notBeforeMs: kept(each.notBeforeMs),
      pausedUntilMs: kept(each.pausedUntilMs),
      pauseMs: kept(each.pauseMs),
    };
    return starts.length === 0 ? [] : [block];
  });
  return { ...progress, endOffset, blocks };
}
