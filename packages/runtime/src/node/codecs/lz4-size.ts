import { decompressError, outputTooLargeError } from "./limits.ts";

const MAGIC = 0x184d2204;
const SKIPPABLE = 0x184d2a50;

/**
 * Computes the expanded size of lz4 frames without expanding them, and throws if it is above the limit. This is needed because frames need
 * not announce their size, and the library would allocate whatever they grow to.
 * @see LZ4 frame format 1.6.4, block format 2022-07-31
 */
export function checkLz4(data: Uint8Array, maxOutputBytes: number): void {
  const view = new DataView(data.buffer, data.byteOffset, data.byteLength);
  const word = (at: number): number => {
    if (at + 4 > data.byteLength) throw decompressError("lz4", `it ends within a frame, at byte ${data.byteLength}`);
    return view.getUint32(at, true);
  };
  let expanded = 0;
  let at = 0;
  while (at < data.byteLength) {
    const magic = word(at);
    // A skippable frame has one of 16 magic numbers, then the length of its content.
    if ((magic & 0xfffffff0) >>> 0 === SKIPPABLE) {
      at += 8 + word(at + 4);
      continue;
    }
    if (magic !== MAGIC) throw decompressError("lz4", `no frame begins at byte ${at}`);
    const flags = data[at + 4] ?? 0;
    const blockChecksum = (flags & 0x10) !== 0;
    // The frame header has 7 bytes, plus the content size (flag 0x08) and the dictionary id (flag 0x01).
    at += 7 + ((flags & 0x08) !== 0 ? 8 : 0) + ((flags & 0x01) !== 0 ? 4 : 0);
    for (;;) {
      // A block header is the length of the block, with the highest bit set if the block is not compressed. 0 ends the frame.
      const header = word(at);
      at += 4;
      if (header === 0) break;
      const length = header & 0x7fffffff;
      if (at + length > data.byteLength) throw decompressError("lz4", `a block of ${length} bytes at byte ${at} goes beyond the end`);
      expanded += (header & 0x80000000) !== 0 ? length : expandedSize(data, at, at + length, maxOutputBytes - expanded);
      if (expanded > maxOutputBytes) throw outputTooLargeError("lz4", expanded, maxOutputBytes);
      at += length + (blockChecksum ? 4 : 0);
    }
    // The checksum of the content.
    if ((flags & 0x04) !== 0) at += 4;
  }
}

/** The expanded size of one compressed block. Stops counting once it is above `limit`. */
function expandedSize(data: Uint8Array, from: number, until: number, limit: number): number {
  let size = 0;
  let at = from;
  while (at < until && size <= limit) {
    // A sequence is a token, literals, and a two-byte match offset; the last sequence ends after its literals. The token's high four bits
    // are the number of literals, its low four bits the match length minus 4. After the value 15, further bytes are added up to the first
    // one that is not 255.
    const token = data[at] ?? 0;
    at += 1;
    let literals = token >>> 4;
    if (literals === 15) {
      let more = 255;
      while (more === 255 && at < until) {
        more = data[at] ?? 0;
        at += 1;
        literals += more;
      }
    }
    at += literals;
    size += literals;
    if (at >= until) break;
    at += 2;
    let match = (token & 15) + 4;
    if ((token & 15) === 15) {
      let more = 255;
      while (more === 255 && at < until) {
        more = data[at] ?? 0;
        at += 1;
        match += more;
      }
    }
    size += match;
  }
  return size;
}
