import { type Address, isSameAddress } from "@ottla/host";
import type { Voter, Voters } from "./raft/index.ts";
import { MEMBERS_ONLY, type Handshake } from "./handshake.ts";
import { Link, type LinkOptions } from "./link.ts";
import { UNKNOWN_NODE, type Peer } from "./options.ts";

/** After the stream from a controller broke, this node still tries to reach it for this long, even if it is neither a voter nor in
 * controller.quorum.voters: it may be about to return. */
const RECONNECT_GRACE_MS = 10_000;

export interface OutboundOptions extends Pick<LinkOptions, "host" | "logger" | "handshake" | "dial" | "onHandshake"> {
  readonly nodeId: number;
  /** The controllers in the setting controller.quorum.voters. */
  readonly listed: readonly Peer[];
  readonly bootstrap: readonly Address[];
  /** The addresses of the voters according to the replicated state. */
  addresses(): readonly Peer[];
  /** The connection to this controller broke, so the last messages may be lost. */
  onBroken(nodeId: number): void;
  /** The connection to this controller broke, and the first attempt to reconnect failed. */
  onReconnectFailed(nodeId: number): void;
}

/**
 * The outgoing streams of this node: one to each controller that is a voter or has a stream to this one, and, before there is a cluster,
 * one to each controller in controller.quorum.voters. While this node knows no voters, or reaches none, there is one to each bootstrap
 * address too. While it misses a leader, it probes the bootstrap addresses and each controller that may have become a voter without its
 * knowledge. A probe is a stream that only a member of the cluster accepts.
 */
export class Outbound {
  readonly #options: OutboundOptions;
  /** The links by node id. A link keeps one outgoing stream open, and reconnects when it breaks. */
  readonly #links = new Map<number, Link>();
  /** The links to bootstrap addresses. */
  readonly #bootstrap = new Map<Address, Link>();
  /** The node id of the controller that answered last at each bootstrap address. */
  readonly #nodeIdsByAddress = new Map<Address, number>();
  readonly #closing = new Set<Promise<void>>();
  /** The address that each controller reported, and when its stream was last open. */
  readonly #reportedAddresses = new Map<number, { readonly address: Address; readonly seenMs: number }>();
  /** The node ids that are dialled only because the leader is missed; {@link UNKNOWN_NODE} stands for the bootstrap addresses. */
  readonly #probed = new Set<number>();
  #closed = false;

  constructor(options: OutboundOptions) {
    this.#options = options;
  }

  get links(): ReadonlyMap<number, Link> {
    return this.#links;
  }

  /** The error of peers that refuse this node because another process has the same node id; null while at least one peer accepts it. */
  get duplicateIdError(): string | null {
    const all = [...this.#links.values(), ...this.#bootstrap.values()];
    return all.some(({ connected }) => connected)
      ? null
      : (all.find(({ duplicateIdError }) => duplicateIdError !== null)?.duplicateIdError ?? null);
  }

  /** Opens links to the controllers that this node should be connected to, and closes all others.
   * @param incoming the handshakes of the controllers that have a stream to this node
   * @param missesLeader whether this node has not heard from a leader for a while */
  update(voters: Voters, incoming: Iterable<Handshake>, missesLeader: boolean): void {
    if (this.#closed) return;
    const wanted = new Set<number>(voters.map(({ nodeId }) => nodeId));
    const seenMs = this.#options.host.clock.monotonicMs();
    for (const { nodeId, address } of incoming) this.#reportedAddresses.set(nodeId, { address, seenMs });
    for (const [nodeId, reported] of this.#reportedAddresses) if (seenMs - reported.seenMs < RECONNECT_GRACE_MS) wanted.add(nodeId);
    if (voters.length === 0) for (const { nodeId } of this.#options.listed) wanted.add(nodeId);
    // A leader connects only to voters and to controllers that connect to it. So a node without a vote must find a leader that became a
    // voter while the node was away: in the configured list, or among the voters that other controllers name.
    this.#probed.clear();
    if (missesLeader)
      for (const { nodeId } of [...this.#options.listed, ...this.#votersOfPeers()]) if (!wanted.has(nodeId)) this.#probed.add(nodeId);
    for (const nodeId of this.#probed) wanted.add(nodeId);
    wanted.delete(this.#options.nodeId);
    for (const [nodeId, link] of this.#links) if (!wanted.has(nodeId)) this.#drop(nodeId, link);
    for (const nodeId of wanted) {
      if (!this.#links.has(nodeId))
        this.#links.set(
          nodeId,
          this.#createLink(nodeId, () => this.#addressesOf(nodeId)),
        );
    }
    // A node is lost, and searches for the cluster at the bootstrap addresses, in two cases:
    // - No voters are known. Working links do not help then, because they may all lead to controllers that have not joined a cluster
    //   either.
    // - All links fail. The voters may all have moved to new addresses.
    const isLost = voters.length === 0 || [...this.#links.values()].every(({ failure }) => failure !== null);
    // Any other node probes them while it misses the leader, because the peers that it reaches may be as lost as itself.
    if (!isLost) this.#probed.add(UNKNOWN_NODE);
    this.#dialBootstrap(isLost || missesLeader);
  }

  /**
   * Sends a message, unless the connected controller has another directory id than `to`: with another data directory, it is not the same
   * voter.
   */
  send(to: Voter, bytes: Uint8Array): void {
    const link = this.#links.get(to.nodeId);
    // A link without a handshake is not connected. It gets the message only to count it as dropped.
    if (link?.handshake === null || link?.handshake.directoryId === to.directoryId) link.send(bytes);
  }

  async close(): Promise<void> {
    this.#closed = true;
    for (const link of [...this.#links.values(), ...this.#bootstrap.values()]) this.#closeLink(link);
    await Promise.all(this.#closing);
  }

  /**
   * Opens links to the bootstrap addresses while this node searches for its cluster. A controller that answers connects back, so `update`
   * gives it a link in `#links`. Its bootstrap link is then closed, because the controller keeps only the newest stream from this node.
   */
  #dialBootstrap(searching: boolean): void {
    for (const address of this.#options.bootstrap) {
      const link = this.#bootstrap.get(address);
      const nodeId = link?.handshake?.nodeId ?? this.#nodeIdsByAddress.get(address);
      if (nodeId !== undefined) this.#nodeIdsByAddress.set(address, nodeId);
      // The controller at this address is in `#links` already, and that link has not failed.
      const isLinked = nodeId !== undefined && this.#links.get(nodeId)?.failure === null;
      if (searching && !isLinked) {
        if (link === undefined)
          this.#bootstrap.set(
            address,
            this.#createLink(UNKNOWN_NODE, () => [address]),
          );
      } else if (link !== undefined) {
        this.#bootstrap.delete(address);
        this.#closeLink(link);
      }
    }
  }

  #createLink(nodeId: number, addresses: () => readonly Address[]): Link {
    const { host, logger } = this.#options;
    return new Link({
      host,
      nodeId,
      addresses,
      logger,
      handshake: () => ({ ...this.#options.handshake(), ...(this.#probed.has(nodeId) && { [MEMBERS_ONLY]: "true" }) }),
      dial: (...parameters) => this.#options.dial(...parameters),
      onHandshake: (theirs) => this.#options.onHandshake(theirs),
      onBroken: () => this.#options.onBroken(nodeId),
      onReconnectFailed: () => this.#options.onReconnectFailed(nodeId),
    });
  }

  /** The known addresses of a controller, beginning with the one that it reported itself. */
  #addressesOf(nodeId: number): readonly Address[] {
    const found: Address[] = [];
    const add = (address: Address | undefined): void => {
      if (address !== undefined && !found.some((each) => isSameAddress(each, address))) found.push(address);
    };
    add(this.#reportedAddresses.get(nodeId)?.address);
    for (const peer of [...this.#options.listed, ...this.#options.addresses(), ...this.#votersOfPeers()])
      if (peer.nodeId === nodeId) add(peer.address);
    return found;
  }

  #votersOfPeers(): Peer[] {
    return [...this.#links.values()].flatMap(({ handshake }) => handshake?.currentVoters ?? []);
  }

  #drop(nodeId: number, link: Link): void {
    this.#links.delete(nodeId);
    this.#reportedAddresses.delete(nodeId);
    this.#closeLink(link);
  }

  #closeLink(link: Link): void {
    const closing = link.close().finally(() => this.#closing.delete(closing));
    this.#closing.add(closing);
  }
}
