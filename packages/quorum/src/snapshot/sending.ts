import { AdaptiveWindow, type Clock, messageOf, stallDeadline, type StallDeadline, type Transfer } from "@ottla/host";
import { pb } from "@ottla/protocol";
import { DIGEST_BYTES, packFacts } from "./facts.ts";
import type { Voter } from "../raft/index.ts";
import type { SnapshotSource } from "./types.ts";

const MAX_CHUNK_BYTES = 512 << 10;
export const MAX_CHUNKS_IN_FLIGHT = 4;
/**
 * The transfer ends when no chunk was acknowledged for this long, whether the connection is alive or broken. A chunk crosses any link in a
 * moment, but the receiver verifies the whole snapshot before it acknowledges the last one.
 */
const SILENCE_MS = 60_000;

export interface SnapshotSenderOptions {
  readonly clock: Clock;
  readonly peer: Voter;
  readonly term: number;
  readonly source: SnapshotSource;
  send(bytes: Uint8Array): void;
  /** The transfer has ended; `failure` is null if it succeeded. */
  onEnd(failure: string | null): void;
}

interface Chunk {
  /** The encoded message. */
  readonly bytes: Uint8Array;
  /** The bytes of the snapshot up to the end of this chunk. */
  readonly endPosition: number;
  transfer: Transfer;
}

/** Sends a snapshot to one controller, in pipelined chunks whose size follows the rate of the link. */
export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  readonly #facts: Iterator<Uint8Array>;
  readonly #window = new AdaptiveWindow({ maxBytes: MAX_CHUNKS_IN_FLIGHT * MAX_CHUNK_BYTES });
  readonly #deadline: StallDeadline;
  /** The chunks that are not acknowledged yet, in order. They are kept, because a broken connection may lose them. */
  readonly #inFlight: Chunk[] = [];
  /**
   * The next fact (encoded record of the state) to send; null at the end. It is read ahead, so that the last chunk can be marked as such.
   */
  #next: Uint8Array | null;
  #sentBytes = 0;
  #state: "sending" | "interrupted" | "ended" = "sending";

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
    this.#facts = options.source.facts[Symbol.iterator]();
    this.#deadline = stallDeadline(options.clock, SILENCE_MS, "The transfer");
    const { signal } = this.#deadline;
    signal.addEventListener("abort", () => this.end(messageOf(signal.reason)));
    this.#next = this.#nextFact();
    this.#sendChunk();
    this.#fillWindow();
  }

  get peer(): Voter {
    return this.#options.peer;
  }
  get lastIndex(): number {
    return this.#options.source.last.index;
  }
  get sentBytes(): number {
    return this.#sentBytes;
  }
  get isInterrupted(): boolean {
    return this.#state === "interrupted";
  }

  /** Handles the receiver's reply to a chunk: sends further chunks, or ends the transfer. */
  onReply({ lastIndex, received, done, refused }: pb.SnapshotReply): void {
    // A reply with another `lastIndex` is about another snapshot.
    if (this.#state === "ended" || lastIndex !== this.lastIndex) return;
    if (refused !== "") return this.end(refused);
    const acknowledgedCount = this.#inFlight.findIndex(({ endPosition }) => endPosition === received) + 1;
    if (acknowledgedCount === 0) return;
    // With `done` the receiver has the whole snapshot and has verified it.
    if (done) return this.end(null);
    const nowMs = this.#options.clock.monotonicMs();
    for (const { transfer } of this.#inFlight.splice(0, acknowledgedCount)) this.#window.complete(transfer, nowMs);
    this.#deadline.onProgress();
    this.#fillWindow();
  }

  /** Sends nothing more until {@link resume} is called, because the connection broke. */
  interrupt(): void {
    if (this.#state === "sending") this.#state = "interrupted";
  }

  /** Continues on a new connection, from the first chunk that is not acknowledged. The receiver skips the chunks that it has. */
  resume(): void {
    this.#state = "sending";
    const nowMs = this.#options.clock.monotonicMs();
    for (const { transfer } of this.#inFlight) this.#window.abandon(transfer);
    for (const chunk of this.#inFlight) {
      chunk.transfer = this.#window.begin(chunk.bytes.length, nowMs);
      this.#options.send(chunk.bytes);
    }
    this.#fillWindow();
  }

  end(failure: string | null): void {
    if (this.#state === "ended") return;
    this.#state = "ended";
    this.#deadline.cancel();
    this.#options.onEnd(failure);
  }

  #fillWindow(): void {
    while (this.#state === "sending" && this.#next !== null && this.#inFlight.length < MAX_CHUNKS_IN_FLIGHT && this.#window.roomBytes > 0)
      this.#sendChunk();
  }

  #sendChunk(): void {
    const { clock, term, source } = this.#options;
    const position = this.#sentBytes;
    const facts: Uint8Array[] = [];
    const maxBytes = this.#window.limitBytes / MAX_CHUNKS_IN_FLIGHT;
    // The first chunk begins with the digest: a hash of the state, with which the receiver verifies the snapshot.
    for (let size = position === 0 ? DIGEST_BYTES : 0; this.#next !== null && size < maxBytes; this.#next = this.#nextFact()) {
      facts.push(this.#next);
      size += this.#next.length;
    }
    const data = packFacts(position === 0 ? source.digest : null, facts);
    this.#sentBytes += data.length;
    const value = { lastIndex: source.last.index, lastTerm: source.last.term, position, data, done: this.#next === null };
    const bytes = pb.RaftMessage.encode({ term, message: { case: "snapshotChunk", value } });
    this.#inFlight.push({ bytes, endPosition: this.#sentBytes, transfer: this.#window.begin(bytes.length, clock.monotonicMs()) });
    this.#options.send(bytes);
  }

  #nextFact(): Uint8Array | null {
    const { done, value } = this.#facts.next();
    return done === true ? null : value;
  }
}
