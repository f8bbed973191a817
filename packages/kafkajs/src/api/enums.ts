// These are enums, unlike elsewhere in Ottla, because programs use their members as types and assign plain numbers to them.

export enum logLevel {
  NOTHING = 0,
  ERROR = 1,
  WARN = 2,
  INFO = 4,
  DEBUG = 5,
}

export enum CompressionTypes {
  None,
  GZIP,
  Snappy,
  LZ4,
  ZSTD,
}
