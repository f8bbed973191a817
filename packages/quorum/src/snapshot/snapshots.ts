import type { Clock, Logger, Timer } from "@ottla/host";
import { pb } from "@ottla/protocol";
import type { LogPosition, Voter } from "../raft/index.ts";
import { SnapshotReceiver } from "./receiving.ts";
import { SnapshotSender } from "./sending.ts";
import type { SnapshotSink, SnapshotSource } from "./types.ts";

/** The delay before a failed transfer is reported to Raft. It serves as backoff, because Raft then asks for another snapshot at once. */
const RETRY_MS = 1000;
/** How long the receiver of a snapshot may take to restart from it and to acknowledge the first entry. */
const RESTART_MS = 60_000;

export interface SnapshotsOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Returns the snapshot to send. It is called for each transfer. */
  readonly source: () => SnapshotSource;
  /** Stores the snapshot that is received. */
  readonly sink: SnapshotSink;
  /** The current term. */
  term(): number;
  send(to: Voter, bytes: Uint8Array): void;
  /** Tells Raft that the transfer to `nodeId` has ended: at once after a success, `RETRY_MS` after a failure. */
  onEnded(nodeId: number): void;
  /** Called when a snapshot from the leader is stored and verified. */
  onComplete(last: LogPosition): void;
}

/** Sends snapshots to other controllers, and receives the one that the leader sends. */
export class Snapshots {
  readonly #options: SnapshotsOptions;
  readonly #sending = new Map<number, SnapshotSender>();
  readonly #retries = new Map<number, Timer>();
  readonly #receiving: SnapshotReceiver;
  /** By node id, the snapshots that were sent completely within `RESTART_MS`. */
  readonly #delivered = new Map<number, { readonly lastIndex: number; readonly atMs: number }>();
  #lastSentBytes = 0;
  #sent = 0;
  #received = 0;

  constructor(options: SnapshotsOptions) {
    this.#options = options;
    this.#receiving = new SnapshotReceiver({
      sink: options.sink,
      logger: options.logger,
      reply: (to, reply) => {
        options.send(to, pb.RaftMessage.encode({ term: options.term(), message: { case: "snapshotReply", value: reply } }));
      },
      onComplete: (last) => {
        this.#received++;
        options.onComplete(last);
      },
    });
  }

  get sentCount(): number {
    return this.#sent;
  }
  get receivedCount(): number {
    return this.#received;
  }

  /**
   * The index at which the oldest snapshot in transfer ends; `MAX_SAFE_INTEGER` without a transfer. Its receiver will need the log entries
   * after it.
   */
  get lowestIndexBeingSent(): number {
    let lowest = Number.MAX_SAFE_INTEGER;
    for (const sending of this.#sending.values()) lowest = Math.min(lowest, sending.lastIndex);
    return lowest;
  }

  /** The size of the last snapshot that was sent completely; 0 without one. */
  get lastSentBytes(): number {
    return this.#lastSentBytes;
  }

  /** By node id, the index at which the snapshot ends that a controller is receiving, or is restarting from. */
  recentIndexes(): ReadonlyMap<number, number> {
    const nowMs = this.#options.clock.monotonicMs();
    for (const [nodeId, { atMs }] of this.#delivered) if (nowMs - atMs >= RESTART_MS) this.#delivered.delete(nodeId);
    return new Map([...this.#delivered, ...this.#sending].map(([nodeId, { lastIndex }]) => [nodeId, lastIndex]));
  }

  /** Sends a snapshot to a controller, or continues the one that a broken connection has interrupted. */
  send(peer: Voter): void {
    const { clock, logger } = this.#options;
    const previous = this.#sending.get(peer.nodeId);
    if (previous?.peer.directoryId === peer.directoryId) return previous.isInterrupted ? previous.resume() : undefined;
    previous?.end("its directory id has changed");
    this.#retries.get(peer.nodeId)?.cancel();
    const source = this.#options.source();
    logger.info(
      { controller: peer.nodeId, index: source.last.index },
      `Sending controller ${peer.nodeId} a snapshot up to entry ${source.last.index}`,
    );
    const sending: SnapshotSender = new SnapshotSender({
      clock,
      peer,
      term: this.#options.term(),
      source,
      send: (bytes) => this.#options.send(peer, bytes),
      onEnd: (failure) => {
        if (this.#sending.get(peer.nodeId) === sending) this.#sending.delete(peer.nodeId);
        if (failure === null) {
          this.#sent++;
          this.#lastSentBytes = sending.sentBytes;
          this.#delivered.set(peer.nodeId, { lastIndex: source.last.index, atMs: clock.monotonicMs() });
        }
        logger.info(
          { controller: peer.nodeId, index: source.last.index, bytes: sending.sentBytes, failure },
          failure === null
            ? `Controller ${peer.nodeId} has received the snapshot`
            : `Controller ${peer.nodeId} did not get the snapshot: ${failure}`,
        );
        if (failure === null) this.#options.onEnded(peer.nodeId);
        else
          this.#retries.set(
            peer.nodeId,
            clock.after(RETRY_MS, () => this.#options.onEnded(peer.nodeId)),
          );
      },
    });
    this.#sending.set(peer.nodeId, sending);
  }

  /** Handles a chunk of a snapshot, or the reply to a chunk that this node has sent.
   * @param isCurrentTerm whether the message is of the current term. Other chunks are ignored, because their sender no longer leads
   * @throws ProtocolError for a malformed chunk */
  receive(from: Voter, message: pb.RaftMessage["message"], isCurrentTerm: boolean): void {
    if (message.case === "snapshotReply") {
      const sending = this.#sending.get(from.nodeId);
      if (sending?.peer.directoryId === from.directoryId) sending.onReply(message.value);
    } else if (message.case === "snapshotChunk" && isCurrentTerm) this.#receiving.receive(from, message.value);
  }

  /** Interrupts the transfer to a controller. Raft asks for the snapshot again if the controller still needs it after its return. */
  onConnectionBroken(nodeId: number): void {
    this.#sending.get(nodeId)?.interrupt();
  }

  /** Called when both streams to a controller work again. If only the controller's own stream was broken, replies may be lost. */
  onPeerConnected(nodeId: number): void {
    const sending = this.#sending.get(nodeId);
    if (sending?.isInterrupted === false) sending.resume();
  }

  /** Called when a controller has the log up to `matchIndex`. The reply to the last chunk may be lost, because its sender restarts. */
  onEntriesAcknowledged(nodeId: number, matchIndex: number): void {
    const sending = this.#sending.get(nodeId);
    if (sending !== undefined && matchIndex >= sending.lastIndex) sending.end(null);
  }

  /** Called when this node loses the leadership. Ends all transfers, because only a leader sends snapshots. */
  onLeadershipLost(): void {
    for (const sending of this.#sending.values()) sending.end("this node no longer leads");
    this.#delivered.clear();
  }

  async stop(): Promise<void> {
    this.onLeadershipLost();
    for (const timer of this.#retries.values()) timer.cancel();
    await this.#receiving.stop();
  }
}
