import { DecompressionLimitError, type SyncCodec } from "../../codecs.ts";
import { decompressError, expandSync, outputTooLargeError } from "./limits.ts";
import { zstdWasm } from "./wasm-binaries.ts";
import { copyIn, copyOut, WasmLibrary, type WasmMemory } from "./wasm-library.ts";
import { checkZstd } from "./zstd-size.ts";

/** The functions of zstd.h. Both operations return the length of their output, or an error code with a minus sign. */
interface Zstd {
  readonly memory: WasmMemory;
  malloc(length: number): number;
  free(at: number): void;
  compressBound(length: number): number;
  compress(output: number, capacity: number, input: number, length: number, level: number): number;
  decompress(output: number, capacity: number, input: number, length: number): number;
}

const DEFAULT_LEVEL = 3;
const PAGE_BYTES = 64 << 10;
/** Codes of zstd_errors.h. */
const WINDOW_TOO_LARGE = 16;
const MEMORY_ALLOCATION = 64;
const OUTPUT_TOO_SMALL = 70;

/** Zstd in WebAssembly. */
export function wasmZstd(): SyncCodec {
  const library = new WasmLibrary(zstdWasm(), start);
  return {
    compress(data, level = DEFAULT_LEVEL) {
      const result = library.use((zstd) => run(zstd, data, zstd.compressBound(data.length), (...args) => zstd.compress(...args, level)));
      if (typeof result === "number") throw new Error(`Cannot compress ${data.length} bytes with zstd: error ${result}`);
      return result;
    },
    decompress(data, maxOutputBytes) {
      // The decoder stops at the end of its output buffer, so the limit is exact.
      const capacity = Math.min(checkZstd(data, Infinity), maxOutputBytes);
      const result = expandSync("zstd", maxOutputBytes, () => library.use((zstd) => run(zstd, data, capacity, zstd.decompress)));
      if (typeof result !== "number") return result;
      if (result === OUTPUT_TOO_SMALL && capacity === maxOutputBytes) throw outputTooLargeError("zstd", maxOutputBytes + 1, maxOutputBytes);
      if (result === WINDOW_TOO_LARGE || result === MEMORY_ALLOCATION)
        throw new DecompressionLimitError("Cannot decompress zstd data: it needs too much memory");
      throw decompressError("zstd", `the codec rejects the data with error ${result}`);
    },
  };
}

/** @returns the output, or an error code */
function run(zstd: Zstd, data: Uint8Array, capacity: number, operation: Zstd["decompress"]): Uint8Array | number {
  const input = zstd.malloc(data.length + capacity);
  if (input === 0) return MEMORY_ALLOCATION;
  const output = input + data.length;
  copyIn(zstd.memory, input, data);
  const length = operation(output, capacity, input, data.length);
  const result = length < 0 ? -length : copyOut(zstd.memory, output, length);
  zstd.free(input);
  return result;
}

/** Emscripten has shortened the names in the binary. Its zstd.js, in the pinned version of the package, says what they stand for. */
interface ShortNames {
  readonly f: Zstd["memory"];
  /** Runs the static constructors. */
  readonly g: () => void;
  readonly i: Zstd["compressBound"];
  readonly m: Zstd["compress"];
  readonly r: Zstd["decompress"];
  readonly s: Zstd["malloc"];
  readonly t: Zstd["free"];
}

function start(instantiate: (imports: object) => unknown): Zstd {
  const abort = (): never => {
    throw new Error("the codec has aborted");
  };
  const resizeHeap = (bytes: number): boolean => {
    try {
      wasm.f.grow(Math.ceil(((bytes >>> 0) - wasm.f.buffer.byteLength) / PAGE_BYTES));
      return true;
    } catch {
      return false;
    }
  };
  const wasm = instantiate({ a: { a: abort, b: abort, c: abort, d: abort, e: resizeHeap } }) as ShortNames;
  wasm.g();
  return { memory: wasm.f, compressBound: wasm.i, compress: wasm.m, decompress: wasm.r, malloc: wasm.s, free: wasm.t };
}
