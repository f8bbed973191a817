import type { DiskFile } from "@ottla/host";
import { inspectSegment } from "../segment/inspect.ts";
import type { Segment } from "../segment/segment.ts";
import { headerCrcOf } from "../segment/verify.ts";
import type { Mark } from "../directory/mark.ts";
import type { LogCore } from "./core.ts";

/**
 * Reads back the batches of a segment that lie beyond the synced mark of its log.
 * @returns the end of the last batch
 * @throws Error when one of them is invalid
 */
export async function verifyWritten(core: LogCore, { base, writtenBytes }: Segment, file: DiskFile): Promise<Mark> {
  const { syncedMark, epochs } = core;
  const from = base === syncedMark.segmentBase ? syncedMark : { offset: base, position: 0, headerCrc: null };
  let { headerCrc } = from;
  const { torn, endOffset, endPosition } = await inspectSegment({
    file,
    sizeBytes: writtenBytes,
    from: { ...from, lastEpoch: -1 },
    // With the mark at the start of the scan, every invalid batch is reported as torn.
    mark: { ...from, headerCrc: null },
    epochs,
    epochsKnownUntil: core.endOffset,
    onBatch: (_header, batch) => (headerCrc = headerCrcOf(batch)),
  });
  if (torn !== null) throw new Error(`byte ${endPosition} of ${file.path}: ${torn.reason}`);
  return { offset: endOffset, segmentBase: base, position: endPosition, headerCrc };
}
