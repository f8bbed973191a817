import { formatRange, type pb, ProtocolError } from "@ottla/protocol";
import type { UnseenGap } from "./producers/unseen-gaps.ts";
import type { Replica } from "./replica.ts";

// The errors of partitions. In every function, `partition` is a name for messages, such as "partition 0 of topic orders".

/** @param whyNotYet set if the node is the elected leader */
export function notLeading(partition: string, nodeId: number, whyNotYet: string | null = null): ProtocolError {
  if (whyNotYet !== null) return new ProtocolError("NOT_LEADER_OR_FOLLOWER", `Node ${nodeId} does not lead ${partition} yet: ${whyNotYet}`);
  return new ProtocolError("NOT_LEADER_OR_FOLLOWER", `Node ${nodeId} does not lead ${partition}: refresh the metadata and ask its leader`);
}

/**
 * The error of a leader that may have been replaced without knowing it. Producers that wait for an acknowledgement get it too: it is
 * unknown whether their batches survive.
 */
export function leadershipUncertainError(partition: string, nodeId: number): ProtocolError {
  return new ProtocolError(
    "NOT_LEADER_OR_FOLLOWER",
    `Node ${nodeId} has lost contact with the controllers and with followers of ${partition}, so another node may be its leader: refresh the metadata from another broker`,
  );
}

/**
 * The error for a consumer that fetches from a follower (KIP-392) which cannot serve it. On this error every client goes back to the leader
 * and keeps its position.
 */
export function followerCannotServe(partition: string, nodeId: number, why: string): ProtocolError {
  return new ProtocolError("NOT_LEADER_OR_FOLLOWER", `Node ${nodeId} cannot serve ${partition}, because ${why}: ask its leader`);
}

/** The error for a request whose leader epoch differs from the current one (KIP-320). */
export function wrongEpochError(partition: string, requested: number, epoch: number): ProtocolError {
  if (requested < epoch) {
    return new ProtocolError(
      "FENCED_LEADER_EPOCH",
      `${partition} has leader epoch ${epoch}, but the request has the older epoch ${requested}: refresh the metadata`,
    );
  }
  return new ProtocolError(
    "UNKNOWN_LEADER_EPOCH",
    `${partition} has leader epoch ${epoch} on this broker, but the request has the newer epoch ${requested}: try again`,
  );
}

export function tooFewInSync(partition: string, inSync: number, replicas: number, minInSync: number): ProtocolError {
  return new ProtocolError(
    "NOT_ENOUGH_REPLICAS",
    `Cannot append to ${partition} with acks=all: ${describeTooFew(inSync, replicas, minInSync)}`,
  );
}

export function tooFewAfterAppend(partition: string, inSync: number, replicas: number, minInSync: number): ProtocolError {
  return new ProtocolError(
    "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
    `The batch was appended to ${partition}, but cannot be acknowledged with acks=all: ${describeTooFew(inSync, replicas, minInSync)}`,
  );
}

function describeTooFew(inSync: number, replicas: number, minInSync: number): string {
  const counts = `${inSync} of its ${replicas} replicas are in sync, and min.insync.replicas is ${minInSync}`;
  if (replicas !== 2 || minInSync !== 2) return counts;
  return `${counts}. A majority of two is two, so both brokers must be up: start the other one, or give the topic a third replica`;
}

/** @param action such as "append to partition 0 of topic orders"
 * @param failure why the log has failed; null if it is recovering */
export function logNotWritable(action: string, failure: Error | null): ProtocolError {
  const when =
    failure === null
      ? "while it recovers. Try again"
      : `after a failure: ${failure.message}. It reopens automatically once the disk has space`;
  return new ProtocolError("KAFKA_STORAGE_ERROR", `Cannot ${action}: its log accepts no writes ${when}`);
}

/** The error for producers that wait for an acknowledgement when the log fails. */
export function logFailedError(partition: string, failure: Error): ProtocolError {
  return new ProtocolError(
    "KAFKA_STORAGE_ERROR",
    `${partition} accepts no writes: ${failure.message}. Whether the batch survives is not known`,
    { cause: failure },
  );
}

/** @param until exclusive */
export function lostBatchError(partition: string, from: number, until: number): ProtocolError {
  return new ProtocolError(
    "KAFKA_STORAGE_ERROR",
    `The batch was appended to ${partition}, but the records at ${formatRange({ from, until })} are damaged at its leader, and no other replica has them: it is lost`,
  );
}

/** @param action such as "append to partition 0 of topic orders"
 * @param cause why the disk is full, if that is known */
export function lowSpaceError(
  action: string,
  path: string,
  freeBytes: number,
  limitBytes: number,
  cause: string | null = null,
): ProtocolError {
  return new ProtocolError(
    "KAFKA_STORAGE_ERROR",
    `Cannot ${action}: ${freeBytes} bytes are free at ${path}, and log.min.free.bytes is ${limitBytes}${cause === null ? "" : `; ${cause}`}. The broker's disk is full: run \`ottla cluster status\`, which names the broker and how to free space. Writes then resume automatically; reads are not affected`,
    { notAppended: true },
  );
}

/** @param records the indexes, within their batch, of the records without a key */
export function missingKeyError(partition: string, records: readonly number[]): ProtocolError {
  return new ProtocolError(
    "INVALID_RECORD",
    `Cannot append a record without a key to ${partition}: its topic is compacted (cleanup.policy), which keeps the last record of each key`,
    { notAppended: true, records },
  );
}

/** The error for everything that has to wait for a transaction in doubt. */
export function inDoubtError(
  { name, topicName, index, producers }: Pick<Replica, "name" | "topicName" | "index" | "producers">,
  { producerId, firstOffset, lastOffset }: pb.InDoubtTransaction,
): ProtocolError {
  const gap = producers.unseenGapAfter(lastOffset);
  const [why, fix] =
    gap === undefined
      ? [
          "the log may have lost its end marker, and the controllers cannot tell its outcome",
          `runs "ottla transaction resolve ${topicName} ${index} ${firstOffset}" with --commit or --abort`,
        ]
      : [
          `the damaged ${formatRange(gap)} may hold its end marker`,
          "restores the damaged offsets or gives them up. Run ottla cluster status for the next step",
        ];
  return new ProtocolError(
    "KAFKA_STORAGE_ERROR",
    `The transaction of producer ${producerId} at offset ${firstOffset} of ${name} is in doubt: ${why}. Its producer and read_committed consumers cannot go on until an operator ${fix}`,
    { notAppended: true },
  );
}

/** For a read_committed consumer that has reached a transaction whose end marker may be damaged. */
export function unseenMarkerError(partition: string, { from, until, openFrom }: UnseenGap): ProtocolError {
  const blocked = formatRange({ from: openFrom, until });
  return new ProtocolError(
    "KAFKA_STORAGE_ERROR",
    `Cannot tell which records at ${blocked} of ${partition} are committed: the damaged ${formatRange({ from, until })} may hold the marker that commits or aborts a transaction. So read_committed consumers get no records from ${blocked}, even intact ones, until the damage is repaired or given up. Run ottla cluster status for the next step`,
    { details: { damagedOffsets: { fromOffset: openFrom, untilOffset: until } } },
  );
}

/** The last argument lists the partition's transactions in doubt, the oldest first. */
export function notInDoubtError(partition: string, firstOffset: number, [oldest]: readonly pb.InDoubtTransaction[]): ProtocolError {
  const hint = oldest === undefined ? "it has none" : `its oldest begins at offset ${oldest.firstOffset}`;
  return new ProtocolError(
    "INVALID_TXN_STATE",
    `No transaction in doubt begins at offset ${firstOffset} of ${partition}; ${hint}. An earlier attempt may have resolved it`,
  );
}
