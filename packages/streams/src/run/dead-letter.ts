import type { ConsumerRecord } from "@ottla/client";
import { DELIVER_AT, limits, ProtocolError } from "@ottla/protocol";
import type { ProcessError } from "../errors.ts";
import type { Output } from "../task/outbox.ts";

const PREFIX = "dead-letter.";
const ERROR_HEADER = `${PREFIX}error`;
/** Says which parts of the original a dead letter lacks, because it would have been too large. */
const OMITTED_HEADER = `${PREFIX}omitted`;
/** How many headers {@link deadLetter} adds. The error is the last. */
const ADDED_HEADERS = 6;
const MAX_ERROR_LENGTH = 1_000;

/**
 * Copies a failed record for the dead-letter topic. Added headers give its origin and the error; a consumer of `@ottla/client` writes the
 * same headers.
 */
export function deadLetter(topic: string, record: ConsumerRecord, { message }: ProcessError, program: string): Output {
  const { key, value, timestamp, headers } = record;
  const error = message.slice(0, MAX_ERROR_LENGTH);
  const reasons = { topic: record.topic, partition: record.partition, offset: record.offset, timestamp, group: program, error };
  return {
    topic,
    isInternal: false,
    key,
    value,
    timestamp,
    headers: [
      ...headers.slice(0, limits.recordHeaders - ADDED_HEADERS).map(({ key, value }) => [key, value] as const),
      ...Object.entries(reasons).map(([name, reason]) => [`${PREFIX}${name}`, String(reason)] as const),
    ],
  };
}

/** Changes a dead letter as little as its topic demands. Its headers still say where the whole record is.
 * @returns a record that is still rejected if no change helps */
export function fitDeadLetter(
  letter: Output,
  origin: ConsumerRecord,
  nowMs: number,
  rejectionOf: (output: Output) => Error | null,
): Output {
  const { headers = [] } = letter;
  const added = headers.slice(-ADDED_HEADERS);
  const place = `${origin.topic}-${origin.partition}@${origin.offset}`;
  // The value becomes empty and not null, which would be a tombstone.
  const repairs: readonly (readonly [error: string, change: Partial<Output> | { readonly withoutHeader: string }])[] = [
    ["INVALID_RECORD", { key: place }],
    ["INVALID_TIMESTAMP", { timestamp: nowMs }],
    ["INVALID_TIMESTAMP", { withoutHeader: DELIVER_AT }],
    ["MESSAGE_TOO_LARGE", { withoutHeader: ERROR_HEADER }],
    ["MESSAGE_TOO_LARGE", { value: "", headers: [...added, [OMITTED_HEADER, "value,headers"]] }],
    ["MESSAGE_TOO_LARGE", { key: place, headers: [...added, [OMITTED_HEADER, "key,value,headers"]] }],
  ];
  // No producer can write such a timestamp, whatever the topic accepts.
  let fitted = Number.isSafeInteger(letter.timestamp) && letter.timestamp >= -1 ? letter : { ...letter, timestamp: nowMs };
  for (const [error, change] of repairs) {
    const rejection = rejectionOf(fitted);
    if (!(rejection instanceof ProtocolError) || rejection.error !== error) continue;
    fitted =
      "withoutHeader" in change
        ? { ...fitted, headers: fitted.headers?.filter(([name]) => name !== change.withoutHeader) ?? [] }
        : { ...fitted, ...change };
  }
  return fitted;
}
