export type CodecName = "gzip" | "snappy" | "lz4" | "zstd";

/**
 * The compression codecs of this machine. Snappy uses the raw block format, lz4 the frame format, and gzip and zstd their stream formats.
 */
export interface Codecs {
  /** @param level the compression level of gzip or zstd; snappy and lz4 have no levels
   * @throws CodecUnavailableError when this machine lacks the codec */
  compress(codec: CodecName, data: Uint8Array, level?: number): Promise<Uint8Array>;
  /** @throws CodecUnavailableError, DecompressionLimitError; any other error means that the data is damaged */
  decompress(codec: CodecName, data: Uint8Array, maxOutputBytes: number): Promise<Uint8Array>;
  /** Decompresses on the event loop, which for a few kilobytes costs less than a trip to another thread.
   * @returns null if the codec cannot do that, or has not been loaded by {@link decompress} yet
   * @throws as {@link decompress} */
  decompressSync(codec: CodecName, data: Uint8Array, maxOutputBytes: number): Uint8Array | null;
}

/** One codec that works on the event loop. Its methods throw as those of {@link Codecs}. */
export interface SyncCodec {
  compress(data: Uint8Array, level?: number): Uint8Array;
  decompress(data: Uint8Array, maxOutputBytes: number): Uint8Array;
}

/** Decompressing the data takes more memory than is allowed or available. The data may well be valid. */
export class DecompressionLimitError extends Error {
  override readonly name = "DecompressionLimitError";
}

export class CodecUnavailableError extends Error {
  readonly codec: CodecName;

  constructor(codec: CodecName, packageName: string, cause?: unknown) {
    super(`Cannot use ${codec} compression: the optional package ${packageName} is not installed; npm install ${packageName}`, { cause });
    this.name = "CodecUnavailableError";
    this.codec = codec;
  }
}
