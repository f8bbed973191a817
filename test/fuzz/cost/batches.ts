import { type CodecName, nodeHost } from "@ottla/host";
import {
  BATCH_HEADER_BYTES,
  decompress,
  limits,
  MAX_DECOMPRESSED_BYTES,
  openBatch,
  ProtocolError,
  provesCorruption,
  readBatchHeader,
} from "@ottla/protocol";
import { BatchChecker } from "../../../packages/broker/src/operations/records/batch-checker.ts";
import { rawBatch, rawRecords } from "../../../packages/broker/src/partition/raw-batches.test.kit.ts";
import { DecompressedBatch } from "../../../packages/broker/src/share-groups/reading/opened-batch.ts";
import type { Draw } from "../draw.ts";
import type { CostTarget } from "./target.ts";

const { clock, codecs } = nodeHost();
const checker = new BatchChecker(clock, codecs, MAX_DECOMPRESSED_BYTES);
const XERIAL_HEADER = Buffer.from("82534e41505059000000000100000001", "hex");
/** The records of a case have this many times its size, up to a little more than is decompressed. */
const EXPANSION = 200;
const MAX_RECORD_BYTES = 70 << 20;
/** For decompressing. A byte of gzip expands to at most a thousand; the base allowance covers zstd, which expands further. */
const MS_PER_BYTE = 0.05;
/** For walking the decompressed records three times. The dearest have a header in every two bytes. */
const MS_PER_RECORD_BYTE = 0.000_15;

/** About `bytes` of records that compress very well: one large value, very many records, very many headers, or both. */
function drawRecords({ below }: Draw, bytes: number): { records: Buffer; count: number } {
  const withHeaders = (headers: number) => ({ headers, count: Math.ceil(bytes / (2 * headers + 12)) });
  const shapes = [
    () => ({ count: 1, value: Buffer.alloc(bytes) }),
    () => withHeaders(0),
    () => withHeaders(below(limits.recordHeaders + 1)),
    () => withHeaders(limits.recordHeaders + below(2)),
    () => withHeaders(bytes >> 1),
  ];
  const shape = shapes[below(shapes.length)]?.() ?? { count: 1 };
  return { records: rawRecords(shape), count: shape.count };
}

/** Overwrites a few bytes, cuts off the end, or changes nothing. */
function damaged({ below }: Draw, bytes: Uint8Array): Uint8Array {
  const kind = below(6);
  if (kind === 0) return bytes.subarray(0, below(bytes.length + 1));
  if (kind === 1) for (let left = 1 + below(3); left > 0; left--) bytes[below(below(2) === 0 ? 24 : bytes.length + 1)] = below(256);
  return bytes;
}

/** Compresses the records whole, or their beginning in very many tiny members, frames or blocks. */
async function packed(draw: Draw, codec: CodecName, records: Uint8Array, size: number): Promise<Uint8Array> {
  if (draw.below(4) > 0) return codecs.compress(codec, records);
  const piece = await codecs.compress(codec, records.subarray(0, draw.below(16)));
  const framed = codec === "snappy" ? Buffer.concat([Uint8Array.of(0, 0, 0, piece.length), piece]) : piece;
  const pieces = Buffer.alloc(framed.length * Math.ceil(size / framed.length), framed);
  return codec === "snappy" ? Buffer.concat([XERIAL_HEADER, pieces]) : pieces;
}

/** @returns null if the batch was read, else whether the error proves it corrupt */
async function verdictOf(read: () => Promise<unknown>): Promise<boolean | null> {
  try {
    await read();
    return null;
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
    return provesCorruption(error);
  }
}

/** Does with a batch what produce, a share group and a consumer do. What the check on produce accepts, the readers must read. */
async function checkAndRead(batch: Uint8Array): Promise<void> {
  const header = readBatchHeader(batch);
  const produced = await verdictOf(async () => checker.tryCheckInline(batch, header) ?? checker.check(batch, header));
  const read = await verdictOf(async () => {
    const opened = await DecompressedBatch.index(clock, header, batch, await openBatch(batch, 0, codecs));
    await opened.scan(0, 1000, [], { group: "g", topic: "t" });
    const cursor = await openBatch(opened.select([0, header.lastOffset + 1], 0).batch, 0, codecs);
    if (cursor.next() && cursor.headers.length !== cursor.headerCount) throw new Error("headers are missing");
  });
  if (produced === null && read !== null) throw new Error("the batch passed the check on produce, but cannot be read");
}

async function allowedMs(codec: CodecName, batch: Uint8Array): Promise<number> {
  // Records that cannot be decompressed are not walked.
  const records = await decompress(codec, batch.subarray(BATCH_HEADER_BYTES), codecs, MAX_DECOMPRESSED_BYTES).catch(() => []);
  return MS_PER_BYTE * batch.length + MS_PER_RECORD_BYTE * records.length;
}

/** Valid and damaged batches of each codec. */
export function batchTargets(): CostTarget[] {
  return (["gzip", "snappy", "lz4", "zstd"] as const).map((codec) => ({
    name: `batch-${codec}`,
    allowedMs: (batch) => allowedMs(codec, batch),
    async input(draw, size) {
      const { records, count } = drawRecords(draw, Math.min(size * EXPANSION, MAX_RECORD_BYTES));
      const bytes = damaged(draw, await packed(draw, codec, damaged(draw, records), Math.min(size, 1 << 20)));
      return rawBatch(bytes, { timestamp: 1, codec, count: draw.below(8) === 0 ? 1 + draw.below(2 ** 31 - 1) : count });
    },
    run: checkAndRead,
  }));
}
