import { promisify } from "node:util";
import zlib from "node:zlib";
import { expandAsync, expandSync } from "./limits.ts";
import { zstdFrames } from "./zstd-frames.ts";

const gzip = promisify<Uint8Array, zlib.ZlibOptions, Buffer>(zlib.gzip);
const gunzip = promisify<Uint8Array, zlib.ZlibOptions, Buffer>(zlib.gunzip);

export const gzipCodec = {
  compress: (data: Uint8Array, level?: number): Promise<Uint8Array> => gzip(data, gzipOptions(level)),
  decompress: (data: Uint8Array, maxOutputBytes: number): Promise<Uint8Array> =>
    expandAsync("gzip", maxOutputBytes, gunzip(data, gunzipOptions(data, maxOutputBytes))),
  decompressSync: (data: Uint8Array, maxOutputBytes: number): Uint8Array =>
    expandSync("gzip", maxOutputBytes, () => zlib.gunzipSync(data, gunzipOptions(data, maxOutputBytes))),
};

const MAX_CHUNK_BYTES = 1 << 20;

/**
 * zlib makes one trip to the thread pool for each chunk of output, and then copies the chunks together. The last four bytes of gzip data
 * announce its expanded size, so one chunk is usually enough.
 */
function gunzipOptions(data: Uint8Array, maxOutputBytes: number): zlib.ZlibOptions {
  const announced = data.length < 4 ? 0 : new DataView(data.buffer, data.byteOffset).getUint32(data.length - 4, true);
  const chunkSize = Math.max(zlib.constants.Z_DEFAULT_CHUNK, Math.min(announced, maxOutputBytes, MAX_CHUNK_BYTES) + 1);
  return { maxOutputLength: atLeastOne(maxOutputBytes), chunkSize };
}

const zstdCompress = promisify<Uint8Array, zlib.ZstdOptions, Buffer>(zlib.zstdCompress);
const zstdDecompress = promisify<Uint8Array, zlib.ZstdOptions, Buffer>(zlib.zstdDecompress);

/** zlib gets one frame at a time, because `zstdFrames` limits their number and rejects data that ends within one. */
export const zstdCodec = {
  compress: (data: Uint8Array, level?: number): Promise<Uint8Array> => zstdCompress(data, zstdOptions(level)),
  async decompress(data: Uint8Array, maxOutputBytes: number): Promise<Uint8Array> {
    const parts: Uint8Array[] = [];
    for (const frame of zstdFrames(data))
      parts.push(await expandAsync("zstd", maxOutputBytes, zstdDecompress(frame, roomAfter(parts, maxOutputBytes))));
    return joined(parts);
  },
  decompressSync(data: Uint8Array, maxOutputBytes: number): Uint8Array {
    const parts: Uint8Array[] = [];
    for (const frame of zstdFrames(data))
      parts.push(expandSync("zstd", maxOutputBytes, () => zlib.zstdDecompressSync(frame, roomAfter(parts, maxOutputBytes))));
    return joined(parts);
  },
};

function roomAfter(parts: readonly Uint8Array[], maxOutputBytes: number): zlib.ZstdOptions {
  return { maxOutputLength: atLeastOne(parts.reduce((left, { length }) => left - length, maxOutputBytes)) };
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const [first] = parts;
  return first !== undefined && parts.length === 1 ? first : Buffer.concat(parts);
}

export function gzipOptions(level: number | undefined): zlib.ZlibOptions {
  return level === undefined ? {} : { level };
}

export function zstdOptions(level: number | undefined): zlib.ZstdOptions {
  return level === undefined ? {} : { params: { [zlib.constants.ZSTD_c_compressionLevel]: level } };
}

/** The value for zlib's `maxOutputLength`, which must not be 0. */
function atLeastOne(maxOutputBytes: number): number {
  return Math.max(1, maxOutputBytes);
}
