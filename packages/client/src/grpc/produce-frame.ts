import type { Frame } from "@ottla/runtime";
import { pb } from "@ottla/protocol";

const NO_BYTES = new Uint8Array(0);
/** Protobuf tags of `ProduceRequest.partitions` (field 4) and `ProducePartition.records` (field 3), both length-delimited. */
const PARTITION_TAG = (4 << 3) | 2;
const RECORDS_TAG = (3 << 3) | 2;

/** All fields have their default values, which Protobuf does not write. */
const EMPTY_REQUEST: pb.ProduceRequest = { correlationId: 0, acks: 0, timeoutMs: 0, partitions: [], transactionalId: "" };

/**
 * Encodes a ProduceRequest without copying the batches: they are sent as separate parts of the frame. This works because `records` is
 * written as the last field of a partition, and Protobuf merges parts of a message that were encoded one after the other.
 */
export function produceFrame(
  { correlationId, acks, timeoutMs, transactionalId }: Omit<pb.ProduceRequest, "partitions">,
  partitions: readonly pb.ProducePartition[],
): Frame {
  const frame = [pb.ProduceRequest.encode({ ...EMPTY_REQUEST, correlationId, acks, timeoutMs })];
  for (const { topicId, partition, records } of partitions) {
    const head = pb.ProducePartition.encode({ topicId, partition, records: NO_BYTES });
    frame.push(
      Uint8Array.from([
        PARTITION_TAG,
        // The length of the partition's message; the 1 is for RECORDS_TAG.
        ...varint(head.length + 1 + varint(records.length).length + records.length),
        ...head,
        RECORDS_TAG,
        ...varint(records.length),
      ]),
      records,
    );
  }
  if (transactionalId !== "") frame.push(pb.ProduceRequest.encode({ ...EMPTY_REQUEST, transactionalId }));
  return frame;
}

function varint(value: number): number[] {
  const bytes: number[] = [];
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes.push((rest % 128) | 128);
  bytes.push(rest);
  return bytes;
}
