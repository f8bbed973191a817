import type { Logger } from "@ottla/host";
import { ProtocolError, type pb } from "@ottla/protocol";
import type { LogPosition, Voter } from "../raft/index.ts";
import { unpackFacts } from "./facts.ts";
import { MAX_CHUNKS_IN_FLIGHT } from "./sending.ts";
import type { SnapshotSink } from "./types.ts";

/** After a broken connection the leader repeats its chunks in flight, which may all still be waiting. Further chunks are dropped. */
const MAX_WAITING_CHUNKS = 2 * MAX_CHUNKS_IN_FLIGHT;

export interface SnapshotReceiverOptions {
  /** Stores the snapshot, without touching the state in use. */
  readonly sink: SnapshotSink;
  readonly logger: Logger;
  reply(to: Voter, reply: pb.SnapshotReply): void;
  /** The snapshot is on disk and verified. */
  onComplete(last: LogPosition, from: Voter): void;
}

/** Receives a snapshot from the leader, chunk by chunk. */
export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  /** The snapshot that is being received: its sender, the last log entry that it covers, and the number of bytes so far. */
  #current: { readonly from: Voter; readonly last: LogPosition; received: number } | null = null;
  /** The queue of writes: each chunk is stored after the one before. */
  #work: Promise<void> = Promise.resolve();
  #waiting = 0;
  /** The last log entry of the snapshot that was refused last; null once another transfer has begun. */
  #refusedIndex: number | null = null;
  #stopped = false;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  /** Queues a chunk to be stored and acknowledged.
   * @throws ProtocolError for a chunk that cannot be read */
  receive(from: Voter, chunk: pb.SnapshotChunk): void {
    // The facts are the encoded records of the state machine. The digest is a hash of the whole state, by which the snapshot is verified.
    const { digest, facts } = unpackFacts(chunk.data, chunk.position === 0);
    if (this.#stopped || this.#waiting >= MAX_WAITING_CHUNKS) return;
    this.#waiting++;
    this.#work = this.#work
      .then(() => this.#store(from, chunk, digest, facts))
      .catch((error: unknown) => this.#refuse(from, chunk, error instanceof Error ? error : new Error(String(error))))
      .finally(() => this.#waiting--);
  }

  /** Accepts no further chunks, and resolves when nothing is being written. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#work;
  }

  async #store(from: Voter, chunk: pb.SnapshotChunk, digest: Uint8Array | null, facts: readonly Uint8Array[]): Promise<void> {
    if (this.#stopped) return;
    const { sink, logger } = this.#options;
    const { lastIndex, lastTerm, position } = chunk;
    const last = { index: lastIndex, term: lastTerm };
    // Only the first chunk of a snapshot has the digest.
    if (digest !== null) {
      logger.info(
        { leader: from.nodeId, index: lastIndex },
        `Receiving a snapshot up to entry ${lastIndex} from controller ${from.nodeId}, because earlier entries were trimmed from its log`,
      );
      this.#refusedIndex = null;
      await sink.begin(last, digest);
      this.#current = { from, last, received: 0 };
    }
    const current = this.#current;
    if (
      current === null ||
      current.last.index !== lastIndex ||
      current.from.directoryId !== from.directoryId ||
      current.received < position
    )
      throw new ProtocolError("INVALID_REQUEST", `byte ${position} of snapshot ${lastIndex} does not follow the bytes that were received`);
    // A chunk that is stored already comes again if a broken connection has lost its acknowledgement.
    if (current.received === position) {
      await sink.add(facts);
      current.received += chunk.data.length;
    }
    if (chunk.done) {
      this.#current = null;
      await sink.finish();
    }
    if (this.#stopped) return;
    this.#options.reply(from, { lastIndex, received: current.received, done: chunk.done, refused: "" });
    if (chunk.done) this.#options.onComplete(last, from);
  }

  #refuse(from: Voter, { lastIndex, position }: pb.SnapshotChunk, error: Error): void {
    this.#current = null;
    if (this.#stopped) return;
    // The chunks that were in flight behind a refused one are refused too, which is no news.
    const isNews = position === 0 || this.#refusedIndex !== lastIndex;
    this.#refusedIndex = lastIndex;
    this.#options.logger[isNews ? "warn" : "debug"](
      { leader: from.nodeId, index: lastIndex, error },
      `Cannot store the snapshot from controller ${from.nodeId}: ${error.message}`,
    );
    this.#options.reply(from, { lastIndex, received: 0, done: false, refused: error.message });
  }
}
