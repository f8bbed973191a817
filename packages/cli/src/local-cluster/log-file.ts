import { createWriteStream, existsSync, renameSync, statSync, type WriteStream } from "node:fs";

const maxBytes = 16 << 20;

/** The log of a node (its standard error), stored next to its data directory. It is rotated at 16 MiB, and one previous file is kept. */
export class LogFile {
  readonly #path: string;
  #stream: WriteStream;
  #bytes: number;

  constructor(path: string) {
    this.#path = path;
    this.#bytes = existsSync(path) ? statSync(path).size : 0;
    this.#stream = createWriteStream(path, { flags: "a", mode: 0o600 });
  }

  write(chunk: Uint8Array): void {
    if (this.#bytes > maxBytes) {
      this.#stream.end();
      renameSync(this.#path, `${this.#path}.1`);
      this.#stream = createWriteStream(this.#path, { flags: "a", mode: 0o600 });
      this.#bytes = 0;
    }
    this.#bytes += chunk.byteLength;
    this.#stream.write(chunk);
  }

  close(): Promise<void> {
    return new Promise((resolve) => this.#stream.end(resolve));
  }
}
