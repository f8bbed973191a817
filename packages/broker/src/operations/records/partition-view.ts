import { ProtocolError } from "@ottla/protocol";
import type { Partition } from "../../partition/partition.ts";
import { type Isolation, type ReadableRange, readableEnd } from "../../partition/reading/readable.ts";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import type { FetchPartition, FetchRequest } from "./fetch.ts";
import { asProtocolError, findPartition } from "../find-partition.ts";
import { nearestReplica } from "./nearest-replica.ts";

/** A snapshot of a partition's state, which a fetch takes before it reads. */
export interface PartitionView {
  /** Null if there is an error, unless the error is temporary. */
  readonly partition: Partition | null;
  readonly error: ProtocolError | null;
  /**
   * Whether the error is OFFSET_NOT_AVAILABLE because this replica does not know yet what is committed. The fetch then waits instead of
   * failing at once.
   */
  readonly isErrorTemporary: boolean;
  /** Whether the error is OFFSET_OUT_OF_RANGE because the client is ahead of this log, as opposed to before its start. */
  readonly isBeyondEnd: boolean;
  /** The leader epoch in which this replica leads or follows; -1 if it has no role. */
  readonly epoch: number;
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly downloadsEnded: number;
  readonly isolation: Isolation;
  /** The offset up to which this client may read here, exclusive; -1 when it should read nothing here. */
  readonly readableEndOffset: number;
  /** The broker at which the client should read instead, because it is in the client's rack; -1 for none. */
  readonly preferredReplica: number;
  /** Where the client's records diverge from this log (KIP-595); null if they do not. */
  readonly diverging: { readonly epoch: number; readonly endOffset: number } | null;
}

/** The replicas from which a client may read. */
type ReplicaChoice = Pick<FetchRequest, "rack" | "fromAnyReplica">;

export const LEADER_ONLY: ReplicaChoice = { rack: "" };

/** Determines the range of offsets that a client may read from this broker's replica. Errors are returned in the view, not thrown.
 * @param refusal why the client may not read the topic, null if it may */
export function viewPartition(
  components: Components<"config" | "image" | "nodeId" | "partitions">,
  context: RequestContext,
  wanted: FetchPartition,
  { rack, fromAnyReplica }: ReplicaChoice,
  refusal: ProtocolError | null,
): PartitionView {
  const { isolation } = context;
  let partition: Partition | null = null;
  try {
    if (refusal !== null) throw refusal;
    partition = findPartition(components, wanted.topicId, wanted.partition);
    // A follower serves the clients in its own rack (KIP-392).
    if (partition.role === "follower" && (fromAnyReplica === true || (rack !== "" && rack === components.config.brokerRack)))
      return viewOf(partition, partition.requireFollowing(wanted.leaderEpoch, wanted.fetchOffset, wanted.lastFetchedEpoch), isolation);
    // All other clients must read from the leader: `requireReadable` throws if this replica does not lead.
    const readable = partition.requireReadable(wanted.leaderEpoch, wanted.fetchOffset);
    const { endOffset } = partition.log;
    if (wanted.fetchOffset < partition.startOffset) throw outOfRange(partition, wanted);
    // A client that has diverged is told where, even if its offset is beyond the log end.
    const diverging = wanted.lastFetchedEpoch < 0 ? null : divergence(partition, wanted);
    if (diverging === null && wanted.fetchOffset > endOffset) throw outOfRange(partition, wanted);
    const view = viewOf(partition, readable, isolation);
    if (diverging !== null) return { ...view, diverging };
    if (isolation === "read_committed") partition.leader?.requireBeforeInDoubt(wanted.fetchOffset);
    // Redirect the client to a follower in its rack, if there is one (else -1).
    const nearest = partition.leader === null ? -1 : nearestReplica(components, context, partition.leader, rack, wanted.fetchOffset);
    return nearest < 0 ? view : { ...view, readableEndOffset: -1, preferredReplica: nearest };
  } catch (cause) {
    const error = asProtocolError(cause);
    const isTemporary = partition !== null && error.error === "OFFSET_NOT_AVAILABLE";
    return {
      partition: isTemporary ? partition : null,
      error,
      isErrorTemporary: isTemporary,
      isBeyondEnd: error.error === "OFFSET_OUT_OF_RANGE" && wanted.fetchOffset >= (partition?.startOffset ?? 0),
      epoch: partition?.roleEpoch ?? -1,
      highWatermark: partition?.readableTo ?? -1,
      lastStableOffset: -1,
      downloadsEnded: partition?.downloadsEnded ?? 0,
      isolation,
      readableEndOffset: -1,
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
    isErrorTemporary: false,
    isBeyondEnd: false,
    epoch,
    highWatermark,
    lastStableOffset,
    downloadsEnded: partition.downloadsEnded,
    isolation,
    readableEndOffset: readableEnd(readable, isolation),
    preferredReplica: -1,
    diverging: null,
  };
}

/**
 * Replaces OFFSET_OUT_OF_RANGE, for an offset beyond the log end, by the retriable OFFSET_NOT_AVAILABLE. Used while it is uncertain whether
 * this broker is still the leader.
 */
export function makeBeyondEndRetriable(view: PartitionView): PartitionView {
  if (!view.isBeyondEnd) return view;
  const why =
    "it is beyond the end of this broker's log, but the controllers have not confirmed that this broker is still the leader; try again";
  return { ...view, error: new ProtocolError("OFFSET_NOT_AVAILABLE", `It is not known whether the offset is out of range: ${why}`) };
}

/** Compares the records that the client has read with this log.
 * @returns where they diverge; null if they agree up to the fetch offset
 * @throws ProtocolError OFFSET_OUT_OF_RANGE when the client's last epoch is newer than all epochs of this log */
function divergence(partition: Partition, wanted: FetchPartition): { epoch: number; endOffset: number } | null {
  const epochEnd = partition.log.epochEnd(wanted.lastFetchedEpoch);
  if (epochEnd.endOffset < 0) throw outOfRange(partition, wanted);
  // They diverge if this log lacks the client's last epoch (`epochEnd` then describes an earlier one), or if the client has read past that
  // epoch's end.
  return epochEnd.epoch < wanted.lastFetchedEpoch || epochEnd.endOffset < wanted.fetchOffset ? epochEnd : null;
}

function outOfRange(partition: Partition, { partition: index, fetchOffset }: FetchPartition): ProtocolError {
  const { startOffset, log } = partition;
  return new ProtocolError(
    "OFFSET_OUT_OF_RANGE",
    `Offset ${fetchOffset} is outside of partition ${index} of topic ${partition.topicName}, whose log start offset is ${startOffset} and log end offset is ${log.endOffset}`,
  );
}
