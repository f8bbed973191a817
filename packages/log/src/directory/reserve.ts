import { type Disk, isMissing, withFile } from "@ottla/host";
import { isDiskFull } from "../errors.ts";

const NAME = "reserve.space";
const PART_BYTES = 512 << 10;
export const RESERVE_PARTS = 8;
export const RESERVE_BYTES = RESERVE_PARTS * PART_BYTES;

/**
 * A file that reserves space for the writes that must succeed on a full disk: those of a starting node, of deletions, and of the
 * controller's log. Its space is released in parts, because other programs could take all of it if it were released at once.
 */
export class Reserve {
  readonly #disk: Disk;
  readonly #path: string;
  #bytes: number;
  /** The last queued change of the file. Changes run one at a time. */
  #working: Promise<unknown> = Promise.resolve();

  private constructor(disk: Disk, path: string, bytes: number) {
    this.#disk = disk;
    this.#path = path;
    this.#bytes = bytes;
  }

  /** Opens the reserve of a directory, part of which may have been released earlier. */
  static async open(disk: Disk, directory: string): Promise<Reserve> {
    const path = `${directory}/${NAME}`;
    try {
      return new Reserve(disk, path, await withFile(disk, path, "read", (file) => file.size()));
    } catch (error) {
      if (isMissing(error)) return new Reserve(disk, path, 0);
      throw error;
    }
  }

  get isFullyAllocated(): boolean {
    return this.#bytes >= RESERVE_BYTES;
  }

  /** Releases the space of one part.
   * @returns false if nothing is left */
  releasePart(): Promise<boolean> {
    return this.#exclusive(async () => {
      if (this.#bytes === 0) return false;
      const left = Math.max(0, this.#bytes - PART_BYTES);
      await withFile(this.#disk, this.#path, "create", async (file) => {
        await file.truncate(left);
        this.#bytes = left;
      });
      return true;
    });
  }

  /** Reserves the released parts again, as far as there is space. */
  fill(): Promise<void> {
    return this.#exclusive(async () => {
      try {
        await withFile(this.#disk, this.#path, "create", async (file) => {
          const part = new Uint8Array(PART_BYTES);
          for (; this.#bytes < RESERVE_BYTES; this.#bytes += PART_BYTES) await file.write([part], this.#bytes);
        });
      } catch (error) {
        if (!isDiskFull(error)) throw error;
      }
    });
  }

  #exclusive<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#working.then(work);
    this.#working = result.catch(() => undefined);
    return result;
  }
}

/** Releases reserves so that a node can start on a full disk. The log directories must not be open yet.
 * @param wantedBytes the free space to reach, if the reserves are enough for that */
export async function freeReserves(disk: Disk, directories: readonly string[], wantedBytes: number): Promise<void> {
  for (const directory of directories) {
    if (!(await disk.exists(directory))) continue;
    const reserve = await Reserve.open(disk, directory);
    while ((await disk.space(directory)).freeBytes < wantedBytes && (await reserve.releasePart()));
  }
}
