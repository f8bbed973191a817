import { asBuffer } from "../../as-buffer.ts";
import { CodecUnavailableError, type CodecName, type Codecs, DecompressionLimitError } from "../../codecs.ts";
import { Limiter } from "../../limiter.ts";
import { checkSnappy, expandAsync, expandSync, outputTooLargeError } from "./limits.ts";
import { checkLz4 } from "./lz4-size.ts";
import { builtInZstd, gzipCodec, zlibZstd } from "./zlib-codecs.ts";
import { checkZstd } from "./zstd-size.ts";

interface Codec {
  compress(data: Uint8Array, level?: number): Promise<Uint8Array>;
  decompress(data: Uint8Array, maxOutputBytes: number): Promise<Uint8Array>;
  decompressSync?(data: Uint8Array, maxOutputBytes: number): Uint8Array;
}

/** Data that expands beyond this size waits in a queue of its own, so that it does not delay ordinary data. */
const ORDINARY_BYTES = 8 << 20;
const ORDINARY_AT_ONCE = 4;
const LARGE_AT_ONCE = 1;

/**
 * The compression codecs, from Node.js and from optional npm packages. Each is loaded at its first use, and works on the thread pool. Only
 * a few decompressions run at a time: zlib takes turns among all that have begun, so their outputs would all grow at once.
 */
export function nodeCodecs(): Codecs {
  const loading = new Map<CodecName, Promise<Codec>>();
  const loaded = new Map<CodecName, Codec>();
  const ordinary = new Limiter(ORDINARY_AT_ONCE);
  const large = new Limiter(LARGE_AT_ONCE);
  const codec = async (name: CodecName): Promise<Codec> => {
    const promise = loading.get(name) ?? load[name]();
    loading.set(name, promise);
    const found = await promise;
    loaded.set(name, found);
    return found;
  };
  return {
    compress: async (name, data, level) => (await codec(name)).compress(data, level),
    async decompress(name, data, maxOutputBytes) {
      const found = await codec(name);
      const expand = async (limit: number): Promise<Uint8Array> => withinLimit(name, await found.decompress(data, limit), maxOutputBytes);
      try {
        return await ordinary.run(() => expand(Math.min(maxOutputBytes, ORDINARY_BYTES)));
      } catch (error) {
        if (!(error instanceof DecompressionLimitError) || maxOutputBytes <= ORDINARY_BYTES) throw error;
        return large.run(() => expand(maxOutputBytes));
      }
    },
    decompressSync(name, data, maxOutputBytes) {
      const expanded = loaded.get(name)?.decompressSync?.(data, maxOutputBytes);
      return expanded === undefined ? null : withinLimit(name, expanded, maxOutputBytes);
    },
  };
}

function withinLimit(name: CodecName, expanded: Uint8Array, maxOutputBytes: number): Uint8Array {
  if (expanded.byteLength > maxOutputBytes) throw outputTooLargeError(name, expanded.byteLength, maxOutputBytes);
  return expanded;
}

/**
 * Loads each codec. `checkSnappy`, `checkLz4` and `checkZstd` throw if the data would expand beyond the limit, before a library allocates
 * the memory.
 */
const load: Record<CodecName, () => Promise<Codec>> = {
  gzip: () => Promise.resolve(gzipCodec),
  async snappy() {
    const snappy = await importOptional("snappy", "snappy", () => import("snappy"));
    const asBytes = (expanded: string | Buffer): Buffer => (typeof expanded === "string" ? Buffer.from(expanded) : expanded);
    return {
      compress: (data) => snappy.compress(data),
      async decompress(data, maxOutputBytes) {
        checkSnappy(data, maxOutputBytes);
        return asBytes(await expandAsync("snappy", maxOutputBytes, snappy.uncompress(data, { asBuffer: true })));
      },
      decompressSync(data, maxOutputBytes) {
        checkSnappy(data, maxOutputBytes);
        return asBytes(expandSync("snappy", maxOutputBytes, () => snappy.uncompressSync(data, { asBuffer: true })));
      },
    };
  },
  async lz4() {
    const lz4 = await importOptional("lz4", "lz4-napi", () => import("lz4-napi"));
    return {
      compress: (data) => lz4.compressFrame(data),
      decompress(data, maxOutputBytes) {
        checkLz4(data, maxOutputBytes);
        return expandAsync("lz4", maxOutputBytes, lz4.decompressFrame(data));
      },
      decompressSync(data, maxOutputBytes) {
        checkLz4(data, maxOutputBytes);
        return expandSync("lz4", maxOutputBytes, () => lz4.decompressFrameSync(asBuffer(data)));
      },
    };
  },
  // Newer versions of Node.js have zstd in zlib; older ones need a package.
  zstd: () => (zlibZstd === null ? packagedZstd() : Promise.resolve(builtInZstd(zlibZstd))),
};

async function packagedZstd(): Promise<Codec> {
  const zstd = await importOptional("zstd", "@mongodb-js/zstd", () => import("@mongodb-js/zstd"));
  return {
    compress: (data, level) => zstd.compress(asBuffer(data), level),
    decompress(data, maxOutputBytes) {
      checkZstd(data, maxOutputBytes);
      return expandAsync("zstd", maxOutputBytes, zstd.decompress(asBuffer(data)));
    },
  };
}

async function importOptional<T>(codec: CodecName, packageName: string, load: () => Promise<T>): Promise<T> {
  try {
    return await load();
  } catch (error) {
    throw new CodecUnavailableError(codec, packageName, error);
  }
}
