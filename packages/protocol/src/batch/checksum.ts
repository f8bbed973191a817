import { view } from "../bytes.ts";
import { crc32c } from "./crc32c.ts";
import { dataView } from "./int64.ts";
import { field, BATCH_HEADER_BYTES, LENGTH_PREFIX_BYTES } from "./layout.ts";

/** Whether the batch at `at` is complete and its CRC is correct. The CRC covers the bytes from the attributes on. */
export function batchCrcMatches(bytes: Uint8Array, at = 0): boolean {
  return bytes.length - at >= BATCH_HEADER_BYTES && crcMatches(bytes, dataView(bytes), at);
}

/** The same as {@link batchCrcMatches} for a batch whose header is known to be complete.
 * @param header a DataView of all of `bytes`, through which the header's fields are read */
export function crcMatches(bytes: Uint8Array, header: DataView, at: number): boolean {
  const end = at + LENGTH_PREFIX_BYTES + header.getInt32(at + field.batchLength);
  if (end < at + BATCH_HEADER_BYTES || end > bytes.length) return false;
  return crc32c(view(bytes, at + field.attributes, end)) === header.getUint32(at + field.crc);
}

/** Computes and writes the CRC of a batch. `bytes` must contain exactly that batch. */
export function writeBatchCrc(bytes: Uint8Array): void {
  dataView(bytes).setUint32(field.crc, crc32c(view(bytes, field.attributes, bytes.length)));
}
