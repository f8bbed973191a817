import { DiskError, type DiskFile } from "@ottla/host";

/** The unit in which the operating system reads a file, and so the unit in which reads fail. */
const PAGE_BYTES = 4096;
/** Stands for bytes that cannot be read. Zeros would not do: where the records have zeros too, no checksum would fail. */
const FILLER = "(unreadable)";

export type ReadableFile = Pick<DiskFile, "read" | "size">;

/** Whether the disk could not deliver or store bytes, as with a bad sector. */
export function isBadSector(error: unknown): boolean {
  return error instanceof DiskError && error.code === "EIO";
}

/**
 * A view of a file in which a page that cannot be read has wrong bytes, so that it is found and repaired like other damage. After a failed
 * read each page is read once more by itself, so an error that does not repeat goes unnoticed.
 * @param mayFill is asked for each range of bytes that still fails. If it returns false, the read rejects
 */
export function withWrongBytesForErrors(file: ReadableFile, mayFill: (from: number, until: number) => boolean = () => true): ReadableFile {
  const readPages = async (into: Uint8Array, position: number): Promise<number> => {
    // This rejects if the whole file system has failed, which says nothing about these bytes.
    const end = Math.min(position + into.length, await file.size());
    for (let from = position; from < end;) {
      const until = Math.min(end, from - (from % PAGE_BYTES) + PAGE_BYTES);
      const page = Buffer.from(into.buffer, into.byteOffset + from - position, until - from);
      try {
        const read = await file.read(page, from);
        if (read < page.length) return from + read - position;
      } catch (error) {
        if (!isBadSector(error) || !mayFill(from, until)) throw error;
        page.fill(FILLER);
      }
      from = until;
    }
    return Math.max(0, end - position);
  };
  return {
    size: () => file.size(),
    read: (into, position) =>
      file.read(into, position).catch((error: unknown) => {
        if (isBadSector(error)) return readPages(into, position);
        throw error;
      }),
  };
}
