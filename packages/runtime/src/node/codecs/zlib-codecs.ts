import { promisify } from "node:util";
import zlib from "node:zlib";
import { expandAsync, expandSync } from "./limits.ts";
import { zstdFrames } from "./zstd-size.ts";

type Options = { maxOutputLength: number };
type ZstdOptions = { params?: Record<number, number> };
type Callback = (error: Error | null, result: Buffer) => void;

/** The zstd functions of node:zlib, which exist from Node 22.15 and 23.8 on. */
export interface ZlibZstd {
  zstdCompress(data: Uint8Array, options: ZstdOptions, callback: Callback): void;
  zstdDecompress(data: Uint8Array, options: Options, callback: Callback): void;
  zstdCompressSync(data: Uint8Array, options: ZstdOptions): Buffer;
  zstdDecompressSync(data: Uint8Array, options: Options): Buffer;
}

export const zlibZstd: ZlibZstd | null = hasZstd(zlib) ? zlib : null;

function hasZstd(module: object): module is ZlibZstd {
  return "zstdDecompress" in module && typeof module.zstdDecompress === "function";
}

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

/** zstd from node:zlib, which stops after the first frame of its input and so is given one frame at a time. */
export function builtInZstd(zstd: ZlibZstd) {
  const compress = promisify<Uint8Array, ZstdOptions, Buffer>(zstd.zstdCompress);
  const decompress = promisify<Uint8Array, Options, Buffer>(zstd.zstdDecompress);
  return {
    compress: (data: Uint8Array, level?: number): Promise<Uint8Array> => compress(data, zstdOptions(level)),
    async decompress(data: Uint8Array, maxOutputBytes: number): Promise<Uint8Array> {
      const parts: Uint8Array[] = [];
      for (const frame of zstdFrames(data))
        parts.push(await expandAsync("zstd", maxOutputBytes, decompress(frame, roomAfter(parts, maxOutputBytes))));
      return joined(parts);
    },
    decompressSync(data: Uint8Array, maxOutputBytes: number): Uint8Array {
      const parts: Uint8Array[] = [];
      for (const frame of zstdFrames(data))
        parts.push(expandSync("zstd", maxOutputBytes, () => zstd.zstdDecompressSync(frame, roomAfter(parts, maxOutputBytes))));
      return joined(parts);
    },
  };
}

function roomAfter(parts: readonly Uint8Array[], maxOutputBytes: number): Options {
  return { maxOutputLength: atLeastOne(parts.reduce((left, { length }) => left - length, maxOutputBytes)) };
}

function joined(parts: readonly Uint8Array[]): Uint8Array {
  const [first] = parts;
  return first !== undefined && parts.length === 1 ? first : Buffer.concat(parts);
}

export function gzipOptions(level: number | undefined): zlib.ZlibOptions {
  return level === undefined ? {} : { level };
}

/** The id of zstd's parameter ZSTD_c_compressionLevel. The constant of node:zlib is missing in versions without zstd. */
const ZSTD_LEVEL_PARAMETER = 100;

export function zstdOptions(level: number | undefined): ZstdOptions {
  return level === undefined ? {} : { params: { [ZSTD_LEVEL_PARAMETER]: level } };
}

/** The value for zlib's `maxOutputLength`, which must not be 0. */
function atLeastOne(maxOutputBytes: number): number {
  return Math.max(1, maxOutputBytes);
}
