import { createRequire } from "node:module";

type Crc32c = (bytes: Uint8Array, before?: number) => number;

const POLYNOMIAL = 0x82f63b78;
// For fewer bytes the JavaScript version is faster than a call of the native addon.
const NATIVE_FROM_BYTES = 64;

/** The lookup table. Row k (256 entries) has the effect of a byte on the checksum when k more bytes follow it. */
const table = new Int32Array(8 * 256);
for (let byte = 0; byte < 256; byte++) {
  let crc = byte;
  for (let row = 0; row < 8; row++) {
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1;
    table[row * 256 + byte] = crc;
  }
}

const effect = (row: number, byte: number): number => table[row * 256 + (byte & 255)] as number;

/** Computes the CRC in JavaScript, eight bytes at a time ("slicing by 8"). */
export function tableCrc32c(bytes: Uint8Array, before = 0): number {
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const stepsEnd = bytes.length - (bytes.length % 8);
  let crc = ~before;
  for (let at = 0; at < stepsEnd; at += 8) {
    const low = crc ^ words.getInt32(at, true);
    const high = words.getInt32(at + 4, true);
    crc =
      effect(7, low) ^
      effect(6, low >>> 8) ^
      effect(5, low >>> 16) ^
      effect(4, low >>> 24) ^
      effect(3, high) ^
      effect(2, high >>> 8) ^
      effect(1, high >>> 16) ^
      effect(0, high >>> 24);
  }
  for (let at = stepsEnd; at < bytes.length; at++) crc = effect(0, crc ^ words.getUint8(at)) ^ (crc >>> 8);
  return (crc ^ -1) >>> 0;
}

/** Takes one byte at a time. V8 keeps a short array on its heap, and would have to move it out for a DataView. */
function shortCrc32c(bytes: Uint8Array, before: number): number {
  let crc = ~before;
  for (let at = 0; at < bytes.length; at++) crc = effect(0, crc ^ (bytes[at] as number)) ^ (crc >>> 8);
  return (crc ^ -1) >>> 0;
}

/**
 * Loads the optional native addon @node-rs/crc32. Returns undefined if it is not installed or does not load. Keep version 1.10.7: see
 * docs/internals/adr/0005.
 */
export function loadNativeCrc32c(): Crc32c | undefined {
  try {
    // A bundler does not follow this call, and would fail on the binary if it did.
    const addon: { crc32c: Crc32c } = createRequire(import.meta.url)("@node-rs/crc32");
    return (bytes, before) => addon.crc32c(bytes, before);
  } catch {
    return undefined;
  }
}

let crcOfLargeInputs: Crc32c | undefined;

/** The CRC-32C (Castagnoli) of the bytes as an unsigned number.
 * @param before the CRC of the bytes that precede these, to compute one CRC piece by piece */
export function crc32c(bytes: Uint8Array, before?: number): number {
  if (bytes.length < NATIVE_FROM_BYTES) return shortCrc32c(bytes, before ?? 0);
  crcOfLargeInputs ??= loadNativeCrc32c() ?? tableCrc32c;
  return crcOfLargeInputs(bytes, before);
}

/** Whether one flipped bit, in the data or in their stored CRC, explains why the CRC does not match.
 * @param error the computed CRC XOR the stored one */
export function isCrcErrorOfOneBit(error: number, dataBytes: number): boolean {
  // `caused` is the error that flipping one bit would cause. The loop tries the bits of the stored CRC, and then the data from last to first.
  for (let bits = 32 + 8 * dataBytes, caused = 1 << 31; bits > 0; bits--, caused = caused & 1 ? (caused >>> 1) ^ POLYNOMIAL : caused >>> 1)
    if (caused === (error | 0)) return true;
  return false;
}
