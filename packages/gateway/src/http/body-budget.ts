import { ProtocolError } from "@ottla/protocol";

/** The memory that all request bodies may take together, unless the node has little. It fits the largest JSON list. */
const DEFAULT_TOTAL_BYTES = 160 << 20;
/** Each request may take this much besides, so that large uploads never keep small requests out. */
const FREE_BYTES = 256 << 10;

/** The share of one request. Dispose it when the request has ended. */
export interface BodyMemory extends Disposable {
  /** How many requests with a body are in progress, including this one. */
  readonly requests: number;
  /** Raises the share to `bytes`, unless it is larger already.
   * @throws ProtocolError BROKER_NOT_AVAILABLE if other requests have taken the memory; MESSAGE_TOO_LARGE if it can never fit */
  reserve(bytes: number): void;
}

/**
 * Bounds the memory of the bodies that are being parsed. A limit for each request is not enough, because many small compressed ones can
 * arrive together. A request that finds no room is rejected: if it waited, requests that each hold a part could wait for each other
 * forever.
 */
export class BodyBudget {
  readonly #totalBytes: number;
  #reservedBytes = 0;
  #requests = 0;

  constructor(totalBytes = DEFAULT_TOTAL_BYTES) {
    this.#totalBytes = totalBytes;
  }

  open(): BodyMemory {
    let ownBytes = 0;
    const requests = (): number => this.#requests;
    this.#requests++;
    return {
      get requests() {
        return requests();
      },
      reserve: (bytes) => {
        const more = bytes - FREE_BYTES - ownBytes;
        if (more <= 0) return;
        if (ownBytes + more > this.#totalBytes)
          throw new ProtocolError(
            "MESSAGE_TOO_LARGE",
            `This request needs ${bytes} bytes of memory, and this node has ${this.#totalBytes} for request bodies; send smaller requests or one record per line, or give the node more memory`,
          );
        if (this.#reservedBytes + more > this.#totalBytes)
          throw new ProtocolError(
            "BROKER_NOT_AVAILABLE",
            `This node holds at most ${this.#totalBytes} bytes of request bodies at a time, and has no room for this one; try again, or send smaller requests`,
          );
        ownBytes += more;
        this.#reservedBytes += more;
      },
      [Symbol.dispose]: () => {
        this.#reservedBytes -= ownBytes;
        this.#requests--;
      },
    };
  }
}
