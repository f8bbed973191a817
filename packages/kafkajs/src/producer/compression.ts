import { MAX_DECOMPRESSED_BYTES } from "@ottla/protocol";
import { asBuffer, nodeRuntime } from "@ottla/runtime";
import type { Unchecked } from "../api/client.ts";
import { CompressionTypes } from "../api/enums.ts";

type Compressed = Exclude<CompressionTypes, CompressionTypes.None>;

/** By the values of {@link CompressionTypes}. */
export const CODEC_NAMES = ["none", "gzip", "snappy", "lz4", "zstd"] as const;

const builtIn = { 1: codecOf(1), 2: codecOf(2), 3: codecOf(3), 4: codecOf(4) };

/** Programs may register codecs here, but producers and consumers always use the built-in ones. */
export const CompressionCodecs: Record<Compressed, () => Unchecked> = { ...builtIn };

export function replacedCodecs(): string[] {
  return ([1, 2, 3, 4] as const)
    .filter((type) => CompressionCodecs[type] !== builtIn[type])
    .map((type) => `${Object.keys(CompressionTypes)[type]}`);
}

function codecOf(type: Compressed): () => object {
  const name = CODEC_NAMES[type];
  return () => {
    const { codecs } = nodeRuntime();
    return {
      compress: async ({ buffer }: { buffer: Buffer }) => asBuffer(await codecs.compress(name, buffer)),
      decompress: async (bytes: Buffer) => asBuffer(await codecs.decompress(name, bytes, MAX_DECOMPRESSED_BYTES)),
    };
  };
}
