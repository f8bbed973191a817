import { ProtocolError } from "@ottla/protocol";
import type { Partition } from "../../partition/partition.ts";
import { type Isolation, type ReadableRange, readableEnd } from "../../partition/reading/readable.ts";
import type { BrokerParts, RequestContext } from "../context.ts";
import type { FetchPartition } from "./fetch.ts";
import { asProtocolError, findPartition } from "../find-partition.ts";
import { nearestReplica } from "./nearest-replica.ts";

/** A snapshot of a partition's state, which a fetch takes before it reads. */
export interface PartitionView {
  /** Null when the partition cannot be read; `error` says why. */
  readonly partition: Partition | null;
  readonly error: ProtocolError | null;
  /** Whether the error goes away as soon as the high watermark rises. */
  readonly isTemporary: boolean;
  /** Whether the fetch offset is after the end of this log. */
  readonly isBeyondEnd: boolean;
  /** The leader epoch in which this replica leads or follows; -1 if it has no role. */
  readonly epoch: number;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly isolation: Isolation;
  /** The offset up to which this client may read here, exclusive; -1 when it should read nothing here. */
  readonly end: number;
  /** The broker at which the client should read instead, because it is in the client's rack; -1 for none. */
  readonly preferredReplica: number;
  /** Where the client's records diverge from this log (KIP-595); null if they do not. */
  readonly diverging: { readonly epoch: number; readonly endOffset: number } | null;
}

/** Determines the range of offsets that a client may read from this broker's replica. Errors are returned in the view, not thrown.
 * @param rack the client's rack; empty if it reads only from leaders
 * @param refusal why the client may not read the topic, null if it may */
export function viewPartition(
  parts: BrokerParts,
  context: RequestContext,
  wanted: FetchPartition,
  rack: string,
  refusal: ProtocolError | null,
): PartitionView {
  const { isolation } = context;
  let partition: Partition | null = null;
  try {
    if (refusal !== null) throw refusal;
    partition = findPartition(parts, wanted.topicId, wanted.partition);
    // A follower serves only clients in its own rack (KIP-392). Both `require…` methods return how far the client may read, or throw.
    if (partition.role === "follower" && rack !== "" && rack === parts.config.brokerRack)
      return viewOf(partition, partition.requireFollowing(wanted.leaderEpoch, wanted.fetchOffset, wanted.lastFetchedEpoch), isolation);
    const readable = partition.requireReadable(wanted.leaderEpoch, wanted.fetchOffset);
    const { startOffset, endOffset } = partition.log;
    if (wanted.fetchOffset < startOffset) throw outOfRange(partition, wanted);
    const diverging = wanted.lastFetchedEpoch < 0 ? null : divergence(partition, wanted);
    if (diverging === null && wanted.fetchOffset > endOffset) throw outOfRange(partition, wanted);
    const view = viewOf(partition, readable, isolation);
    if (diverging !== null) return { ...view, diverging };
    // `partition.leader` is this replica's state as the leader; null if it does not lead.
    const nearest = partition.leader === null ? -1 : nearestReplica(parts, context, partition.leader, rack, wanted.fetchOffset);
    return nearest < 0 ? view : { ...view, end: -1, preferredReplica: nearest };
  } catch (cause) {
    const error = asProtocolError(cause);
    const isTemporary = partition !== null && error.error === "OFFSET_NOT_AVAILABLE";
    return {
      partition: isTemporary ? partition : null,
      error,
      isTemporary,
      isBeyondEnd: error.error === "OFFSET_OUT_OF_RANGE" && wanted.fetchOffset >= (partition?.log.startOffset ?? 0),
      epoch: partition?.roleEpoch ?? -1,
      highWatermark: partition?.readableTo ?? -1,
      lastStableOffset: -1,
      isolation,
      end: -1,
      preferredReplica: -1,
      diverging: null,
    };
  }
}

function viewOf(partition: Partition, readable: ReadableRange, isolation: Isolation): PartitionView {
  const { epoch, highWatermark, lastStableOffset } = readable;
  return {
    partition,
    error: null,
    isTemporary: false,
    isBeyondEnd: false,
    epoch,
    highWatermark,
    lastStableOffset,
    isolation,
    end: readableEnd(readable, isolation),
    preferredReplica: -1,
    diverging: null,
  };
}

/** Replaces OFFSET_OUT_OF_RANGE, for an offset beyond the log end, by the retriable OFFSET_NOT_AVAILABLE. Used while it is uncertain whether this broker is
 * still the leader. */
export function makeBeyondEndRetriable(view: PartitionView): PartitionView {
  if (!view.isBeyondEnd) return view;
  const why =
    "it is beyond the end of this broker's log, but the controllers have not confirmed that this broker is still the leader; try again";
  return { ...view, error: new ProtocolError("OFFSET_NOT_AVAILABLE", `It is not known whether the offset is out of range: ${why}`) };
}

/** Compares the records that the client has read with this log.
 * @returns where they diverge; null if they agree up to the fetch offset
 * @throws ProtocolError OFFSET_OUT_OF_RANGE when this log knows nothing of the client's last epoch */
function divergence(partition: Partition, wanted: FetchPartition): { epoch: number; endOffset: number } | null {
  const epochEnd = partition.log.epochEnd(wanted.lastFetchedEpoch);
  if (epochEnd.endOffset < 0) throw outOfRange(partition, wanted);
  return epochEnd.epoch < wanted.lastFetchedEpoch || epochEnd.endOffset < wanted.fetchOffset ? epochEnd : null;
}

function outOfRange(partition: Partition, { partition: index, fetchOffset }: FetchPartition): ProtocolError {
  const { startOffset, endOffset } = partition.log;
  return new ProtocolError(
    "OFFSET_OUT_OF_RANGE",
    `Offset ${fetchOffset} is outside of partition ${index} of topic ${partition.topicName}, whose log start offset is ${startOffset} and log end offset is ${endOffset}`,
  );
}
