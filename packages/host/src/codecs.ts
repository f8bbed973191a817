export type CodecName = "gzip" | "snappy" | "lz4" | "zstd";

/** The compression codecs of this machine. Snappy uses the raw block format, lz4 the frame format, and gzip and zstd their stream formats. */
export interface Codecs {
  /** @param level the compression level of gzip or zstd; snappy and lz4 have no levels
   * @throws CodecUnavailableError when this machine lacks the codec */
  compress(codec: CodecName, data: Uint8Array, level?: number): Promise<Uint8Array>;
  /** @throws CodecUnavailableError, or an error that says the data is damaged or would exceed `maxOutputBytes` */
  decompress(codec: CodecName, data: Uint8Array, maxOutputBytes: number): Promise<Uint8Array>;
}

export class CodecUnavailableError extends Error {
  readonly codec: CodecName;

  constructor(codec: CodecName, packageName: string, cause?: unknown) {
    super(`Cannot use ${codec} compression: the optional package ${packageName} is not installed; npm install ${packageName}`, { cause });
    this.name = "CodecUnavailableError";
    this.codec = codec;
  }
}
