import type { SyncCodec } from "../../codecs.ts";
import { checkSnappy, expandSync } from "./limits.ts";
import { checkLz4 } from "./lz4-size.ts";
import { snappyLz4Wasm } from "./wasm-binaries.ts";
import { copyIn, copyOut, WasmLibrary, type WasmMemory } from "./wasm-library.ts";

type Operation = `${"snappy" | "lz4"}_${"compress" | "decompress"}`;

/** An operation returns the address of its output in the high 32 bits, and the length in the low ones. It traps on damaged data. */
interface Exports extends Record<Operation, (input: number, length: number) => bigint> {
  readonly memory: WasmMemory;
  alloc(length: number): number;
  dealloc(at: number, length: number): void;
}

/** Snappy or lz4 in WebAssembly. */
export function wasmSnappyOrLz4(codec: "snappy" | "lz4"): SyncCodec {
  const library = new WasmLibrary<Exports>(snappyLz4Wasm());
  const checkSize = codec === "snappy" ? checkSnappy : checkLz4;
  return {
    compress: (data) => library.use((wasm) => run(wasm, `${codec}_compress`, data)),
    decompress(data, maxOutputBytes) {
      checkSize(data, maxOutputBytes);
      return expandSync(codec, maxOutputBytes, () => library.use((wasm) => run(wasm, `${codec}_decompress`, data)));
    },
  };
}

function run(wasm: Exports, operation: Operation, data: Uint8Array): Uint8Array {
  const input = wasm.alloc(data.length);
  copyIn(wasm.memory, input, data);
  let result: bigint;
  try {
    result = wasm[operation](input, data.length);
  } catch (cause) {
    // A trap says only "unreachable".
    throw new Error("the codec rejects the data", { cause });
  }
  const [output, length] = [Number(BigInt.asUintN(32, result >> 32n)), Number(BigInt.asUintN(32, result))];
  const bytes = copyOut(wasm.memory, output, length);
  wasm.dealloc(output, length);
  wasm.dealloc(input, data.length);
  return bytes;
}
