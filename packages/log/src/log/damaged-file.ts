import { type DiskFile, withFile } from "@ottla/host";
import type { DirectoryResources } from "../directory/directory-resources.ts";
import { withWrongBytesForErrors } from "../segment/unreadable.ts";

const CHUNK_BYTES = 1 << 20;

/** Copies a damaged file to PATH.damaged, so that an expert can try to rescue data. If the copy fails, only a warning is logged. */
export async function backUpDamagedFile(resources: DirectoryResources, from: DiskFile, path: string, sizeBytes: number): Promise<void> {
  const copy = `${path}.damaged`;
  try {
    if (await resources.disk.exists(copy)) return;
    // A failing disk may have damage in every file, and their copies must not fill it.
    if (sizeBytes > (await resources.space.spareBytes())) throw new Error(`the disk cannot spare ${sizeBytes} bytes`);
    await withFile(resources.disk, copy, "create-new", async (to) => {
      const chunk = new Uint8Array(Math.min(CHUNK_BYTES, sizeBytes));
      for (let at = 0; at < sizeBytes;) {
        const read = await withWrongBytesForErrors(from).read(chunk.subarray(0, Math.min(chunk.length, sizeBytes - at)), at);
        if (read === 0) break;
        await to.write([chunk.subarray(0, read)], at);
        at += read;
      }
      await to.sync();
    });
  } catch (error) {
    resources.logger.warn(
      { err: error, path: copy },
      "Cannot copy a damaged segment file; copy it by hand if you want to rescue data from it",
    );
  }
}

/**
 * Reads a part of a file and writes the same bytes again, so that the next sync writes them to the disk. After a failed sync the kernel may
 * treat pages as clean although they never reached the disk.
 */
export async function rewriteInPlace(file: DiskFile, fromPosition: number, untilPosition: number): Promise<void> {
  for (let at = fromPosition; at < untilPosition;) {
    const chunk = new Uint8Array(Math.min(CHUNK_BYTES, untilPosition - at));
    await file.read(chunk, at);
    await file.write([chunk], at);
    at += chunk.length;
  }
}
