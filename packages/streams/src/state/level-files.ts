import { asBuffer, type Codecs, CodecUnavailableError } from "@ottla/host";
import { crc32c } from "@ottla/protocol";

/** The footer of a table file: the handles (position and length) of its metaindex and index blocks, padding, and the magic number. */
const FOOTER_BYTES = 48;
const MAGIC = 0xdb4775248b80fb57n;
/** The trailer after each block: its compression type, and a checksum of block and type. */
const TRAILER_BYTES = 5;
/** The compression type of a block that is compressed with Snappy. */
const SNAPPY = 1;
/** The limit for a decompressed index block; far larger than any that LevelDB writes. */
const MAX_INDEX_BYTES = 64 << 20;
/** A manifest has the format of LevelDB's logs: records in fragments that do not cross the bounds of blocks. */
const LOG_BLOCK_BYTES = 32 << 10;
/** In front of each fragment: a checksum, its length and its type. */
const LOG_HEADER_BYTES = 7;

/**
 * A manifest is a list of changes (VersionEdit), which consist of tagged fields. After any tag other than these four comes a single varint.
 */
const [COMPARATOR, COMPACT_POINTER, DELETED_FILE, NEW_FILE] = [1, 5, 6, 7];

/**
 * Verifies the checksums of all blocks of a LevelDB table file. LevelDB does not verify them on reads, so a flipped bit would silently
 * change or hide a value.
 * @see https://github.com/google/leveldb/blob/main/doc/table_format.md
 */
export async function isTableIntact(bytes: Uint8Array, codecs: Codecs): Promise<boolean> {
  const table = asBuffer(bytes);
  if (table.length < FOOTER_BYTES || table.readBigUInt64LE(table.length - 8) !== MAGIC) return false;
  const footer = new FieldReader(table.subarray(table.length - FOOTER_BYTES));
  // The first round checks the metaindex block, the second the index block. The values in these two are the handles of all other blocks.
  for (let round = 0; round < 2; round++) {
    const block = verifiedBlock(table, footer);
    if (block === null) return false;
    try {
      const index = block.isCompressed ? await codecs.decompress("snappy", block.content, MAX_INDEX_BYTES) : block.content;
      for (const handle of valuesIn(Buffer.from(index))) if (verifiedBlock(table, new FieldReader(handle)) === null) return false;
    } catch (error) {
      // Without a Snappy codec the other blocks cannot be found, so assume that they are intact. Any other error means that the index is
      // damaged.
      return error instanceof CodecUnavailableError;
    }
  }
  return true;
}

/** The file numbers of the live tables of a store. The directory may contain other tables, left by an interrupted compaction.
 * @param manifest not verified here: LevelDB verifies its checksums when it opens the store
 * @see https://github.com/google/leveldb/blob/main/db/version_edit.cc */
export function liveTableNumbers(manifest: Uint8Array): Set<number> {
  const tables = new Set<number>();
  const fields = new FieldReader(joinFragments(asBuffer(manifest)));
  while (!fields.isAtEnd) {
    const tag = fields.varint();
    if (tag === COMPARATOR) fields.skip("bytes");
    else if (tag === COMPACT_POINTER) fields.skip("varint", "bytes");
    else if (tag === DELETED_FILE) {
      fields.skip("varint"); // the level
      tables.delete(fields.varint());
    } else if (tag === NEW_FILE) {
      fields.skip("varint"); // the level
      tables.add(fields.varint());
      fields.skip("varint", "bytes", "bytes"); // its size, its first and its last key
    } else fields.skip("varint");
  }
  return tables;
}

/** Returns the payload of a manifest, without the fragment headers and the padding. */
function joinFragments(log: Buffer): Buffer {
  const pieces: Buffer[] = [];
  for (let at = 0; at + LOG_HEADER_BYTES <= log.length;) {
    const restBytes = LOG_BLOCK_BYTES - (at % LOG_BLOCK_BYTES);
    // A header has the fragment's length at byte 4. The rest of a block is padding if it is too short for a header.
    if (restBytes >= LOG_HEADER_BYTES) {
      const from = at + LOG_HEADER_BYTES;
      at = from + log.readUInt16LE(at + 4);
      pieces.push(log.subarray(from, at));
    } else at += restBytes;
  }
  return Buffer.concat(pieces);
}

interface Block {
  readonly content: Buffer;
  readonly isCompressed: boolean;
}

/** Reads the next handle from `handle`, and returns the block that it points to.
 * @returns null if the block is outside the file or does not match its checksum */
function verifiedBlock(table: Buffer, handle: FieldReader): Block | null {
  const from = handle.varint();
  const until = from + handle.varint();
  // The comparison is negated so that NaN, from a truncated handle, fails it too.
  if (!(until + TRAILER_BYTES <= table.length)) return null;
  const crc = crc32c(table.subarray(from, until + 1));
  const maskedCrc = (((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0; // LevelDB masks checksums like this, because a CRC of data that contains CRCs is weak
  if (maskedCrc !== table.readUInt32LE(until + 1)) return null;
  return { content: table.subarray(from, until), isCompressed: table[until] === SNAPPY };
}

/** Yields the values of a block. In an index block these are the handles of other blocks. */
function* valuesIn(block: Buffer): Generator<Buffer> {
  // The entries are followed by the block's restart points, 4 bytes each, and by their count in the last 4 bytes.
  const end = block.length - 4 * (1 + block.readUInt32LE(block.length - 4));
  for (const fields = new FieldReader(block); fields.at < end;) {
    fields.skip("varint"); // how much of its key an entry shares with the one before
    const keyBytes = fields.varint();
    const valueBytes = fields.varint();
    fields.at += keyBytes + valueBytes;
    yield block.subarray(fields.at - valueBytes, fields.at);
  }
}

/**
 * A sequential reader for LevelDB's encodings: varints and length-prefixed bytes. Reading past the end yields NaN, which can also end up in
 * `at`. The comparisons are negated so that NaN counts as the end.
 */
class FieldReader {
  at = 0;
  readonly #from: Buffer;

  constructor(from: Buffer) {
    this.#from = from;
  }

  get isAtEnd(): boolean {
    return !(this.at < this.#from.length);
  }

  varint(): number {
    let number = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = this.#from[this.at++] ?? NaN;
      number += (byte % 128) * factor;
      if (!(byte >= 128)) return number;
    }
  }

  skip(...kinds: readonly ("varint" | "bytes")[]): void {
    for (const kind of kinds) {
      const number = this.varint();
      if (kind === "bytes") this.at += number;
    }
  }
}
