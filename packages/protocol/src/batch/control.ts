import { ProtocolError } from "../errors.ts";
import { decodeBatchSync } from "./decode.ts";
import { encodeBatchSync } from "./encode.ts";
import type { BatchHeader } from "./header.ts";
import { dataView } from "./int64.ts";

const ABORT = 0;
const COMMIT = 1;

/** The transaction number of a recovered marker: one that `ottla recover` has written into offsets that were given up. */
export const RECOVERED_MARKER_NUMBER = -1;

/** The content of a control batch: how a producer's transaction ended. */
export interface EndMarker {
  readonly committed: boolean;
  /** The number of the transaction within the producer's epoch. Kafka keeps the epoch of its transaction coordinator in this field. */
  readonly number: number;
}

/** Encodes the control batch that ends a transaction in a partition, with base offset 0 and no leader epoch. */
export function encodeEndMarker(
  { committed, number }: EndMarker,
  fields: { readonly producerId: number; readonly producerEpoch: number; readonly timestamp: number },
): Uint8Array {
  // Key and value both begin with an int16 version, which is 0. The key goes on with the type (int16), the value with the number (int32).
  const key = new Uint8Array(4);
  dataView(key).setInt16(2, committed ? COMMIT : ABORT);
  const value = new Uint8Array(6);
  dataView(value).setInt32(2, number);
  return encodeBatchSync([{ timestamp: fields.timestamp, key, value, headers: [] }], { ...fields, isTransactional: true, isControl: true });
}

/** Reads from a control batch how a transaction ended.
 * @returns null for a control batch of another type
 * @throws ProtocolError CORRUPT_MESSAGE */
export function readEndMarker(header: BatchHeader, batch: Uint8Array): EndMarker | null {
  const [record] = decodeBatchSync(batch);
  const { key, value } = record ?? { key: null, value: null };
  if (!key || key.length < 4)
    throw new ProtocolError("CORRUPT_MESSAGE", `The control batch at offset ${header.baseOffset} has no valid key`);
  const type = dataView(key).getInt16(2);
  if (type !== ABORT && type !== COMMIT) return null;
  return { committed: type === COMMIT, number: value && value.length >= 6 ? dataView(value).getInt32(2) : 0 };
}

export function isRecoveredMarker(header: BatchHeader, batch: Uint8Array): boolean {
  return header.isControl && readEndMarker(header, batch)?.number === RECOVERED_MARKER_NUMBER;
}
