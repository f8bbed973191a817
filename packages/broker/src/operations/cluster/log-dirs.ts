import { type pb, type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import type { Partition } from "../../partition/partition.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { asProtocolError } from "../find-partition.ts";

/** Describes the logs on this broker's disk, including those that the cluster does not know.
 * @throws ProtocolError KAFKA_STORAGE_ERROR when the free space cannot be read */
export async function describeLogDirs(
  components: Components<"certificateEndsMs" | "directory" | "diskSpace" | "image" | "nearLimits" | "nodeId" | "partitions">,
  _: RequestContext,
  call: pb.DescribeLogDirsCall,
): Promise<pb.DescribeLogDirsAnswer> {
  const { freeBytes, totalBytes } = await components.diskSpace().catch((error: unknown) => {
    throw asProtocolError(error);
  });
  const wanted = call.partitions.map(({ topicId, partition }) => components.partitions.get(uuidFromBytes(topicId), partition));
  const partitions = call.partitions.length === 0 ? components.partitions.all() : wanted.filter((each) => each !== undefined);
  const ids = new Map<Uuid, Uint8Array>();
  return {
    // The answer also reports when the first of this node's TLS certificates expires, and which of its limits are near.
    certificateEndsMs: components.certificateEndsMs() ?? undefined,
    nearLimits: components.nearLimits(),
    directory: components.directory.path,
    totalBytes,
    freeBytes,
    partitions: partitions.map((partition) => describe(components, partition, ids)),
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
