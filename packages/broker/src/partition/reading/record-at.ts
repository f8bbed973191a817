import { readBatchHeader } from "@ottla/protocol";
import { afterDownloads } from "./after-downloads.ts";
import { findRecord } from "./find-record.ts";
import type { FoundOffset } from "./list-offsets.ts";
import type { Partition } from "../partition.ts";
import { isAborted, readRecords } from "./read-records.ts";
import type { Isolation } from "./readable.ts";
import type { BatchHost } from "./walk-batch.ts";

/**
 * Finds the first record at or after an offset. For the committed offset of a group, that is the oldest record that the group has not read.
 * @param clientEpoch the leader epoch that the client has sent
 * @param isolation with read_committed, aborted records are skipped. Records of open transactions are not skipped: if their transaction
 * commits, the group has yet to read them
 * @param waitUntilMs the monotonic time up to which tiered records are waited for
 * @returns an offset of -1 when there is none yet
 * @throws ProtocolError what {@link Partition.requireReadable} throws
 */
export async function recordAt(
  partition: Partition,
  offset: number,
  clientEpoch: number,
  isolation: Isolation,
  host: BatchHost,
  waitUntilMs = 0,
): Promise<FoundOffset> {
  let from = Math.max(offset, partition.startOffset);
  const end = partition.requireReadable(clientEpoch, from).highWatermark;
  while (from < end) {
    // A read returns at least one batch, so a limit of 1 byte reads a single batch.
    const until = isolation === "read_committed" ? partition.knownOutcomesEnd(from, end) : end;
    const read = await afterDownloads(host.clock, waitUntilMs, () => readRecords(partition, from, until, 1));
    const [batch] = read.parts;
    if (batch === undefined) break;
    const header = readBatchHeader(batch);
    const { baseOffset, lastOffset, baseTimestamp, maxTimestamp, timestampType, leaderEpoch, recordCount } = header;
    // End markers and aborted records are never given to readers.
    if (header.isControl || (isolation === "read_committed" && isAborted(partition, read, header))) {
      from = lastOffset + 1;
      continue;
    }
    if (recordCount > 0 && timestampType === "append") return { offset: Math.max(from, baseOffset), timestamp: maxTimestamp, leaderEpoch };
    // Groups mostly commit offsets at which a batch begins. The header of that batch has the timestamp of its first record, so the batch
    // need not be decoded.
    if (recordCount > 0 && from <= baseOffset) return { offset: baseOffset, timestamp: baseTimestamp, leaderEpoch };
    const wanted = from;
    const record = await findRecord(batch, host, (each) => each.offset >= wanted);
    if (record === "unreadable") return { offset: from, timestamp: baseTimestamp, leaderEpoch };
    if (record !== null) return { offset: record.offset, timestamp: record.timestamp, leaderEpoch };
    // Compaction has removed the rest of the batch.
    from = lastOffset + 1;
  }
  return { offset: -1, timestamp: -1, leaderEpoch: -1 };
}
