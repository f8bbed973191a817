import { createRequire } from "node:module";
import zlib from "node:zlib";
import { asBuffer } from "../as-buffer.ts";
import { CodecUnavailableError, type CodecName, type Codecs } from "../codecs.ts";
import { checkSnappy, expandSync } from "../node/codecs/limits.ts";
import { checkLz4 } from "../node/codecs/lz4-size.ts";
import { builtInZstd, gzipCodec, gzipOptions, zlibZstd, zstdOptions } from "../node/codecs/zlib-codecs.ts";

/**
 * The codecs of a simulated host: the real ones, called synchronously, because the timing of the thread pool is not deterministic. Zstd is
 * missing where node:zlib does not have it.
 */
export const memoryCodecs: Codecs = {
  compress: async (codec, data, level) => sync[codec]().compress(data, level),
  decompress: async (codec, data, maxOutputBytes) => sync[codec]().decompress(data, maxOutputBytes),
  decompressSync: (codec, data, maxOutputBytes) => sync[codec]().decompress(data, maxOutputBytes),
};

interface SyncCodec {
  compress(data: Uint8Array, level?: number): Uint8Array;
  decompress(data: Uint8Array, maxOutputBytes: number): Uint8Array;
}

const require = createRequire(import.meta.url);

const sync: Record<CodecName, () => SyncCodec> = {
  gzip: () => ({
    compress: (data, level) => zlib.gzipSync(data, gzipOptions(level)),
    decompress: gzipCodec.decompressSync,
  }),
  snappy() {
    const snappy: typeof import("snappy") = requireOptional("snappy", "snappy");
    return {
      compress: (data) => snappy.compressSync(data),
      decompress(data, maxOutputBytes) {
        // Throws if the data would expand beyond the limit, which the library does not check.
        checkSnappy(data, maxOutputBytes);
        const expanded = expandSync("snappy", maxOutputBytes, () => snappy.uncompressSync(data, { asBuffer: true }));
        return typeof expanded === "string" ? Buffer.from(expanded) : expanded;
      },
    };
  },
  lz4() {
    const lz4: typeof import("lz4-napi") = requireOptional("lz4", "lz4-napi");
    return {
      compress: (data) => lz4.compressFrameSync(asBuffer(data)),
      decompress(data, maxOutputBytes) {
        // Throws if the data would expand beyond the limit, which the library does not check.
        checkLz4(data, maxOutputBytes);
        return expandSync("lz4", maxOutputBytes, () => lz4.decompressFrameSync(asBuffer(data)));
      },
    };
  },
  zstd() {
    if (zlibZstd === null) throw new CodecUnavailableError("zstd", "node:zlib with zstd (Node 22.15 or later)");
    const zstd = zlibZstd;
    return {
      compress: (data, level) => zstd.zstdCompressSync(data, zstdOptions(level)),
      decompress: (data, maxOutputBytes) => builtInZstd(zstd).decompressSync(data, maxOutputBytes),
    };
  },
};

function requireOptional<T>(codec: CodecName, packageName: string): T {
  try {
    return require(packageName);
  } catch (error) {
    throw new CodecUnavailableError(codec, packageName, error);
  }
}
