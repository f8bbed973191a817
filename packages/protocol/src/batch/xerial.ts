import type { Codecs } from "@ottla/host";
import { allocate, view } from "../bytes.ts";
import { ProtocolError } from "../errors.ts";
import { dataView } from "./int64.ts";

// "\x82SNAPPY\0", then two version numbers of four bytes.
const MAGIC = Uint8Array.of(0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00);
const HEADER_BYTES = 16;

/** Whether snappy data have the framing of snappy-java (xerial). A raw block cannot start with the same bytes: it would begin with a reference to earlier data. */
export function isXerial(data: Uint8Array): boolean {
  return data.length >= HEADER_BYTES && MAGIC.every((byte, i) => data[i] === byte);
}

/** Decompresses xerial-framed data: a header, then blocks with a length of four bytes and a raw snappy block each. */
export async function readXerial(data: Uint8Array, codecs: Codecs, maxOutputBytes: number): Promise<Uint8Array> {
  const lengths = dataView(data);
  const blocks: Uint8Array[] = [];
  let outputBytes = 0;
  for (let at = HEADER_BYTES; at < data.length;) {
    const left = data.length - at - 4;
    const length = left < 0 ? -1 : lengths.getInt32(at);
    if (length <= 0 || length > left)
      throw new ProtocolError(
        "CORRUPT_MESSAGE",
        `Cannot decompress snappy: invalid block length ${length} at byte ${at} (${left} bytes are left)`,
      );
    const block = await codecs.decompress("snappy", view(data, at + 4, at + 4 + length), maxOutputBytes - outputBytes);
    blocks.push(block);
    outputBytes += block.length;
    at += 4 + length;
  }
  const [first] = blocks;
  if (blocks.length === 1 && first !== undefined) return first;
  const output = allocate(outputBytes);
  let at = 0;
  for (const block of blocks) {
    output.set(block, at);
    at += block.length;
  }
  return output;
}
