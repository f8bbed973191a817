import { type Disk, type Logger, readWhole, replaceFile } from "@ottla/host";
import { type Uuid, uuidFromBytes, uuidToBytes } from "@ottla/protocol";
import { type FileFormat, encodeFile, decodeFile } from "../format/file-header.ts";
import type { FreeSpace } from "./free-space.ts";

const format: FileFormat = { magic: "OTTLAINC", version: 1 };
const FILE = "incarnations.list";
const UUID_BYTES = 16;
/** How many starts are kept when the list is shortened. That happens once it has four times as many and the newest start is registered. */
const MIN_KEPT = 16;
/** The maximum length of the list. It only gets this long if the controllers never confirm a registration; then the list is cleared. */
const MAX_LISTED = 65_536;

/**
 * Lists the starts (incarnations) of the node in its log directory. Each is saved before the node registers with the controllers. This lets
 * the controllers detect that the directory was replaced by an older copy: its list lacks the last start that they know.
 */
export class Incarnations {
  readonly #disk: Disk;
  readonly #directory: string;
  readonly #logger: Logger;
  #starts: Uuid[] | null = null;
  #writing: Promise<void> = Promise.resolve();

  constructor(disk: Disk, directory: string, logger: Logger) {
    this.#disk = disk;
    this.#directory = directory;
    this.#logger = logger;
  }

  /** Saves a new start durably.
   * @param space releases reserved disk space if the disk is full
   * @returns the earlier starts; empty if none are known
   * @throws NewerFormatError */
  async begin(incarnation: Uuid, space: Pick<FreeSpace, "withReserve">): Promise<readonly Uuid[]> {
    const read = await this.#read();
    const former = read.length < MAX_LISTED ? read : [];
    const starts = [...former, incarnation];
    this.#starts = starts;
    await space.withReserve(() => this.#write(starts));
    return former;
  }

  /** Call when the controllers have registered the newest start. Earlier ones are no longer needed, so a long list is shortened. */
  onRegistered(): void {
    if (this.#starts === null || this.#starts.length < 4 * MIN_KEPT) return;
    this.#starts = this.#starts.slice(-MIN_KEPT);
    this.#writing = this.#write(this.#starts).catch((error: unknown) =>
      this.#logger.warn(
        { err: error, path: this.#directory },
        "Cannot shorten the file that lists this node's earlier starts. No records are affected, and the next start tries again",
      ),
    );
  }

  /** Resolves once nothing is being written. */
  idle(): Promise<void> {
    return this.#writing;
  }

  async #read(): Promise<Uuid[]> {
    const path = `${this.#directory}/${FILE}`;
    const bytes = await readWhole(this.#disk, path);
    if (bytes === null) return [];
    const payload = decodeFile(bytes, format, path);
    if (payload === null || payload.length % UUID_BYTES !== 0) {
      this.#logger.warn(
        { path },
        "The file that lists this node's earlier starts is damaged, so the node begins a new list. No records are affected: the list only lets the controllers detect an old copy of the data directory. Check this node's disk",
      );
      return [];
    }
    return Array.from({ length: payload.length / UUID_BYTES }, (_, at) =>
      uuidFromBytes(payload.subarray(at * UUID_BYTES, (at + 1) * UUID_BYTES)),
    );
  }

  #write(starts: readonly Uuid[]): Promise<void> {
    const payload = new Uint8Array(starts.length * UUID_BYTES);
    for (const [at, id] of starts.entries()) payload.set(uuidToBytes(id), at * UUID_BYTES);
    return replaceFile(this.#disk, this.#directory, FILE, encodeFile(format, payload));
  }
}
