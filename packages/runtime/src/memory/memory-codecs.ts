import zlib from "node:zlib";
import { asBuffer } from "../as-buffer.ts";
import { type CodecName, type Codecs, type SyncCodec } from "../codecs.ts";
import { loadAddon } from "../node/codecs/addons.ts";
import { checkSnappy, expandSync } from "../node/codecs/limits.ts";
import { checkLz4 } from "../node/codecs/lz4-size.ts";
import { wasmCodec } from "../node/codecs/wasm-codecs.ts";
import { gzipCodec, gzipOptions, zstdCodec, zstdOptions } from "../node/codecs/zlib-codecs.ts";

/**
 * The codecs of a simulated host: the real ones, called synchronously, because the timing of the thread pool is not deterministic.
 */
export const memoryCodecs: Codecs = {
  compress: async (codec, data, level) => sync[codec]().compress(data, level),
  decompress: async (codec, data, maxOutputBytes) => sync[codec]().decompress(data, maxOutputBytes),
  decompressSync: (codec, data, maxOutputBytes) => sync[codec]().decompress(data, maxOutputBytes),
};

const sync: Record<CodecName, () => SyncCodec> = {
  gzip: () => ({
    compress: (data, level) => zlib.gzipSync(data, gzipOptions(level)),
    decompress: gzipCodec.decompressSync,
  }),
  snappy() {
    const snappy = loadAddon("snappy");
    if (snappy === null) return wasmCodec("snappy");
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
    const lz4 = loadAddon("lz4-napi");
    if (lz4 === null) return wasmCodec("lz4");
    return {
      compress: (data) => lz4.compressFrameSync(asBuffer(data)),
      decompress(data, maxOutputBytes) {
        // Throws if the data would expand beyond the limit, which the library does not check.
        checkLz4(data, maxOutputBytes);
        return expandSync("lz4", maxOutputBytes, () => lz4.decompressFrameSync(asBuffer(data)));
      },
    };
  },
  zstd: () => ({
    compress: (data, level) => zlib.zstdCompressSync(data, zstdOptions(level)),
    decompress: zstdCodec.decompressSync,
  }),
};
