import { dataView } from "../batch/int64.ts";
import type { Infer } from "./infer.ts";
import { MAX_REQUEST_ITEMS } from "./limits.ts";
import { MalformedFrame } from "./malformed-frame.ts";
import { Message } from "./message.ts";
import { Reader } from "./reader.ts";
import { array, bytes, int32, nullable, since, string, struct } from "./schema.ts";
import { topicPartitions } from "./messages/shared.ts";
import { Writer } from "./writer.ts";

// The consumer protocol: the subscription and assignment that members of a classic group exchange as opaque bytes. Both begin with their
// version. Bytes after the fields of the newest known version belong to later versions and are ignored.

const NEWEST_VERSION = 3;
const VERSION_BYTES = 2;
const subscription = struct({
  topics: array(string),
  userData: nullable(bytes),
  ownedPartitions: since(1, topicPartitions, []),
  generationId: since(2, int32, -1),
  rackId: since(3, nullable(string), null),
});
const assignment = struct({ assignedPartitions: topicPartitions, userData: nullable(bytes) });

/** The first version with the flexible encoding (KIP-482): these messages have none. */
const FLEXIBLE_FROM = Infinity;
const subscriptionMessage = new Message(subscription, "consumer's subscription", FLEXIBLE_FROM);
const assignmentMessage = new Message(assignment, "consumer's assignment", FLEXIBLE_FROM);
const writer = new Writer();

export type ConsumerSubscription = Infer<typeof subscription>;
export type ConsumerAssignment = Infer<typeof assignment>;

/** @returns null for bytes that are not a consumer's subscription */
export function decodeSubscription(metadata: Uint8Array): ConsumerSubscription | null {
  return decode(subscriptionMessage, metadata);
}

/** @returns null for bytes that are not a consumer's assignment, such as those of a member without partitions */
export function decodeAssignment(metadata: Uint8Array): ConsumerAssignment | null {
  return decode(assignmentMessage, metadata);
}

/** Encodes an assignment in version 0, which every consumer can read. */
export function encodeAssignment(
  assignedPartitions: ConsumerAssignment["assignedPartitions"],
  userData: Uint8Array | null = null,
): Uint8Array {
  return encode(assignmentMessage, 0, { assignedPartitions, userData });
}

/** Encodes a subscription, by default in the newest version. An older group leader reads the fields that it knows. */
export function encodeSubscription(value: ConsumerSubscription, version = NEWEST_VERSION): Uint8Array {
  return encode(subscriptionMessage, version, value);
}

function encode<W>(message: Message<unknown, W>, version: number, value: W): Uint8Array {
  try {
    writer.int16(version, "version");
    message.write(version)(writer, value);
    return Buffer.concat(writer.finish());
  } finally {
    writer.reset();
  }
}

/**
 * Reads the fields of the version that the bytes announce. If that fails, it tries each earlier version, newest first.
 * Kafka's coordinator reads only version 0 to learn a member's topics, so clients get away with announcing more than they write:
 * version 2.9 of @platformatic/kafka announces version 1 and writes version 0.
 */
function decode<R>(message: Message<R, never>, metadata: Uint8Array): R | null {
  if (metadata.length < VERSION_BYTES) return null;
  const announced = dataView(metadata).getInt16(0);
  for (let version = Math.max(0, Math.min(announced, NEWEST_VERSION)); version >= 0; version--) {
    try {
      return message.read(version)(new Reader(metadata, VERSION_BYTES, message.title(version), MAX_REQUEST_ITEMS));
    } catch (error) {
      if (!(error instanceof MalformedFrame)) throw error;
    }
  }
  return null;
}
