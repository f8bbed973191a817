import { open, readFile } from "node:fs/promises";
import { join } from "node:path";

const CHUNK_BYTES = 4 << 20;
/** So much memory stays free. If more is needed, the kernel reclaims the clean pages of the file at once. */
const LEFT_FREE_BYTES = 2 ** 28;
let files = 0;

/** Makes the host of a virtual machine give it all its memory, by reading an empty file into the page cache. Otherwise the host takes
 * unused memory back and returns it page by page at the first access, which takes several times as long as copying into it, and would slow
 * down the program that is measured first. Called right before the load, because the host takes back idle pages again. The files take no
 * space on the disk. Does nothing if the kernel does not say how much memory is free. */
export async function warmMemory(directory: string): Promise<void> {
  const meminfo = await readFile("/proc/meminfo", "utf8").catch(() => "");
  const freeBytes = Number(/^MemFree:\s+(\d+) kB$/m.exec(meminfo)?.[1] ?? 0) * 1024;
  const bytes = freeBytes - LEFT_FREE_BYTES;
  if (bytes <= 0) return;
  await using file = await open(join(directory, `memory-${++files}`), "w+");
  await file.truncate(bytes);
  const chunk = Buffer.alloc(CHUNK_BYTES);
  for (let at = 0; at < bytes; at += CHUNK_BYTES) await file.read(chunk, 0, CHUNK_BYTES, at);
}
