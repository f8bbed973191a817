// Copies the records of one partition. Only one batch is in flight at a time, so whatever fails, the new partition holds the first records
// of the backup without a gap, and its end offset says where to resume.

import type { Ottla, Producer } from "@ottla/client";
import type { Checkpoint } from "./checkpoints.ts";
import type { Chunk, SourceRecord } from "./record-chunks.ts";

const CHECKPOINT_BYTES = 64 * 1024 * 1024;

/** The new topic has records that the restore did not write, so it cannot be completed. */
export class ForeignRecordsError extends Error {
  override readonly name = "ForeignRecordsError";
}

export interface PartitionCopy {
  readonly ottla: Ottla;
  readonly topic: string;
  /** Where `chunks` begins. */
  readonly checkpoint: Checkpoint;
  /** The end offset of the new partition. */
  readonly endOffset: number;
  readonly chunks: AsyncIterable<Chunk>;
  producerFor(codec: Chunk["codec"]): Producer;
  save(checkpoint: Checkpoint): Promise<void>;
  /** Called for each chunk, also if an earlier run has copied it. */
  onCopied(last: SourceRecord, chunk: Chunk): void;
}

/** @returns the number of records in the new partition
 * @throws ForeignRecordsError */
export async function copyPartition(copy: PartitionCopy, signal: AbortSignal): Promise<number> {
  const { topic, checkpoint, endOffset } = copy;
  const { partition } = checkpoint;
  let unsaved: Checkpoint | null = null;
  let unsavedBytes = 0;

  const write = async (chunk: Chunk, offset: number): Promise<void> => {
    const { records, bytes, codec } = chunk;
    const present = Math.max(0, endOffset - offset);
    const lastPresent = records[present - 1];
    if (lastPresent !== undefined && !(await hasRecordAt(copy, endOffset - 1, lastPresent, signal)))
      throw new ForeignRecordsError(`the record at offset ${endOffset - 1} is not that of the backup`);
    const last = records.at(-1);
    if (last === undefined) return;
    const lastOffset = offset + records.length - 1;
    const written = (await copy.producerFor(codec).sendAll(topic, records.slice(present))).at(-1)?.offset ?? -1;
    if (written !== -1 && written !== lastOffset) throw new ForeignRecordsError(`a record got offset ${written}, not ${lastOffset}`);
    copy.onCopied(last, chunk);
    // The checkpoint is before the last record, which a later run compares.
    unsaved = { partition, records: lastOffset, sourceOffset: last.sourceOffset };
    unsavedBytes += bytes;
    if (unsavedBytes < CHECKPOINT_BYTES) return;
    await copy.save(unsaved);
    [unsaved, unsavedBytes] = [null, 0];
  };

  let { records } = checkpoint;
  let writing = Promise.resolve();
  try {
    for await (const chunk of copy.chunks) {
      await writing;
      signal.throwIfAborted();
      writing = write(chunk, records);
      // The failure is reported once the next chunk has been read.
      writing.catch(() => {});
      records += chunk.records.length;
    }
  } finally {
    await writing;
  }
  if (records < endOffset) throw new ForeignRecordsError(`it ends at offset ${endOffset}, and the backup has only ${records} records`);
  if (unsaved !== null) await copy.save(unsaved);
  return records;
}

async function hasRecordAt({ ottla, topic }: PartitionCopy, offset: number, expected: SourceRecord, signal: AbortSignal): Promise<boolean> {
  const assign = [{ topic, partition: expected.partition, offset: { offset } }];
  await using consumer = ottla.consumer({ assign, until: "end", offsetReset: "earliest", includesSentBack: true, signal });
  for await (const { records } of consumer.batches()) {
    const [found] = records;
    if (found === undefined) continue;
    return (
      found.offset === offset &&
      found.timestamp === expected.timestamp &&
      isSame(found.key, expected.key) &&
      isSame(found.value, expected.value)
    );
  }
  signal.throwIfAborted();
  return false;
}

function isSame(one: Uint8Array | null, other: Uint8Array | null): boolean {
  return one === null || other === null ? one === other : Buffer.compare(one, other) === 0;
}
