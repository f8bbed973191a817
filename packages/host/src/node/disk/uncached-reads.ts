import fs from "node:fs";
import { promisify } from "node:util";
import { Limiter } from "@ottla/runtime";
import { hasCode } from "./errors.ts";

const open = promisify(fs.open);
const read = promisify(fs.read);

/** O_DIRECT needs a position, a length and an address that are multiples of the disk's block size, which divides this. */
const ALIGNMENT_BYTES = 4096;
/** 17 pages of 64 KiB hold a mebibyte that begins anywhere in a block. */
const MEMORY_PAGES = 17;

/** In Node.js only WebAssembly's memory is certain to begin at a page boundary. WebAssembly is missing under `node --jitless`. */
declare const WebAssembly: { Memory: new (pages: { initial: number; maximum: number }) => { buffer: ArrayBuffer } };

/** Reads files with O_DIRECT. Node.js offers that only on Linux, and not every file system has it. */
export class UncachedReads {
  /** All reads share one buffer, so they run one at a time. */
  readonly #turns = new Limiter(1);
  #memory: Uint8Array | null = null;
  #isSupported = process.platform === "linux" && "WebAssembly" in globalThis;

  /** @returns the file's descriptor; null where O_DIRECT cannot be used, or if the file cannot be opened at all */
  async open(path: string): Promise<number | null> {
    return this.#isSupported ? open(path, fs.constants.O_RDONLY | fs.constants.O_DIRECT).catch(() => null) : null;
  }

  async read(fd: number, path: string, into: Uint8Array, position: number): Promise<number> {
    try {
      return await this.#turns.run(() => this.#readAligned(fd, into, position));
    } catch (error) {
      if (this.#memory !== null && !hasCode(error, "EINVAL")) throw error;
      // A file system may open the file and refuse its reads, and a limit on the address space may leave no room for the memory.
      this.#isSupported = false;
      await using file = await fs.promises.open(path);
      return (await file.read(into, 0, into.length, position)).bytesRead;
    }
  }

  async #readAligned(fd: number, into: Uint8Array, position: number): Promise<number> {
    const memory = (this.#memory ??= new Uint8Array(new WebAssembly.Memory({ initial: MEMORY_PAGES, maximum: MEMORY_PAGES }).buffer));
    let done = 0;
    while (done < into.length) {
      const skipped = (position + done) % ALIGNMENT_BYTES;
      const wanted = skipped + into.length - done;
      const length = Math.min(memory.length, Math.ceil(wanted / ALIGNMENT_BYTES) * ALIGNMENT_BYTES);
      const { bytesRead } = await read(fd, memory, 0, length, position + done - skipped);
      const bytes = memory.subarray(skipped, Math.min(bytesRead, wanted));
      if (bytes.length === 0) break;
      into.set(bytes, done);
      done += bytes.length;
    }
    return done;
  }
}
