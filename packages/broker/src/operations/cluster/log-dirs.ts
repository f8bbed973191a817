import { type pb, type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import type { Partition } from "../../partition/partition.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { asProtocolError } from "../find-partition.ts";

/** The most segments that one DescribeLogDirs response lists. The limit keeps the response within a few megabytes. */
const SEGMENTS_MAX = 100_000;

/**
 * Describes the logs on this broker's disk, including those that the cluster does not know. If the call has `withSegments`, the response
 * also lists the segments of those logs.
 * @throws ProtocolError KAFKA_STORAGE_ERROR when the free space cannot be read
 */
export async function describeLogDirs(
  components: Components<
    | "certificateEndsMs"
    | "clock"
    | "directory"
    | "diskSpace"
    | "diskWaitMs"
    | "image"
    | "nearLimits"
    | "nodeId"
    | "partitions"
    | "retentionHolds"
  >,
  _: RequestContext,
  call: pb.DescribeLogDirsCall,
): Promise<pb.DescribeLogDirsAnswer> {
  const { freeBytes, totalBytes } = await components.diskSpace().catch((error: unknown) => {
    throw asProtocolError(error);
  });
  const wanted = call.partitions.map(({ topicId, partition }) => components.partitions.get(uuidFromBytes(topicId), partition));
  const partitions = call.partitions.length === 0 ? components.partitions.all() : wanted.filter((each) => each !== undefined);
  const ids = new Map<Uuid, Uint8Array>();
  const described = partitions.map((partition) => describe(components, partition, ids));
  return {
    // The answer also reports when the first of this node's TLS certificates expires, and which of its limits are near.
    certificateEndsMs: components.certificateEndsMs() ?? undefined,
    nearLimits: components.nearLimits(),
    shareGroupHolds: components.retentionHolds.all().map((hold) => ({ ...hold, dueMs: hold.dueMs })),
    directory: components.directory.path,
    lastScrubMs: components.directory.lastScrubMs ?? undefined,
    diskWaitMs: Math.floor(components.diskWaitMs()) || undefined,
    failedLogs: components.partitions.failedLogCount || undefined,
    totalBytes,
    freeBytes,
    partitions: described,
    ...(call.withSegments !== undefined && { segments: listSegments(components, described) }),
  };
}

/** @param ids caches the binary form of topic ids */
function describe(components: Components<"image" | "nodeId">, partition: Partition, ids: Map<Uuid, Uint8Array>): pb.LogDirPartition {
  const { topicId, index, log, highWatermark, whyNotFollowing, whyNotLeading } = partition;
  let idBytes = ids.get(topicId);
  if (idBytes === undefined) ids.set(topicId, (idBytes = uuidToBytes(topicId)));
  return {
    topicId: idBytes,
    partition: index,
    sizeBytes: log.sizeBytes,
    logStartOffset: partition.startOffset,
    highWatermark,
    logEndOffset: log.endOffset,
    damaged: log.unreadableRanges.map(({ from, until }) => ({ from, until })),
    gaps: { ranges: log.gaps },
    // What keeps this replica from leading, or from catching up with its leader; empty if nothing does.
    hindered: whyNotLeading ?? whyNotFollowing ?? describeThrottle(components, topicId, index) ?? "",
    inDoubt: partition.leader?.inheritedTransactions.inDoubt ?? [],
  };
}

/** Describes the rate limit of a reassignment that applies to this replica; null if there is none. */
function describeThrottle({ image, nodeId }: Components<"image" | "nodeId">, topicId: Uuid, index: number): string | null {
  // The partition's metadata record: `adding` lists the replicas that a reassignment adds, and `addingRate` is their rate limit, or 0 for
  // none.
  const record = image.topic(topicId)?.partitions[index];
  const isThrottled = record !== undefined && record.addingRate > 0 && record.adding.includes(nodeId) && !record.isr.includes(nodeId);
  return isThrottled ? `the reassignment is throttled to ${record.addingRate} bytes per second` : null;
}

/** @returns undefined if the partitions have more than {@link SEGMENTS_MAX} segments */
function listSegments(
  { clock, partitions, retentionHolds }: Components<"clock" | "partitions" | "retentionHolds">,
  described: readonly pb.TopicPartition[],
): pb.SegmentListing | undefined {
  const nowMs = clock.wallMs();
  const listed: pb.PartitionSegments[] = [];
  let count = 0;
  for (const { topicId, partition } of described) {
    const replica = partitions.get(uuidFromBytes(topicId), partition);
    const summaries = replica?.log.segmentSummaries() ?? [];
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
    listed.push({ topicId, partition, segments, heldFrom: replica && retentionHolds.of(replica)?.from });
  }
  return { partitions: listed };
}
