import { NetworkError, sessionRejection, type Attributes, type Logger, type Session } from "@ottla/host";
import { pb, ProtocolError } from "@ottla/protocol";
import { checkHandshake, handshakeAttributes, MEMBERS_ONLY, readHandshake, voterListText, type Handshake } from "./handshake.ts";

/** How many controllers may have a stream to this one, including learners. */
const MAX_PEERS = 64;

interface Incoming {
  readonly session: Session;
  readonly from: Handshake;
  /** The voters that this controller named in its answer, as {@link voterListText} formats them. */
  readonly namedVoters: string;
  /** The session's `receivedBytes` when it last delivered a message other than a snapshot chunk. */
  deliveredBytes: number;
  /** Resolves when the stream has ended. */
  readonly done: Promise<void>;
}

export interface InboundOptions {
  /** This controller's own handshake. */
  ownHandshake(): Handshake;
  readonly logger: Logger;
  /** The peer's handshake on the outgoing stream to `nodeId`; null while that stream is not connected. */
  outboundHandshake(nodeId: number): Handshake | null;
  /** @throws ProtocolError for an invalid message */
  receive(from: Handshake, message: pb.RaftMessage): void;
  /** The stream from the controller `nodeId` was opened, replaced or closed. */
  onChange(nodeId: number): void;
}

/** The streams that other controllers have opened to this one. Each controller has one; a newer stream replaces the older. */
export class Inbound {
  readonly #options: InboundOptions;
  readonly #sessions = new Map<number, Incoming>();
  #closed = false;

  constructor(options: InboundOptions) {
    this.#options = options;
  }

  /** The controllers that have a stream to this one. */
  *peers(): Iterable<Handshake> {
    for (const { from } of this.#sessions.values()) yield from;
  }

  /** The handshake on the stream from controller `nodeId`; null without such a stream. */
  handshakeOf(nodeId: number): Handshake | null {
    return this.#sessions.get(nodeId)?.from ?? null;
  }

  /** The time since bytes of an unfinished message or of a snapshot arrived from a controller; Infinity if none have since its last message. */
  sinceArrivalMs(nodeId: number): number {
    const incoming = this.#sessions.get(nodeId);
    if (incoming === undefined) return Infinity;
    const { traffic } = incoming.session;
    return traffic.receivedBytes > incoming.deliveredBytes ? traffic.silentMs : Infinity;
  }

  /** Accepts a stream from another controller, and returns this controller's handshake as the answer.
   * @throws NetworkError that says which setting to correct */
  accept(session: Session): Attributes {
    const own = this.#options.ownHandshake();
    if (this.#closed) throw new NetworkError({ kind: "refused", message: `Controller ${own.nodeId} is closing` });
    const from = readHandshake(session.attributes);
    checkHandshake(from, own, session.attributes["ottla-expected-node-id"]);
    if (own.clusterId === null && session.attributes[MEMBERS_ONLY] === "true")
      throw sessionRejection("INCONSISTENT_CLUSTER_ID", `Controller ${own.nodeId} belongs to no cluster yet, so it knows no leader`);
    const previous = this.#sessions.get(from.nodeId);
    this.#rejectDuplicateNodeId(from, previous);
    if (previous === undefined && this.#sessions.size >= MAX_PEERS)
      throw sessionRejection(
        "POLICY_VIOLATION",
        `Controller ${own.nodeId} already has streams from ${MAX_PEERS} other controllers, which is the limit`,
      );
    previous?.session.close();
    const done = this.#read(from, session);
    this.#sessions.set(from.nodeId, { session, from, namedVoters: voterListText(own.currentVoters), deliveredBytes: 0, done });
    this.#options.onChange(from.nodeId);
    return handshakeAttributes(own);
  }

  /**
   * Closes the stream of a controller if the voters have changed since it was opened. Only a handshake names them, and the controller gets
   * a new one when it reconnects.
   */
  closeIfVotersChanged(nodeId: number): void {
    const incoming = this.#sessions.get(nodeId);
    if (incoming?.namedVoters !== voterListText(this.#options.ownHandshake().currentVoters)) incoming?.session.close();
  }

  async close(): Promise<void> {
    this.#closed = true;
    const open = [...this.#sessions.values()];
    for (const { session } of open) session.close();
    await Promise.all(open.map(({ done }) => done));
  }

  /**
   * Refuses a peer if a stream to or from its node id is open with another directory id. That means two processes with the same node id: a
   * single node that restarts with a new data directory closes its old streams first.
   * @param previous the open incoming stream from the same node id
   * @throws NetworkError
   */
  #rejectDuplicateNodeId({ nodeId, directoryId }: Handshake, previous: Incoming | undefined): void {
    const outbound = this.#options.outboundHandshake(nodeId);
    // Of two processes with the same node id, the one that this node's own outgoing stream reaches is always accepted.
    if (outbound?.directoryId === directoryId) return;
    const other = [previous?.from, outbound].find((each) => each != null && each.directoryId !== directoryId);
    if (other == null) return;
    const where = previous === undefined ? `${other.address.host}:${other.address.port}` : previous.session.peer;
    throw sessionRejection(
      "INVALID_REGISTRATION",
      `Node ${nodeId} is already connected, from ${where} with another controller directory; give each node its own id (node.id)`,
    );
  }

  async #read(from: Handshake, session: Session): Promise<void> {
    for await (const frame of session.frames) {
      const incoming = this.#sessions.get(from.nodeId);
      if (this.#closed || incoming?.session !== session) break;
      try {
        const message = pb.RaftMessage.decode(frame);
        if (message.message.case !== "snapshotChunk") incoming.deliveredBytes = session.traffic.receivedBytes;
        this.#options.receive(from, message);
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
        this.#options.logger.warn(
          { peer: session.peer, from: from.nodeId, error },
          "Closed the stream of another controller because it sent an invalid message",
        );
        session.close({ code: error.error, message: error.message });
      }
    }
    if (this.#sessions.get(from.nodeId)?.session !== session) return;
    this.#sessions.delete(from.nodeId);
    if (!this.#closed) this.#options.onChange(from.nodeId);
  }
}
