import { asBuffer } from "../../as-buffer.ts";
import { type CodecName, type Codecs, DecompressionLimitError, type SyncCodec } from "../../codecs.ts";
import { Limiter } from "../../limiter.ts";
import { processMemoryLimit } from "../memory-limit.ts";
import { loadAddon } from "./addons.ts";
import { checkSnappy, expandAsync, expandSync, outputTooLargeError } from "./limits.ts";
import { checkLz4 } from "./lz4-size.ts";
import { wasmCodec, type WasmCodecName } from "./wasm-codecs.ts";
import { gzipCodec, zstdCodec } from "./zlib-codecs.ts";

interface Codec {
  compress(data: Uint8Array, level?: number): Promise<Uint8Array>;
  decompress(data: Uint8Array, maxOutputBytes: number): Promise<Uint8Array>;
  decompressSync?(data: Uint8Array, maxOutputBytes: number): Uint8Array;
}

/** Data that expands beyond this size waits in a queue of its own, so that it does not delay ordinary data. */
const ORDINARY_BYTES = 8 << 20;
const ORDINARY_AT_ONCE = 4;
const LARGE_AT_ONCE = 1;
/** The allocator in the add-ons of snappy and lz4 keeps 50 to 100 MB for each thread of the pool that has run them, and never gives that
 * back. So a process with less memory than this runs them on the event loop. */
const POOLED_ADDONS_FROM_BYTES = 4 * 2 ** 30;

/**
 * The compression codecs, each loaded at its first use. Those of Node.js and of native add-ons work on the thread pool; where an add-on is
 * missing, WebAssembly works on the event loop. Only a few decompressions run at a time: zlib takes turns among all that have begun, so
 * their outputs would all grow at once.
 * @param memoryBytes the memory that the process may use
 */
export function nodeCodecs(memoryBytes = processMemoryLimit()): Codecs {
  const loaded = new Map<CodecName, Codec>();
  const ordinary = new Limiter(ORDINARY_AT_ONCE);
  const large = new Limiter(LARGE_AT_ONCE);
  const codec = (name: CodecName): Codec => {
    const found = loaded.get(name) ?? load[name](memoryBytes);
    loaded.set(name, found);
    return found;
  };
  return {
    compress: async (name, data, level) => codec(name).compress(data, level),
    async decompress(name, data, maxOutputBytes) {
      const found = codec(name);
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
 * Loads each codec. `checkSnappy` and `checkLz4` throw if the data would expand beyond the limit, before a library allocates the memory.
 */
const load: Record<CodecName, (memoryBytes: number) => Codec> = {
  gzip: () => gzipCodec,
  snappy(memoryBytes) {
    const snappy = loadAddon("snappy");
    if (snappy === null) return withoutAddon("snappy");
    const asBytes = (expanded: string | Buffer): Buffer => (typeof expanded === "string" ? Buffer.from(expanded) : expanded);
    const decompressSync: SyncCodec["decompress"] = (data, maxOutputBytes) => {
      checkSnappy(data, maxOutputBytes);
      return asBytes(expandSync("snappy", maxOutputBytes, () => snappy.uncompressSync(data, { asBuffer: true })));
    };
    if (memoryBytes < POOLED_ADDONS_FROM_BYTES)
      return onEventLoop({ compress: (data) => snappy.compressSync(data), decompress: decompressSync });
    return {
      compress: (data) => snappy.compress(data),
      async decompress(data, maxOutputBytes) {
        checkSnappy(data, maxOutputBytes);
        return asBytes(await expandAsync("snappy", maxOutputBytes, snappy.uncompress(data, { asBuffer: true })));
      },
      decompressSync,
    };
  },
  lz4(memoryBytes) {
    const lz4 = loadAddon("lz4-napi");
    if (lz4 === null) return withoutAddon("lz4");
    const decompressSync: SyncCodec["decompress"] = (data, maxOutputBytes) => {
      checkLz4(data, maxOutputBytes);
      return expandSync("lz4", maxOutputBytes, () => lz4.decompressFrameSync(asBuffer(data)));
    };
    if (memoryBytes < POOLED_ADDONS_FROM_BYTES)
      return onEventLoop({ compress: (data) => lz4.compressFrameSync(asBuffer(data)), decompress: decompressSync });
    return {
      compress: (data) => lz4.compressFrame(data),
      decompress(data, maxOutputBytes) {
        checkLz4(data, maxOutputBytes);
        return expandAsync("lz4", maxOutputBytes, lz4.decompressFrame(data));
      },
      decompressSync,
    };
  },
  zstd: () => zstdCodec,
};

function withoutAddon(name: WasmCodecName): Codec {
  return onEventLoop(wasmCodec(name));
}

function onEventLoop(codec: SyncCodec): Codec {
  // Promises alone would run all waiting batches in one turn of the event loop, without timers or I/O between them.
  const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));
  return {
    compress: (data, level) => nextTurn().then(() => codec.compress(data, level)),
    decompress: (data, maxOutputBytes) => nextTurn().then(() => codec.decompress(data, maxOutputBytes)),
    decompressSync: codec.decompress,
  };
}
