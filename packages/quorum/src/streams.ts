import type { Attributes, Session } from "@ottla/host";
import type { MetadataVersions } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { LinkState, Raft, Voter } from "./raft/index.ts";
import { checkHandshake, handshakeAttributes, voterListText, type Handshake } from "./handshake.ts";
import { Inbound } from "./inbound.ts";
import { membersOf } from "./members.ts";
import type { Peer, QuorumOptions } from "./options.ts";
import { Outbound } from "./outbound.ts";
import { TICK_MS } from "./ticker.ts";

export interface StreamsListener {
  /** @throws ProtocolError for an invalid message */
  receive(from: Handshake, message: pb.RaftMessage): void;
  /** A controller has connected or disconnected. */
  onPeersChanged(): void;
  /** The connection to the controller broke, so the last messages may be lost. */
  onConnectionBroken(nodeId: number): void;
  /** The connection broke, and the first attempt to reconnect failed. */
  onReconnectFailed(nodeId: number): void;
}

/** The streams between this controller and the others, one in each direction. */
export class Streams {
  /** The streams that other controllers have opened. */
  readonly inbound: Inbound;
  /** The streams that this controller has opened. */
  readonly outbound: Outbound;
  readonly #options: QuorumOptions;
  readonly #raft: Raft;

  /** @param addressesInLog the addresses of the voters according to the log, committed or not */
  constructor(options: QuorumOptions, raft: Raft, addressesInLog: readonly Peer[], listener: StreamsListener) {
    const { host, nodeId, logger, listed, bootstrap } = options;
    this.#options = options;
    this.#raft = raft;
    this.inbound = new Inbound({
      ownHandshake: () => this.#handshake(),
      logger,
      outboundHandshake: (peer) => this.outbound.links.get(peer)?.handshake ?? null,
      receive: (from, message) => listener.receive(from, message),
      onChange: (peer) => {
        this.outbound.links.get(peer)?.peerStreamChanged();
        listener.onPeersChanged();
      },
    });
    this.outbound = new Outbound({
      host,
      nodeId,
      logger,
      listed,
      bootstrap,
      addresses: () => [...options.addresses(), ...addressesInLog],
      handshake: () => handshakeAttributes(this.#handshake()),
      dial: (...parameters) => options.dial(...parameters),
      onHandshake: (theirs) => {
        // No expected node id is passed: only the controller that accepts a stream checks that it is the one that was dialled.
        checkHandshake(theirs, this.#handshake(), undefined);
        listener.onPeersChanged();
      },
      onBroken: (peer) => listener.onConnectionBroken(peer),
      onReconnectFailed: (peer) => listener.onReconnectFailed(peer),
    });
  }

  /** Accepts a stream from another controller.
   * @throws NetworkError that says why it is refused */
  accept(session: Session): Attributes {
    return this.inbound.accept(session);
  }

  send(to: Voter, bytes: Uint8Array): void {
    this.outbound.send(to, bytes);
  }

  isConnected(nodeId: number): boolean {
    return this.outbound.links.get(nodeId)?.connected === true;
  }

  /** What the transport knows about the links to the connected controllers. */
  linkStates(): LinkState[] {
    return Array.from(this.outbound.links, ([peer, { traffic, roundTripMs }]) => ({
      peer,
      roundTripTicks: Math.floor(roundTripMs / TICK_MS),
      sinceArrivalTicks: Math.floor(this.inbound.sinceArrivalMs(peer) / TICK_MS),
      // Only receipts arrive on an outgoing stream. They count only if the peer could answer, on its own stream.
      sinceReceiptTicks: traffic === null || this.inbound.handshakeOf(peer) === null ? Infinity : Math.floor(traffic.silentMs / TICK_MS),
    }));
  }

  /** Describes the voters and learners. The replication progress of the other members is known only if this controller is the leader. */
  members(): pb.QuorumMember[] {
    const { nodeId, listed } = this.#options;
    const handshakes = new Map<number, Handshake>();
    for (const handshake of this.inbound.peers()) handshakes.set(handshake.nodeId, handshake);
    const addresses = [...listed, ...this.#options.addresses()];
    return membersOf(this.#raft, { nodeId, address: this.#options.nodeAddress() }, handshakes, addresses);
  }

  /** The levels of metadata.version that the connected controllers support, by node id. */
  metadataVersions(): ReadonlyMap<number, MetadataVersions> {
    return new Map(Array.from(this.inbound.peers(), ({ nodeId, metadataVersions }) => [nodeId, metadataVersions]));
  }

  async close(): Promise<void> {
    await Promise.all([this.inbound.close(), this.outbound.close()]);
  }

  /** What this controller tells another about itself when a stream opens. */
  #handshake(): Handshake {
    const { nodeId, directoryId, listed, metadataVersions } = this.#options;
    const clusterId = this.#options.clusterId();
    const { lastIndex, voters, term } = this.#raft;
    const empty = clusterId === null && lastIndex === 0 && voters === null;
    const address = this.#options.nodeAddress();
    const currentVoters = this.#options.addresses();
    return { nodeId, directoryId, clusterId, empty, listed: voterListText(listed), currentVoters, term, address, metadataVersions };
  }
}
