import type { FoundBatch } from "@ottla/log";
import { type BatchHeader, ProtocolError } from "@ottla/protocol";
import type { Leader } from "../leader/leader.ts";
import type { Partition } from "../partition.ts";
import { findRecord } from "./find-record.ts";
import { type Isolation, readableEnd } from "./readable.ts";
import type { BatchHost } from "./walk-batch.ts";

/** Kafka's special values of the timestamp in ListOffsets. The last three concern tiered storage (KIP-405, KIP-1005, KIP-1023). */
export const LATEST = -1;
export const EARLIEST = -2;
const MAX_TIMESTAMP = -3;
const EARLIEST_LOCAL = -4;
const LATEST_TIERED = -5;
const EARLIEST_PENDING_UPLOAD = -6;

export interface FoundOffset {
  /** -1 if there is no such record. */
  readonly offset: number;
  readonly timestamp: number;
  readonly leaderEpoch: number;
}

const NOT_FOUND: FoundOffset = { offset: -1, timestamp: -1, leaderEpoch: -1 };

/** Finds the first record whose timestamp is at or after `timestamp`, which may also be one of the special values above.
 * @param waitUntilMs the monotonic time up to which tiered records are waited for
 * @throws ProtocolError what {@link Partition.requireReadable} throws; OFFSET_NOT_AVAILABLE after that time; RemoteReadError */
export async function listOffset(
  partition: Partition,
  timestamp: number,
  clientEpoch: number,
  isolation: Isolation,
  host: BatchHost,
  waitUntilMs = 0,
): Promise<FoundOffset> {
  const { log, startOffset } = partition;
  const isEarliest = timestamp === EARLIEST || timestamp === EARLIEST_LOCAL;
  // The earliest offset does not depend on the exact high watermark, so a new leader may answer with it before it knows what is committed.
  const readable = partition.requireReadable(clientEpoch, isEarliest ? startOffset : undefined);
  const { epoch } = readable;
  const end = readableEnd(readable, isolation);
  // A consumer that reads up to this end would stop short without noticing.
  if (timestamp === LATEST && isolation === "read_committed") partition.leader?.requireBeforeInDoubt(readable.highWatermark);
  if (timestamp === LATEST) return { offset: end, timestamp: -1, leaderEpoch: epoch };
  // The epoch of a tiered record is reported as unknown. A later epoch in its place would make clients ignore the record's own.
  const at = (offset: number): FoundOffset => ({
    offset,
    timestamp: -1,
    leaderEpoch: offset < log.startOffset ? -1 : (log.epochAt(offset) ?? epoch),
  });
  if (isEarliest) return at(timestamp === EARLIEST ? startOffset : Math.max(startOffset, log.startOffset));
  const leader = partition.requireLeader();
  if (timestamp === LATEST_TIERED || timestamp === EARLIEST_PENDING_UPLOAD) {
    const upload = partition.isTiered ? leader.replica.remoteLog?.upload : undefined;
    if (upload === undefined) return NOT_FOUND;
    if (timestamp === EARLIEST_PENDING_UPLOAD) return at(Math.max(startOffset, upload.endOffset));
    return upload.endOffset > startOffset ? { offset: upload.endOffset - 1, timestamp: -1, leaderEpoch: upload.lastEpoch } : NOT_FOUND;
  }
  if (timestamp < MAX_TIMESTAMP)
    throw new ProtocolError(
      "INVALID_REQUEST",
      `Cannot list the offset at ${timestamp}: it must be a time, or -1 (latest), -2 (earliest), -3 (highest timestamp), -4 (earliest local), -5 (latest tiered) or -6 (earliest pending upload)`,
    );
  const found = await findBatch(leader, timestamp, end, waitUntilMs);
  if (found === null) return NOT_FOUND;
  const wanted = timestamp === MAX_TIMESTAMP ? found.header.maxTimestamp : timestamp;
  const record = await firstRecord(found, wanted, partition.startOffset, host);
  return { ...record, leaderEpoch: found.header.leaderEpoch };
}

async function findBatch(leader: Leader, timestamp: number, end: number, waitUntilMs: number): Promise<FoundBatch | null> {
  const { replica } = leader;
  const { log } = replica;
  const localStart = log.startOffset;
  let local: FoundBatch | null;
  try {
    local = await (timestamp === MAX_TIMESTAMP ? log.maxTimestamp(end) : log.offsetForTimestamp(timestamp, end));
  } catch (error) {
    if (!replica.isTiered || log.startOffset === localStart) throw error;
    return findBatch(leader, timestamp, end, waitUntilMs);
  }
  // The tiered part is searched second, so that it includes what has left the disk meanwhile.
  if (replica.startOffset >= log.startOffset) return local;
  const tiered = replica.environment.tiering.of(leader);
  const wanted = timestamp === MAX_TIMESTAMP ? { largestFrom: local?.header.maxTimestamp ?? -1 } : timestamp;
  return (await tiered.findBatch(wanted, end, waitUntilMs)) ?? local;
}

async function firstRecord(
  { batch, header }: { batch: Uint8Array; header: BatchHeader },
  wanted: number,
  startOffset: number,
  host: BatchHost,
): Promise<{ offset: number; timestamp: number }> {
  const first = { offset: Math.max(header.baseOffset, startOffset), timestamp: header.maxTimestamp };
  // With message.timestamp.type=LogAppendTime the records of a batch have no timestamps of their own.
  if (header.timestampType === "append") return first;
  const record = await findRecord(batch, host, ({ offset, timestamp }) => timestamp >= wanted && offset >= startOffset);
  // The header of a batch may claim a higher timestamp than its records have, or they may be unreadable. Then the result is the start of
  // the batch, so that no record is missed.
  return record === null || record === "unreadable" ? first : record;
}
