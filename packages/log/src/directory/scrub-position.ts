import { type Disk, readWhole, writeWhole } from "@ottla/host";
import { decodeFile, encodeFile, type FileFormat } from "../format/file-header.ts";
import type { LogPosition } from "../segment/segment.ts";

const FILE = "scrub.position";
const format: FileFormat = { magic: "OTTLASCR", version: 1 };

/** How far the scrub of a directory has got. Times are those of the wall clock. */
export interface ScrubPosition {
  /** When the latest pass began. */
  readonly begunMs: number | null;
  /** When a pass last ended that had read all logs. */
  readonly finishedMs: number | null;
  /** Where the latest pass continues; null once it has ended. `hasSkipped` is true if it could not read an earlier log. */
  readonly next: { readonly log: string; readonly at: LogPosition | null; readonly hasSkipped: boolean } | null;
}

export const NEVER_SCRUBBED: ScrubPosition = { begunMs: null, finishedMs: null, next: null };

/** The file is only a hint: without it the next pass begins at once. So neither this function nor the next one fails. */
export async function loadScrubPosition(disk: Disk, directory: string): Promise<ScrubPosition> {
  const path = `${directory}/${FILE}`;
  try {
    const payload = decodeFile((await readWhole(disk, path)) ?? new Uint8Array(0), format, path);
    return payload === null ? NEVER_SCRUBBED : (JSON.parse(Buffer.from(payload).toString()) as ScrubPosition);
  } catch {
    return NEVER_SCRUBBED;
  }
}

export async function saveScrubPosition(disk: Disk, directory: string, position: ScrubPosition): Promise<void> {
  await writeWhole(disk, `${directory}/${FILE}`, encodeFile(format, Buffer.from(JSON.stringify(position)))).catch(() => {});
}
