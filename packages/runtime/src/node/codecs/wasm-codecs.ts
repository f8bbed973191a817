import { CodecUnavailableError, type SyncCodec } from "../../codecs.ts";
import { wasmSnappyOrLz4 } from "./wasm-snappy-lz4.ts";

const addonOf = { snappy: "snappy", lz4: "lz4-napi" };
export type WasmCodecName = keyof typeof addonOf;

const loaded = new Map<WasmCodecName, SyncCodec>();

/** A codec that needs no native add-on. It is compiled at its first use.
 * @throws CodecUnavailableError where WebAssembly is turned off, as by `node --jitless` */
export function wasmCodec(name: WasmCodecName): SyncCodec {
  try {
    const codec = loaded.get(name) ?? wasmSnappyOrLz4(name);
    loaded.set(name, codec);
    return codec;
  } catch (error) {
    throw new CodecUnavailableError(name, addonOf[name], error);
  }
}
