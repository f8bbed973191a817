// Reads a log through its rotations. Nothing is kept between two calls but the last line that was sent.
import { closeSync, openSync, readdirSync, readSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";

/** The most that is read at a time, and the longest line: a longer one comes in pieces. */
const maxBytes = 512 * 1024;
/** A rotated file is left once nobody has written to it for so long, because its writers need a moment to open the new one. */
const quietMs = 500;

export interface Line {
  readonly inode: number;
  /** Its first byte in the file. */
  readonly start: number;
  /** Where the next line begins. */
  readonly end: number;
  /** Without the line break. */
  readonly value: Buffer;
  readonly readMs: number;
}

interface LogFile {
  readonly path: string;
  readonly inode: number;
  readonly size: number;
  readonly modifiedMs: number;
}

/** Returns lines that follow the last one that was sent; none if there are no new ones, or files are just being renamed.
 * @param startedMs when the collector started: if nothing was sent yet, older rotated files are left out */
export function readNewLines(path: string, last: Line | null, startedMs: number): Line[] {
  const files = listFiles(path);
  const lines = readAfter(files, last, (file) => file.path === path || file.modifiedMs > (last?.readMs ?? startedMs));
  // While files are being renamed, one may have been taken for another.
  const names = (some: readonly LogFile[]): string[] => some.map((file) => `${file.path} ${file.inode}`);
  return isDeepStrictEqual(names(files), names(listFiles(path))) ? lines : [];
}

function readAfter(files: readonly LogFile[], last: Line | null, isNew: (file: LogFile) => boolean): Line[] {
  // The last line is still in its place: in the same file, whatever its name is now, or in the copy that copytruncate made of it.
  const hasLast = (file: LogFile): boolean =>
    last !== null && file.size >= last.end && read(file, last.start, last.value.length).equals(last.value);
  let index = files.findIndex((file) => file.inode === last?.inode && hasLast(file));
  if (index < 0) index = files.findLastIndex(hasLast);
  let start = index < 0 ? 0 : (last?.end ?? 0);
  // Nothing was sent yet, or the file was deleted.
  if (index < 0) index = files.findIndex(isNew);
  for (const file of index < 0 ? [] : files.slice(index)) {
    const isComplete = file !== files.at(-1) && Date.now() - file.modifiedMs > quietMs;
    const lines = splitLines(file, start, isComplete);
    if (lines.length > 0 || !isComplete) return lines;
    start = 0;
  }
  return [];
}

function splitLines(file: LogFile, start: number, isComplete: boolean): Line[] {
  const bytes = read(file, start, maxBytes);
  const mayGoOn = bytes.length === maxBytes;
  const lines: Line[] = [];
  for (let from = 0; from < bytes.length;) {
    const lineBreak = bytes.indexOf("\n", from);
    // The rest of this line is not written yet, or is read next time.
    if (lineBreak < 0 && !(mayGoOn ? from === 0 : isComplete)) break;
    const to = lineBreak < 0 ? bytes.length : lineBreak;
    const next = lineBreak < 0 ? to : to + 1;
    lines.push({ inode: file.inode, start: start + from, end: start + next, value: bytes.subarray(from, to), readMs: Date.now() });
    from = next;
  }
  return lines;
}

/**
 * Lists the log and the files that it was rotated to, such as app.log.1 or app.log-20260131, the oldest first; no empty or compressed ones.
 */
function listFiles(path: string): LogFile[] {
  const name = basename(path);
  return readdirSync(dirname(path))
    .filter((each) => each.startsWith(name) && /^([.-][\d.-]+)?$/.test(each.slice(name.length)))
    .flatMap((each) => {
      const file = join(dirname(path), each);
      const stat = statSync(file, { throwIfNoEntry: false });
      return stat === undefined || stat.size === 0 ? [] : { path: file, inode: stat.ino, size: stat.size, modifiedMs: stat.mtimeMs };
    })
    .sort((a, b) => Number(a.path === path) - Number(b.path === path) || a.modifiedMs - b.modifiedMs);
}

/** Returns nothing if the file was renamed since it was listed. */
function read({ path }: LogFile, position: number, length: number): Buffer {
  let file: number;
  try {
    file = openSync(path, "r");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return Buffer.alloc(0);
    throw error;
  }
  try {
    const bytes = Buffer.alloc(length);
    return bytes.subarray(0, readSync(file, bytes, 0, length, position));
  } finally {
    closeSync(file);
  }
}
