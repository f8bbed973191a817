import { type pb, uuidFromBytes } from "@ottla/protocol";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { describeLogDirs } from "./log-dirs.ts";

/** The most segments that one DescribeLogDirs response lists. The limit keeps the response within a few megabytes. */
const SEGMENTS_MAX = 100_000;

/** DescribeLogDirs. If the call asks for them, the response also lists the segments of the described partitions. */
export async function describeLogDirsWithSegments(
  components: Parameters<typeof describeLogDirs>[0] & Components<"clock">,
  context: RequestContext,
  call: pb.DescribeLogDirsCall,
): Promise<pb.DescribeLogDirsAnswer> {
  const answer = await describeLogDirs(components, context, call);
  return call.withSegments === undefined ? answer : { ...answer, segments: listSegments(components, answer.partitions) };
}

/** @returns undefined if there are more than {@link SEGMENTS_MAX} */
function listSegments(
  { clock, partitions }: Components<"clock" | "partitions">,
  described: readonly pb.TopicPartition[],
): pb.SegmentListing | undefined {
  const nowMs = clock.wallMs();
  const listed: pb.PartitionSegments[] = [];
  let count = 0;
  for (const { topicId, partition } of described) {
    const summaries = partitions.get(uuidFromBytes(topicId), partition)?.log.segmentSummaries() ?? [];
    const segments = summaries
      .map(({ baseOffset, endOffset, sizeBytes, newestMs }, at) => ({
        baseOffset,
        endOffset,
        sizeBytes,
        // A producer may set a timestamp so far in the future that the age is not a safe integer, which `ageMs` must be.
        ageMs: Math.max(Number.MIN_SAFE_INTEGER, Math.floor(nowMs - newestMs)),
        active: at === summaries.length - 1,
      }))
      .filter(({ sizeBytes }) => sizeBytes > 0);
    count += segments.length;
    if (count > SEGMENTS_MAX) return undefined;
    listed.push({ topicId, partition, segments });
  }
  return { partitions: listed };
}
