import { ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../../connection/cluster.ts";
import { listOffsets } from "../../connection/list-offsets.ts";
import { ConsumeError } from "../../errors.ts";
import { EARLIEST_TIMESTAMP, LATEST_TIMESTAMP } from "../../transport/timestamps.ts";
import type { SeekTarget } from "../api.ts";
import type { Partition } from "./partition.ts";
import type { ConsumerSettings } from "../settings.ts";

export interface PartitionTarget {
  readonly partition: Partition;
  readonly target: SeekTarget;
}

/** Resolves seek targets ("beginning", "end", a timestamp or an offset) to offsets.
 * @param isolation 1 for `read_committed`, 0 for `read_uncommitted`
 * @throws ConsumeError */
export async function resolveSeekTargets(
  cluster: Cluster,
  targets: readonly PartitionTarget[],
  isolation: 0 | 1,
  signal: AbortSignal,
): Promise<Map<Partition, number>> {
  const offsets = new Map<Partition, number>();
  const lookups: { partition: Partition; timestamp: number }[] = [];
  for (const { partition, target } of targets) {
    if (typeof target === "number") offsets.set(partition, target);
    else if (target === "beginning") lookups.push({ partition, timestamp: EARLIEST_TIMESTAMP });
    else if (target === "end") lookups.push({ partition, timestamp: LATEST_TIMESTAMP });
    else if ("offset" in target) offsets.set(partition, target.offset);
    else lookups.push({ partition, timestamp: target.timestamp });
  }
  // A lookup by time finds nothing (-1) if all records are older; the target is then the end of the partition. List the ends first: an end
  // that is listed afterwards could skip a record that was written between the two requests. EARLIEST and LATEST are negative, and need no
  // such fallback.
  const endLookups = lookups.filter(({ timestamp }) => timestamp >= 0).map(({ partition }) => ({ partition, timestamp: LATEST_TIMESTAMP }));
  for (const [partition, end] of await offsetsAt(cluster, endLookups, isolation, signal)) offsets.set(partition, end);
  for (const [partition, offset] of await offsetsAt(cluster, lookups, isolation, signal)) if (offset >= 0) offsets.set(partition, offset);
  return offsets;
}

/**
 * Finds in each partition the offset of the first record at or after `timestamp`, which may also be EARLIEST or LATEST. With `atOffset`,
 * finds the first record at or after that offset instead. The offset is -1 if there is no such record.
 * @throws ConsumeError
 */
export async function offsetsAt(
  cluster: Cluster,
  times: readonly { partition: Partition; timestamp: number; atOffset?: number }[],
  isolation: 0 | 1,
  signal: AbortSignal,
): Promise<Map<Partition, number>> {
  const offsets = new Map<Partition, number>();
  if (times.length === 0) return offsets;
  const requests = times.map(({ partition, ...wanted }) => ({
    source: partition,
    topic: partition.topic,
    partition: partition.partition,
    ...wanted,
  }));
  for (const [{ source }, answer] of await listOffsets(cluster, requests, isolation, { signal })) {
    if (answer instanceof ProtocolError)
      throw new ConsumeError(
        answer.error,
        source.topic.name,
        source.partition,
        `Cannot list the offsets of ${source.label}: ${answer.message}`,
        answer,
      );
    offsets.set(source, answer.offset);
  }
  return offsets;
}

/**
 * Returns the offset at which to continue after OFFSET_OUT_OF_RANGE. That is `fetchOffset` itself if the log contains it by now: the leader
 * was only lagging. A consumer that has fallen behind the start of the log continues there even if `offsetReset` is latest, because it would
 * have read all those records if it had been a moment faster.
 * @throws ConsumeError when `offsetReset` is none
 */
export async function resetOffset(
  cluster: Cluster,
  partition: Partition,
  { offsetReset, isolation, expectsDeletedRecords, group }: ConsumerSettings,
  signal: AbortSignal,
): Promise<number> {
  const { fetchOffset } = partition;
  const start = (await offsetsAt(cluster, [{ partition, timestamp: EARLIEST_TIMESTAMP }], isolation, signal)).get(partition) ?? -1;
  // Ask with isolation 0 (read_uncommitted) to get the high watermark: an offset beyond the last stable offset is still in range.
  const end = (await offsetsAt(cluster, [{ partition, timestamp: LATEST_TIMESTAMP }], 0, signal)).get(partition) ?? -1;
  if (fetchOffset <= start) partition.logIdentity?.onLogStartReached();
  if (fetchOffset >= start && fetchOffset <= end) return fetchOffset;
  if (offsetReset === "none") {
    throw new ConsumeError(
      "OFFSET_OUT_OF_RANGE",
      partition.topic.name,
      partition.partition,
      `Cannot consume ${partition.label} from offset ${fetchOffset}: the log has offsets ${start} to ${end} (exclusive), and offsetReset is none; seek to an offset in that range, or set offsetReset to earliest or latest`,
    );
  }
  const fields = { topic: partition.topic.name, partition: partition.partition, from: fetchOffset, start, end };
  if (fetchOffset < start) {
    const reader = group === null ? "this consumer" : `group "${group}"`;
    // A client without a logger reports only errors.
    cluster.logger[expectsDeletedRecords ? "debug" : "error"](
      { ...fields, to: start },
      `offsets ${fetchOffset} to ${start - 1} of ${partition.label} were deleted before ${reader} had read them; continuing at the earliest record. If the topic's retention has deleted them, raise it or read sooner`,
    );
    return start;
  }
  const latest = [{ partition, timestamp: LATEST_TIMESTAMP }];
  const to = offsetReset === "earliest" ? start : ((await offsetsAt(cluster, latest, isolation, signal)).get(partition) ?? end);
  cluster.logger.warn({ ...fields, to }, "the offset is beyond the end of the log; continuing where offsetReset says");
  return to;
}
