import type { Frame } from "../../network.ts";

/**
 * A message in several parts that is passed to grpc-js in place of a Buffer. The library only reads `length` and calls `copy` to put the
 * message after its header, so the parts are copied straight into the library's buffer. Joining them first would copy all data twice.
 */
export class MessageParts {
  readonly length: number;
  readonly #parts: Frame;
  readonly #copied: () => void;

  /** @param copied called when the library has copied the parts, so that the sender may change them */
  constructor(parts: Frame, copied: () => void) {
    let length = 0;
    for (const part of parts) length += part.byteLength;
    this.length = length;
    this.#parts = parts;
    this.#copied = copied;
  }

  get byteLength(): number {
    return this.length;
  }

  copy(target: Uint8Array, at: number): number {
    let end = at;
    for (const part of this.#parts) {
      target.set(part, end);
      end += part.byteLength;
    }
    this.#copied();
    return this.length;
  }

  /** This object with the type that grpc-js declares. The library uses only the members that are implemented here. */
  asMessage(): Buffer {
    return this as unknown as Buffer;
  }
}
