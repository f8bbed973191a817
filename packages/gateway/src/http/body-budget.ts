import { ProtocolError } from "@ottla/protocol";
import { FairShares } from "../fair-shares.ts";

/** The memory that the request bodies of one user may take together, unless the node has little. It fits the largest JSON list. */
const DEFAULT_LIMIT_BYTES = 160 << 20;
/** Each request may take this much besides, so that large uploads never keep small requests out. */
const FREE_BYTES = 256 << 10;

/** The share of one request. Dispose it when the request has ended. */
export interface BodyMemory extends Disposable {
  /** This request gets one of this many parts of the room for records in flight, which is divided by user first, and then by request. */
  readonly parts: number;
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
  readonly #bytes: FairShares;
  readonly #requests = new FairShares(Infinity);

  constructor(limitBytes = DEFAULT_LIMIT_BYTES) {
    this.#bytes = new FairShares(limitBytes);
  }

  open(owner: string): BodyMemory {
    return new Share(owner, this.#bytes, this.#requests);
  }
}

class Share implements BodyMemory {
  readonly #owner: string;
  readonly #bytes: FairShares;
  readonly #requests: FairShares;
  #ownBytes = 0;

  constructor(owner: string, bytes: FairShares, requests: FairShares) {
    this.#owner = owner;
    this.#bytes = bytes;
    this.#requests = requests;
    requests.add(owner, 1);
  }

  get parts(): number {
    return this.#requests.owners * this.#requests.of(this.#owner);
  }

  reserve(bytes: number): void {
    const more = bytes - FREE_BYTES - this.#ownBytes;
    if (more <= 0) return;
    const { limit } = this.#bytes;
    if (this.#ownBytes + more > limit)
      throw new ProtocolError(
        "MESSAGE_TOO_LARGE",
        `This request needs ${bytes} bytes of memory, and this node has ${limit} for request bodies; send smaller requests or one record per line, or give the node more memory`,
      );
    if (!this.#bytes.hasRoom(this.#owner, more))
      throw new ProtocolError(
        "BROKER_NOT_AVAILABLE",
        `This node holds at most ${limit} bytes of a user's request bodies at a time, less while other users send some, and has no room for this one; try again, or send smaller requests`,
      );
    this.#ownBytes += more;
    this.#bytes.add(this.#owner, more);
  }

  [Symbol.dispose](): void {
    this.#bytes.add(this.#owner, -this.#ownBytes);
    this.#requests.add(this.#owner, -1);
  }
}
