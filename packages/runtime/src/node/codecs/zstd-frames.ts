import { DecompressionLimitError } from "../../codecs.ts";
import { decompressError } from "./limits.ts";

const MAGIC = 0xfd2fb528;
const SKIPPABLE = 0x184d2a50;
/** Producers write one frame. Each costs a decoder of its own, and may have as few as nine bytes. */
const MAX_FRAMES = 16;

/**
 * Splits zstd data into its frames, without the skippable ones.
 * @see RFC 8878 §3.1.1
 */
export function zstdFrames(data: Uint8Array): Uint8Array[] {
  const byte = (at: number): number => {
    const value = data[at];
    if (value === undefined) throw decompressError("zstd", `it ends within a frame, at byte ${data.byteLength}`);
    return value;
  };
  const readUint = (at: number, bytes: number): number => {
    let value = 0;
    for (let index = 0; index < bytes; index += 1) value += byte(at + index) * 2 ** (8 * index);
    return value;
  };
  const frames: Uint8Array[] = [];
  let at = 0;
  while (at < data.byteLength) {
    const from = at;
    const magic = readUint(at, 4);
    // A skippable frame has one of 16 magic numbers, then the length of its content.
    if (magic - (magic % 16) === SKIPPABLE) {
      at += 8 + readUint(at + 4, 4);
      continue;
    }
    if (magic !== MAGIC) throw decompressError("zstd", `no frame begins at byte ${at}`);
    // The descriptor says which fields follow: a window descriptor (unless single segment), a dictionary id (bits 0-1) and the content size
    // (bits 6-7). Bit 2 announces a checksum after the last block.
    const descriptor = byte(at + 4);
    const isSingleSegment = (descriptor & 0x20) !== 0;
    const dictionaryBytes = [0, 1, 2, 4][descriptor & 3] ?? 0;
    const sizeBytes = [isSingleSegment ? 1 : 0, 2, 4, 8][descriptor >>> 6] ?? 0;
    at += 5 + (isSingleSegment ? 0 : 1) + dictionaryBytes + sizeBytes;
    let last = false;
    while (!last) {
      const header = readUint(at, 3);
      last = (header & 1) === 1;
      // 0: raw bytes. 1: one byte, repeated `length` times. 2: compressed. 3: reserved.
      const kind = (header >>> 1) & 3;
      const length = header >>> 3;
      if (kind === 3) throw decompressError("zstd", `the block at byte ${at} has an unknown type`);
      at += 3 + (kind === 1 ? 1 : length);
    }
    if ((descriptor & 4) !== 0) at += 4;
    if (at > data.byteLength) throw decompressError("zstd", `it ends within a frame, at byte ${data.byteLength}`);
    if (frames.push(data.subarray(from, at)) > MAX_FRAMES)
      throw new DecompressionLimitError(`Cannot decompress zstd data: it has more than ${MAX_FRAMES} frames`);
  }
  return frames;
}
