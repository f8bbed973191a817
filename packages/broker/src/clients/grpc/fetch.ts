import type { Frame } from "@ottla/host";
import { invariantBroken, pb, uuidFromBytes } from "@ottla/protocol";
import type { FetchedPartition } from "../../operations/records/fetch.ts";
import { isolationOf } from "../../partition/reading/readable.ts";
import type { HandlerComponents } from "../client-protocol.ts";
import type { PendingRequest } from "../pending-request.ts";

const NO_BYTES = new Uint8Array(0);
/** Protobuf tags of FetchResponse.partitions and FetchedPartition.records; both fields are length-delimited (wire type 2). */
const PARTITION_TAG = (2 << 3) | 2;
const RECORDS_TAG = (10 << 3) | 2;

/** Handles one Fetch request of a gRPC client. */
export async function fetch({ operations, metrics }: HandlerComponents, frame: Uint8Array, request: PendingRequest): Promise<Frame> {
  request.name = "Fetch";
  const { correlationId, maxWaitMs, minBytes, maxBytes, isolation, partitions, rack } = pb.FetchRequest.decode(frame);
  const answer = await operations.call(
    "fetch",
    { ...request.context, isolation: isolationOf(isolation) },
    {
      maxWaitMs,
      minBytes,
      maxBytes,
      // Reading starts at a random partition, so that the first one of the request does not always get most of `maxBytes`.
      startPartition: "any",
      rack,
      // A fetch that only waits for records no longer counts against the limit on concurrent requests.
      onWait: () => request.releaseSlot(),
      // A spread would take four times as long as this literal.
      partitions: partitions.map((wanted) => ({
        topicId: uuidFromBytes(wanted.topicId),
        partition: wanted.partition,
        fetchOffset: wanted.fetchOffset,
        maxBytes: wanted.maxBytes,
        leaderEpoch: wanted.leaderEpoch,
        lastFetchedEpoch: wanted.lastEpoch ?? -1,
        fromLeader: wanted.fromLeader,
      })),
    },
  );
  for (const { error } of answer.partitions) if (error !== null) metrics.countError("Fetch", error.code);
  // Releases the memory that is reserved for the records, once the response is sent or dropped.
  request.whenSent(answer.release, answer.bytes);
  return fetchFrame(correlationId, partitions, answer.partitions);
}

/**
 * Encodes a FetchResponse without copying the records: their buffers are sent between the encoded fields, as the log returned them. So the
 * records come last in each partition, which is allowed because a protobuf decoder accepts fields in any order.
 */
function fetchFrame(correlationId: number, requested: readonly pb.FetchPartition[], fetched: readonly FetchedPartition[]): Uint8Array[] {
  const frame = [pb.FetchResponse.encode({ correlationId, partitions: [], errorCode: 0, errorMessage: "" })];
  for (let i = 0; i < fetched.length; i++) {
    const result = fetched[i];
    const { topicId, partition } = requested[i] ?? {};
    if (result === undefined || topicId === undefined || partition === undefined)
      invariantBroken(`${fetched.length} answers for ${requested.length} partitions`);
    // All fields of the partition except its records. An empty `records` is not encoded.
    const head = pb.FetchedPartition.encode({
      topicId,
      partition,
      errorCode: result.error?.code ?? 0,
      errorMessage: result.error?.message ?? "",
      errorDetails: result.error?.details,
      highWatermark: result.highWatermark,
      lastStableOffset: result.lastStableOffset,
      logStartOffset: result.logStartOffset,
      tombstonesRemovedTo: result.compaction?.tombstonesRemovedTo ?? 0,
      compactedTo: result.compaction?.compactedTo ?? 0,
      leaderEpoch: result.leaderEpoch,
      leader: result.leader,
      records: NO_BYTES,
      aborted: result.aborted.map(({ producerId, firstOffset }) => ({ producerId, firstOffset })),
      divergesAt: result.diverging?.endOffset,
      preferredReplica: result.preferredReplica < 0 ? undefined : result.preferredReplica,
    });
    frame.push(partitionPrefix(head, result.bytes), ...result.records);
  }
  return frame;
}

/**
 * Encodes everything of one partition that precedes its records: PARTITION_TAG, the partition's total length, `head`, and then, if there
 * are records, RECORDS_TAG and their length.
 */
function partitionPrefix(head: Uint8Array, recordBytes: number): Uint8Array {
  const recordsPrefixBytes = recordBytes > 0 ? 1 + varintLength(recordBytes) : 0;
  const length = head.length + recordsPrefixBytes + recordBytes;
  const bytes = new Uint8Array(1 + varintLength(length) + head.length + recordsPrefixBytes);
  bytes[0] = PARTITION_TAG;
  let at = writeVarint(bytes, 1, length);
  bytes.set(head, at);
  at += head.length;
  if (recordBytes > 0) {
    bytes[at] = RECORDS_TAG;
    writeVarint(bytes, at + 1, recordBytes);
  }
  return bytes;
}

function varintLength(value: number): number {
  let length = 1;
  for (let limit = 128; value >= limit; limit *= 128) length++;
  return length;
}

/** @returns the position after what was written */
function writeVarint(bytes: Uint8Array, from: number, value: number): number {
  let at = from;
  let rest = value;
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[at++] = (rest % 128) | 128;
  bytes[at++] = rest;
  return at;
}
