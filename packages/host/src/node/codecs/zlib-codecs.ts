import { promisify } from "node:util";
import zlib from "node:zlib";
import { decompressError, outputTooLargeError } from "./limits.ts";

type Options = { maxOutputLength: number };
export type ZstdOptions = { params?: Record<number, number> };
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
    gunzip(data, { maxOutputLength: atLeastOne(maxOutputBytes) }).catch((error: unknown) => {
      throw zlibError("gzip", error, maxOutputBytes);
    }),
};

export function gzipOptions(level: number | undefined): zlib.ZlibOptions {
  return level === undefined ? {} : { level };
}

/** The id of zstd's parameter ZSTD_c_compressionLevel. The constant of node:zlib is missing in versions without zstd. */
const ZSTD_LEVEL_PARAMETER = 100;

export function zstdOptions(level: number | undefined): ZstdOptions {
  return level === undefined ? {} : { params: { [ZSTD_LEVEL_PARAMETER]: level } };
}

/** The value for zlib's `maxOutputLength`, which must not be 0. */
export function atLeastOne(maxOutputBytes: number): number {
  return Math.max(1, maxOutputBytes);
}

export function zlibError(codec: string, error: unknown, maxOutputBytes: number): Error {
  if (error instanceof Error && "code" in error && error.code === "ERR_BUFFER_TOO_LARGE")
    // zlib does not report the full size, only that it is at least one byte above the limit.
    return outputTooLargeError(codec, maxOutputBytes + 1, maxOutputBytes);
  return decompressError(codec, error instanceof Error ? error.message : String(error), error);
}
