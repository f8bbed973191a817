import { messageOf, withLastError } from "@ottla/runtime";
import { ProtocolError } from "@ottla/protocol";
import type { Cluster } from "../connection/cluster.ts";
import type { TopicInfo } from "../connection/topics.ts";
import { OptionError, ProduceError } from "../errors.ts";

/** The producer's error for records that were never added to a batch, so they are certainly not in the log.
 * @param why the rest of the message, including its leading colon or space */
function notSent(error: ProduceError["error"], topic: string, why: string, cause?: unknown): ProduceError {
  return new ProduceError(error, topic, null, "not-appended", `Cannot send to "${topic}"${why}`, cause);
}

/** The error of sends that still wait to be batched when their topic cannot be written to, or their transaction is aborted. */
export function unusableTopicError(topic: string, reason: { error: ProduceError["error"]; message: string }): ProduceError {
  return notSent(reason.error, topic, `: ${reason.message}`, reason);
}

export function missingKey(topic: string): ProduceError {
  const why = "the topic is compacted (cleanup.policy), which keeps the last record of each key; give the record a key";
  return new ProduceError("INVALID_RECORD", topic, null, "not-appended", `Cannot send a record without a key to "${topic}": ${why}`);
}

/** Not INVALID_RECORD, because the record may be fine. */
export function codecFailed(topic: string, cause: unknown): ProduceError {
  return notSent("INVALID_CONFIG", topic, `: ${messageOf(cause)}`, cause);
}

export function abortedSend(topic: string, reason: unknown): ProduceError {
  return notSent("OPERATION_NOT_ATTEMPTED", topic, `: the caller aborted it: ${messageOf(reason)}`, reason);
}

export function outsideTransaction(topic: string, transactionalId: string): OptionError {
  const fix = "use producer.transaction((tx) => tx.send(…)), or another producer for records without a transaction";
  return new OptionError(
    "transactionalId",
    `Cannot send to "${topic}" outside of a transaction with transactionalId "${transactionalId}": ${fix}`,
  );
}

/** The error of records that are dropped because something else in their transaction has failed. */
export function transactionAbortedError(cause: unknown): ProtocolError {
  return new ProtocolError("TRANSACTION_ABORTABLE", `the transaction is aborted: ${messageOf(cause)}`, { notAppended: true, cause });
}

/** The error for records whose partition is gone. Topics never lose partitions, so this one was deleted and created again. */
export function missingPartitionError({ partitions }: TopicInfo): ProtocolError {
  const why = `the topic was deleted and created again, and has partitions 0 to ${partitions.length - 1} now`;
  return new ProtocolError("UNKNOWN_TOPIC_OR_PARTITION", why, { notAppended: true });
}

export function producerClosed(topic: string, lastError: unknown): ProduceError {
  return notSent("REQUEST_TIMED_OUT", topic, withLastError(": the producer was closed before the record was sent", lastError));
}

export function tooManySends(topic: string, calls: number, maxBufferedBytes: number): ProduceError {
  return notSent(
    "THROTTLING_QUOTA_EXCEEDED",
    topic,
    `: ${calls} sends wait for room in the buffer of ${maxBufferedBytes} bytes (maxBufferedBytes); await some of them first`,
  );
}

export function backlogFull(topic: string, waitingBytes: number, maxBufferedBytes: number): ProduceError {
  const what = `sends of ${waitingBytes} bytes already wait for the buffer of ${maxBufferedBytes} bytes (maxBufferedBytes)`;
  const fix = "try again later, await earlier sends first, or raise maxBufferedBytes";
  return notSent("THROTTLING_QUOTA_EXCEEDED", topic, `: the cluster does not keep up, and ${what}; ${fix}`);
}

/** @param lastError that of the codec's step; null if it has not responded */
export function codecBacklogFull(topic: string, maxBufferedBytes: number, lastError: unknown): ProduceError {
  const why = lastError === null ? "a request of the codec has got no response" : messageOf(lastError);
  const what = `the sends that wait for its codec would exceed ${maxBufferedBytes} bytes (maxBufferedBytes); await some of them first`;
  return notSent("THROTTLING_QUOTA_EXCEEDED", topic, `: ${what}. They wait because: ${why}`, lastError ?? undefined);
}

export function sendTimeout(topic: string, deliveryTimeoutMs: number, why: string, cause: unknown): ProduceError {
  return notSent("REQUEST_TIMED_OUT", topic, ` within ${deliveryTimeoutMs} ms (deliveryTimeoutMs): ${why}`, cause);
}

/** Explains, for a timeout error, why the producer has no metadata of a topic. */
export function unknownTopicReason({ connectionErrors, metadata }: Cluster, topic: string): string {
  return `no broker has described the topic: ${connectionErrors ?? messageOf(metadata.lastError(topic) ?? "none answered")}`;
}
