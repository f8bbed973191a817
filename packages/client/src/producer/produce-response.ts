import type { pb } from "@ottla/protocol";
import { errors, errorName, MAX_INVALID_RECORDS, ProtocolError, type ErrorName } from "@ottla/protocol";
import { ProduceError } from "../errors.ts";
import type { Traits } from "../transport/traits.ts";
import type { Batch } from "./batch.ts";
import type { PartitionQueue } from "./partition-queue.ts";
import { detailsOf } from "../response-error.ts";

/** How the producer reacts to the broker's response for one batch:
 * `acknowledged`: the batch is in the log;
 * `duplicate`: an earlier attempt is in the log, at an offset that the broker no longer knows;
 * `retry`: send the batch again after a pause;
 * `find-leader`: refresh the metadata, then send it again;
 * `out-of-order`: earlier sequences are missing; `split`: the halves of the batch may be accepted; `fail`: no retry can help. */
export type ProduceAction = "acknowledged" | "duplicate" | "retry" | "find-leader" | "out-of-order" | "split" | "fail";

const wrongLeader: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "NOT_LEADER_OR_FOLLOWER",
  "FENCED_LEADER_EPOCH",
  "UNKNOWN_LEADER_EPOCH",
  "LEADER_NOT_AVAILABLE",
  "REPLICA_NOT_AVAILABLE",
  "UNKNOWN_TOPIC_OR_PARTITION",
  "UNKNOWN_TOPIC_ID",
  "INCONSISTENT_TOPIC_ID",
  "KAFKA_STORAGE_ERROR",
]);

/** Errors that say that the producer is fenced and cannot write in its transaction any more. */
const fencing: ReadonlySet<ErrorName> = new Set<ErrorName>(["INVALID_PRODUCER_EPOCH", "PRODUCER_FENCED"]);

/** Errors that say that the sequence does not follow the last one that the broker knows of this producer id (KIP-360). */
const outOfOrder: ReadonlySet<ErrorName> = new Set<ErrorName>(["OUT_OF_ORDER_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID", ...fencing]);

/**
 * A batch that is rejected for one of its records is split, so that only that record fails. After this many failures in a row, whole
 * batches fail: probably all records are at fault, and thousands of them would take minutes to fail one by one.
 */
const MAX_FAILED_ALONE = 16;

export function isFencing(error: unknown): boolean {
  return error instanceof ProtocolError && fencing.has(error.error);
}

/** Decides what the producer does with a batch, given the broker's response. A batch with the sequence -1 is not idempotent. */
export function actionFor(answer: pb.ProducedPartition, batch: Batch, queue: PartitionQueue, traits: Traits): ProduceAction {
  if (answer.errorCode === 0) return "acknowledged";
  const error = errorName(answer.errorCode);
  if (error === "DUPLICATE_SEQUENCE_NUMBER") return "duplicate";
  if (queue.producerId?.isTransactional === true && fencing.has(error)) return "fail";
  // The sequence may be wrong because the batch is in the log, so a new one could duplicate the records.
  // No broker recognizes a part of a batch.
  const mayBeUnrecognized = batch.isPartOfUnconfirmed || (traits.forgetsBatchesAtRestart && batch.maybeAppended && !batch.followsGap);
  if (outOfOrder.has(error) && mayBeUnrecognized && queue.isOldest(batch)) return "fail";
  if (batch.sequence !== -1 && outOfOrder.has(error)) return "out-of-order";
  // If an earlier attempt is in the log, the broker does not recognize its halves as duplicates, but with idempotence it rejects them.
  const canSplit = batch.recordCount > 1 && (!batch.maybeAppended || (!traits.metadataHasTopicSettings && batch.sequence !== -1));
  if (isTooLarge(error) && canSplit) return "split";
  const invalidCount = answer.errorDetails?.invalidRecords?.indexes.length;
  if (invalidCount === batch.recordCount) return "fail";
  if (invalidCount !== undefined && invalidCount < MAX_INVALID_RECORDS && canSplit) return "split";
  const isFaultOfRecord =
    invalidCount !== undefined || error === "INVALID_TIMESTAMP" || (error === "INVALID_RECORD" && !traits.metadataHasTopicSettings);
  if (isFaultOfRecord && canSplit && queue.failedBatches < MAX_FAILED_ALONE) return "split";
  if (wrongLeader.has(error)) return "find-leader";
  return errors[error].retriable ? "retry" : "fail";
}

export function isTooLarge(error: ErrorName): boolean {
  return error === "MESSAGE_TOO_LARGE" || error === "RECORD_LIST_TOO_LARGE";
}

/** Kafka sends no text with this error. */
const TOO_LARGE_ON_KAFKA =
  "the batch is larger than max.message.bytes of the topic, about 1 MB by default; send smaller records, or raise that setting";

export function responseError(answer: pb.ProducedPartition, broker: string): ProtocolError {
  const error = errorName(answer.errorCode);
  const meaning = error === "MESSAGE_TOO_LARGE" ? TOO_LARGE_ON_KAFKA : errors[error].meaning;
  return new ProtocolError(error, `${broker}: ${answer.errorMessage === "" ? meaning : answer.errorMessage}`, {
    notAppended: answer.notAppended,
    ...detailsOf(answer),
  });
}

/** The error with which all records of a batch are rejected. */
export function deliveryError(
  queue: PartitionQueue,
  batch: Batch,
  error: ErrorName,
  why: string,
  maybeAppended: boolean,
  cause: unknown,
): ProduceError {
  const one = batch.recordCount === 1;
  const [count, they, them] = one ? ["a record", "it is", "it"] : [`${batch.recordCount} records`, "they are", "them"];
  const advice = queue.producerId?.isTransactional
    ? "Its transaction is aborted"
    : maybeAppended
      ? `It is unknown whether ${they} in the log: sending ${them} again may duplicate ${them}`
      : notInLogAdvice(
          one,
          errors[error].retriable,
          cause instanceof ProtocolError && cause.details?.invalidRecords?.indexes.length === batch.recordCount,
        );
  const where = `${queue.topic.name}-${queue.partition}`;
  return new ProduceError(
    error,
    queue.topic.name,
    queue.partition,
    maybeAppended ? "unknown" : "not-appended",
    `Cannot deliver ${count} to ${where}: ${why.replace(/\.$/, "")}. ${advice}`,
    cause,
  );
}

/**
 * The advice for records that are certainly not in the log. When a whole batch was refused, perhaps only one of its records is at fault.
 */
function notInLogAdvice(one: boolean, retriable: boolean, areAllInvalid: boolean): string {
  if (retriable) return `${one ? "It is" : "They are"} certainly not in the log and may be sent again`;
  if (!one && areAllInvalid) return "None of them is valid, and none is in the log";
  return one ? "It is certainly not in the log" : "They are certainly not in the log; the valid ones may be sent again";
}
