import { type ErrorName, ProtocolError } from "@ottla/client";
import { DamagedStateError } from "../state/damage.ts";
import { ChangedTopicError } from "../errors.ts";
import { isLostHistory } from "./lost-history.ts";
import { CodecWaitError } from "../program/topic-codecs.ts";

/** The group has removed this process, or the cluster has aborted its transaction. */
const membershipErrors: ReadonlySet<ErrorName> = new Set([
  "UNKNOWN_MEMBER_ID",
  "FENCED_MEMBER_EPOCH",
  "STALE_MEMBER_EPOCH",
  "ILLEGAL_GENERATION",
  "REBALANCE_IN_PROGRESS",
  "TRANSACTION_ABORTABLE",
]);
/** Another process uses the same name, in its transactional id or as `instanceId` in the group. */
const nameErrors: ReadonlySet<ErrorName> = new Set(["PRODUCER_FENCED", "FENCED_INSTANCE_ID", "UNRELEASED_INSTANCE_ID"]);
/** A topic was deleted, and perhaps created again. */
const topicErrors: ReadonlySet<ErrorName> = new Set(["UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID", "OUT_OF_ORDER_SEQUENCE_NUMBER"]);

/** Whether the program can continue after this error, with a new session: it joins its group again and resumes at the last commit.
 * Errors thrown by its own steps are never recoverable.
 * @param instanceId the value of the option `instanceId`; null if it is not set */
export function isRecoverable(error: unknown, instanceId: string | null): boolean {
  if (error instanceof ChangedTopicError || error instanceof DamagedStateError || isLostHistory(error)) return true;
  if (error instanceof CodecWaitError) return true;
  if (!(error instanceof ProtocolError)) return false;
  return error.retriable || membershipErrors.has(error.error) || isTopicError(error) || isNameTaken(error, instanceId);
}

export function isTopicError(error: unknown): boolean {
  return error instanceof ProtocolError && topicErrors.has(error.error);
}

/**
 * Whether the error means that another process uses this process's name, because the state directory was copied. This process can then
 * continue under a new name. A name set by the option `instanceId` is never changed: two processes with that name would fence each other
 * forever, so the program ends.
 */
export function isNameTaken(error: unknown, instanceId: string | null): boolean {
  return instanceId === null && error instanceof ProtocolError && nameErrors.has(error.error) && !isLostHistory(error);
}
