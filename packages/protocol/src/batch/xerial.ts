import type { Codecs } from "@ottla/runtime";
import { allocate, view } from "../bytes.ts";
import { ProtocolError } from "../errors.ts";
import { dataView } from "./int64.ts";

// "\x82SNAPPY\0", then two version numbers of four bytes.
const MAGIC = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00);
const HEADER_BYTES = 16;
/**
 * Producers write blocks of 32 KiB. A trip to the thread pool for each of very many tiny blocks would take seconds, so runs of them are
 * decompressed on the event loop.
 */
const TINY_BLOCK_BYTES = 256;
const MAX_BLOCKS_PER_TURN = 64;

/**
 * Whether snappy data have the framing of snappy-java (xerial). A raw block cannot start with the same bytes: it would begin with a
 * reference to earlier data.
 */
export function isXerial(data: Uint8Array): boolean {
  return data.length >= HEADER_BYTES && MAGIC.every((byte, i) => data[i] === byte);
}

/** Decompresses xerial-framed data: a header, then blocks with a length of four bytes and a raw snappy block each. */
export async function readXerial(data: Uint8Array, codecs: Codecs, maxOutputBytes: number): Promise<Uint8Array> {
  const expanded: Uint8Array[] = [];
  let room = maxOutputBytes;
  for (const block of blocksOf(data)) {
    const isInline = block.length < TINY_BLOCK_BYTES && (expanded.length + 1) % MAX_BLOCKS_PER_TURN !== 0;
    const bytes = (isInline ? codecs.decompressSync("snappy", block, room) : null) ?? (await codecs.decompress("snappy", block, room));
    expanded.push(bytes);
    room -= bytes.length;
  }
  return joined(expanded, maxOutputBytes - room);
}

/** As {@link readXerial}, on the event loop.
 * @returns null if the codec cannot do that now, or there are too many blocks */
export function readXerialSync(data: Uint8Array, codecs: Codecs, maxOutputBytes: number): Uint8Array | null {
  const expanded: Uint8Array[] = [];
  let room = maxOutputBytes;
  for (const block of blocksOf(data)) {
    const bytes = expanded.length < MAX_BLOCKS_PER_TURN ? codecs.decompressSync("snappy", block, room) : null;
    if (bytes === null) return null;
    expanded.push(bytes);
    room -= bytes.length;
  }
  return joined(expanded, maxOutputBytes - room);
}

function* blocksOf(data: Uint8Array): Generator<Uint8Array, void, undefined> {
  const lengths = dataView(data);
  for (let at = HEADER_BYTES; at < data.length;) {
    const left = data.length - at - 4;
    const length = left < 0 ? -1 : lengths.getInt32(at);
    // snappy-java reads streams that were joined, so a header may stand in place of a block.
    if (length < 0 && isXerial(view(data, at, data.length))) {
      at += HEADER_BYTES;
      continue;
    }
    if (length <= 0 || length > left)
      throw new ProtocolError(
        "CORRUPT_MESSAGE",
        `Cannot decompress snappy: invalid block length ${length} at byte ${at} (${left} bytes are left)`,
      );
    yield view(data, at + 4, at + 4 + length);
    at += 4 + length;
  }
}

function joined(blocks: readonly Uint8Array[], totalBytes: number): Uint8Array {
  const [first] = blocks;
  if (blocks.length === 1 && first !== undefined) return first;
  const output = allocate(totalBytes);
  let at = 0;
  for (const block of blocks) {
    output.set(block, at);
    at += block.length;
  }
  return output;
}
