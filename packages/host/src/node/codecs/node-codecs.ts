import { promisify } from "node:util";
import { CodecUnavailableError, type CodecName, type Codecs } from "../../codecs.ts";
import { checkSnappy, decompressError, outputTooLargeError } from "./limits.ts";
import { checkLz4 } from "./lz4-size.ts";
import { atLeastOne, gzipCodec, zlibError, zlibZstd, type ZstdOptions, zstdOptions } from "./zlib-codecs.ts";
import { checkZstd } from "./zstd-size.ts";

interface Codec {
  compress(data: Uint8Array, level?: number): Promise<Uint8Array>;
  decompress(data: Uint8Array, maxOutputBytes: number): Promise<Uint8Array>;
}

/** The compression codecs, from Node.js and from optional npm packages. Each is loaded at its first use, and works on the thread pool. */
export function nodeCodecs(): Codecs {
  const loaded = new Map<CodecName, Promise<Codec>>();
  const codec = (name: CodecName): Promise<Codec> => {
    const found = loaded.get(name) ?? load[name]();
    loaded.set(name, found);
    return found;
  };
  return {
    compress: async (name, data, level) => (await codec(name)).compress(data, level),
    async decompress(name, data, maxOutputBytes) {
      const expanded = await (await codec(name)).decompress(data, maxOutputBytes);
      if (expanded.byteLength > maxOutputBytes) throw outputTooLargeError(name, expanded.byteLength, maxOutputBytes);
      return expanded;
    },
  };
}

/** Loads each codec. `checkSnappy`, `checkLz4` and `checkZstd` throw if the data would expand beyond the limit, before a library allocates the memory. */
const load: Record<CodecName, () => Promise<Codec>> = {
  gzip: () => Promise.resolve(gzipCodec),
  async snappy() {
    const snappy = await importOptional("snappy", "snappy", () => import("snappy"));
    return {
      compress: (data) => snappy.compress(data),
      async decompress(data, maxOutputBytes) {
        checkSnappy(data, maxOutputBytes);
        const expanded = await withDecompressError("snappy", snappy.uncompress(data, { asBuffer: true }));
        return typeof expanded === "string" ? Buffer.from(expanded) : expanded;
      },
    };
  },
  async lz4() {
    const lz4 = await importOptional("lz4", "lz4-napi", () => import("lz4-napi"));
    return {
      compress: (data) => lz4.compressFrame(data),
      decompress(data, maxOutputBytes) {
        checkLz4(data, maxOutputBytes);
        return withDecompressError("lz4", lz4.decompressFrame(data));
      },
    };
  },
  // Newer versions of Node.js have zstd in zlib; older ones need a package.
  zstd: () => (zlibZstd === null ? packagedZstd() : Promise.resolve(builtInZstd(zlibZstd))),
};

function builtInZstd(zlib: NonNullable<typeof zlibZstd>): Codec {
  const compress = promisify<Uint8Array, ZstdOptions, Buffer>(zlib.zstdCompress);
  const decompress = promisify<Uint8Array, { maxOutputLength: number }, Buffer>(zlib.zstdDecompress);
  return {
    compress: (data, level) => compress(data, zstdOptions(level)),
    decompress: (data, maxOutputBytes) =>
      decompress(data, { maxOutputLength: atLeastOne(maxOutputBytes) }).catch((error: unknown) => {
        throw zlibError("zstd", error, maxOutputBytes);
      }),
  };
}

async function packagedZstd(): Promise<Codec> {
  const zstd = await importOptional("zstd", "@mongodb-js/zstd", () => import("@mongodb-js/zstd"));
  return {
    compress: (data, level) => zstd.compress(asBuffer(data), level),
    decompress(data, maxOutputBytes) {
      checkZstd(data, maxOutputBytes);
      return withDecompressError("zstd", zstd.decompress(asBuffer(data)));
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

/** Wraps an error of a codec library in one that says "Cannot decompress …". */
async function withDecompressError<T>(codec: CodecName, decompressing: Promise<T>): Promise<T> {
  try {
    return await decompressing;
  } catch (error) {
    throw decompressError(codec, error instanceof Error ? error.message : String(error), error);
  }
}

function asBuffer(data: Uint8Array): Buffer {
  return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
}
