import type { CodecName } from "@ottla/runtime";

/** The size of the header of a batch. */
export const BATCH_HEADER_BYTES = 61;

/** The size of the base offset and the length field, which the batch length does not include. */
export const LENGTH_PREFIX_BYTES = 12;

/** The size of an empty record: seven numbers of one byte. */
export const MIN_RECORD_BYTES = 7;

/** The only supported version of the batch format. */
export const MAGIC = 2;

/** The position of each header field. */
export const field = {
  baseOffset: 0,
  batchLength: 8,
  leaderEpoch: 12,
  magic: 16,
  crc: 17,
  attributes: 21,
  lastOffsetDelta: 23,
  baseTimestamp: 27,
  maxTimestamp: 35,
  producerId: 43,
  producerEpoch: 51,
  baseSequence: 53,
  recordCount: 57,
} as const;

/** The bits of the attributes field. */
export const attribute = {
  codec: 0x07,
  appendTime: 0x08,
  transactional: 0x10,
  control: 0x20,
  deleteHorizon: 0x40,
} as const;

/** The codecs, indexed by their number in the attributes field. */
export const codecNames: readonly (CodecName | "none")[] = ["none", "gzip", "snappy", "lz4", "zstd"];
