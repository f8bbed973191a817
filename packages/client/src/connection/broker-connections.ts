import { formatAddress } from "@ottla/protocol";
import { type Address, isSameAddress, type Logger, type Runtime, type Traffic } from "@ottla/runtime";
import { BrokerConnection, type BrokerConnectionOptions } from "./broker-connection.ts";
import { type ConnectionError, connectionError } from "../errors.ts";
import { isWholeClusterError } from "../transport/connect-errors.ts";
import { OutageWatch } from "./outage-watch.ts";
import type { Security } from "../transport/security.ts";

/**
 * A broker that seems to be down is not tried again before this much time has passed since the last attempt, as long as another one is
 * reachable.
 */
const RECHECK_MS = 5_000;

export interface BrokerConnectionsOptions {
  readonly host: Runtime;
  readonly logger: Logger;
  readonly bootstrap: readonly Address[];
  readonly createTransport: BrokerConnectionOptions["createTransport"];
  readonly traits: BrokerConnectionOptions["traits"];
  readonly security: Security;
  /** The addresses of the brokers in the current metadata. */
  readonly brokers: () => ReadonlyMap<number, Address>;
  /** Called when a connection to a known broker failed. */
  readonly onFailure: () => void;
  /** Called when a request waits for a broker. */
  readonly onRequest: () => void;
  /** Called when a bootstrap address leads to another cluster, and no broker of this one can be reached. */
  readonly onReplaced: () => void;
}

/** The last attempt to connect has failed at every address. */
export interface Outage {
  readonly error: ConnectionError;
  /** Every address has failed at or after this monotonic time. */
  readonly confirmedMs: number;
}

/**
 * The connections of a client: one to each broker that the metadata names, and one to each bootstrap address, where any broker may answer.
 */
export class BrokerConnections {
  readonly #options: BrokerConnectionsOptions;
  #addresses: readonly Address[] = [];
  #bootstrap: readonly BrokerConnection[] = [];
  readonly #known = new Map<number, BrokerConnection>();
  /** The first cluster that answered. Brokers of another cluster are refused. `label` names the broker that answered, for error texts. */
  #cluster: { readonly id: string; readonly label: string } | null = null;
  /**
   * The brokers that the cluster named when the client connected. They stand in while `options.brokers` is empty and no bootstrap address
   * answers.
   */
  #fallbackBrokers = new Map<number, Address>();
  /** Counts the calls of {@link demote}. A connection's `demotion` is this count when it was last demoted, or 0 if it never was. */
  #demotions = 0;
  /** Whether the brokers of the metadata are the second choice, until a bootstrap address has sent metadata. */
  #isRebootstrapping = false;
  readonly #outageWatch: OutageWatch;
  /** That of the newest stream to any broker, even if it has ended. */
  #traffic: Traffic | null = null;

  constructor(options: BrokerConnectionsOptions) {
    this.#options = options;
    this.#outageWatch = new OutageWatch({
      clock: options.host.clock,
      logger: options.logger,
      traits: options.traits,
      hasEverAnswered: () => this.#bootstrap.some(({ heardMs }) => heardMs >= 0),
      isAnyReachable: () => !this.#advertisesWrongAddresses && this.#all.some(({ heardMs, suspect }) => heardMs >= 0 && !suspect),
      isOnlyBootstrapReachable: () => this.#advertisesWrongAddresses,
      connectionErrors: () => (this.anyUsable ? this.connectionErrors : null),
    });
    this.setBootstrap(options.bootstrap);
  }

  get bootstrap(): readonly Address[] {
    return this.#addresses;
  }

  /** An address that stays keeps its connection, and so its backoff. */
  setBootstrap(addresses: readonly Address[]): void {
    const before = this.#bootstrap;
    const existing = new Map(before.map((connection) => [formatAddress(connection.address), connection]));
    this.#addresses = addresses;
    this.#bootstrap = addresses.map((address) => existing.get(formatAddress(address)) ?? this.#create(null, address));
    const kept = new Set(this.#bootstrap);
    for (const connection of before) if (!kept.has(connection)) connection.close();
  }

  get isAnyReady(): boolean {
    const best = this.pick();
    return best !== undefined && isReady(best);
  }

  /** The connections to brokers that the metadata names. */
  get knownBrokers(): Iterable<BrokerConnection> {
    return this.#known.values();
  }

  /** Returns undefined for a node that has no known address and no earlier connection. */
  forNode(nodeId: number): BrokerConnection | undefined {
    const address = this.#options.brokers().get(nodeId) ?? this.#fallbackBrokers.get(nodeId);
    const known = this.#known.get(nodeId);
    if (address === undefined || (known !== undefined && (isSameAddress(known.address, address) || this.#stillReachesItsBroker(known))))
      return known;
    known?.close();
    const connection = this.#create(nodeId, address);
    this.#known.set(nodeId, connection);
    return connection;
  }

  /** Sets the brokers to use once no bootstrap address answers. */
  setFallbackBrokers(brokers: ReadonlyMap<number, Address>): void {
    this.#fallbackBrokers = new Map(brokers);
  }

  /** Remembers the address of a broker that a response names, in case the metadata does not have it. */
  addFallbackBroker(nodeId: number, address: Address): void {
    this.#fallbackBrokers.set(nodeId, address);
  }

  /**
   * Makes a broker the last choice of {@link pick}, because its response was outdated or its request failed. It may be cut off from the
   * other nodes.
   */
  demote(connection: BrokerConnection): void {
    connection.demotion = ++this.#demotions;
  }

  /** Starts again at the bootstrap addresses. Idle connections are closed, because their addresses may lead elsewhere by now. */
  rebootstrap(): void {
    this.#isRebootstrapping = true;
    for (const connection of this.#all) connection.disconnectIdleStreams();
  }

  /** Called when a bootstrap address has sent metadata. */
  onBootstrapped(): void {
    this.#isRebootstrapping = false;
  }

  /**
   * Chooses a connection for a request that any broker can answer. A connection is ready if it is not in backoff and its broker does not
   * seem to be down. The order of preference is:
   * 1. a ready broker of the metadata, the one that responded most recently, except after {@link rebootstrap};
   * 2. a ready bootstrap address;
   * 3. the connection whose backoff ends first.
   *
   * Within 1 and 2, demoted connections come last, the oldest demotion first. If all ready connections are demoted, a broker that seems to
   * be down and is due for another attempt comes before them.
   */
  pick(): BrokerConnection | undefined {
    const brokers = this.#options.brokers();
    // The fallback brokers are used only if the metadata names no brokers and no bootstrap address is ready.
    const nodeIds = brokers.size > 0 || this.#bootstrap.some(isReady) ? brokers.keys() : this.#fallbackBrokers.keys();
    const known = [...nodeIds].flatMap((nodeId) => this.forNode(nodeId) ?? []);
    const prefersKnown = known.some(isReady) && !(this.#isRebootstrapping && this.#bootstrap.some(isReady));
    const candidates = prefersKnown ? known.toSorted((one, other) => other.heardMs - one.heardMs) : this.#bootstrap;
    const ready = candidates.filter(isReady).toSorted((one, other) => one.demotion - other.demotion)[0];
    // If even the best ready connection has been demoted, prefer a broker that seemed to be down and may have recovered by now.
    if (ready !== undefined) return ready.demotion === 0 ? ready : (candidates.find((each) => this.#mayHaveRecovered(each)) ?? ready);
    // Among connections with the same backoff the one that was tried longest ago comes first, so that all get their turn.
    return [...this.#bootstrap, ...known].toSorted((one, other) => one.backoffMs - other.backoffMs || one.triedMs - other.triedMs)[0];
  }

  /**
   * Whether any address may still work. False once every bootstrap address has failed with an error that retrying cannot fix, and every
   * broker of the metadata has failed with an authentication or TLS error, or belongs to another cluster.
   */
  get anyUsable(): boolean {
    if (this.#bootstrap.some(({ failure }) => failure === null || failure.retriable)) return true;
    const failures = [...this.#options.brokers().keys()].map((nodeId) => this.#known.get(nodeId)?.failure ?? null);
    return failures.some((failure) => failure === null || !isWholeClusterError(failure.error));
  }

  /** The monotonic time at which any broker last showed progress, if one of them seems to be down; otherwise null. */
  get silentSinceMs(): number | null {
    return this.#all.some(({ suspect }) => suspect) ? this.#options.host.clock.monotonicMs() - this.silentMs : null;
  }

  /** The time since any broker last showed progress. */
  get silentMs(): number {
    return Math.min(...this.#all.map(({ progress }) => progress.silentMs));
  }

  /** The monotonic time at which connecting to any address last advanced. */
  get advancedMs(): number {
    return Math.max(...this.#all.map(({ advancedMs }) => advancedMs));
  }

  /** The round trip of the newest stream; 0 before the first. */
  get roundTripMs(): number {
    return this.#traffic?.roundTripMs ?? 0;
  }

  /** Null also if no retry can help: see {@link anyUsable}. */
  get outage(): Outage | null {
    const brokers = this.#options.brokers();
    const known = Array.from((brokers.size > 0 ? brokers : this.#fallbackBrokers).keys(), (nodeId) => this.#known.get(nodeId));
    let confirmedMs = Number.POSITIVE_INFINITY;
    let cause: ConnectionError | null = null;
    for (const connection of [...this.#bootstrap, ...known]) {
      if (!connection?.failure) return null;
      confirmedMs = Math.min(confirmedMs, connection.failedMs);
      if (connection.failure.retriable) cause ??= connection.failure;
    }
    if (cause === null) return null;
    const message = `No broker can be reached: ${this.connectionErrors}`;
    return { error: connectionError(cause.broker, message, { sent: false, reason: cause.reason, cause }), confirmedMs };
  }

  get clusterId(): string | undefined {
    return this.#cluster?.id;
  }

  /** The reasons why brokers cannot be reached; null if there are none. */
  get connectionErrors(): string | null {
    const failures = this.#all.flatMap(({ failure }) => (failure === null ? [] : [failure.message]));
    return failures.length === 0 ? null : failures.join("; ");
  }

  close(): void {
    this.#outageWatch.close();
    for (const connection of this.#all) connection.close();
  }

  get #all(): BrokerConnection[] {
    return [...this.#bootstrap, ...this.#known.values()];
  }

  get #isReplaced(): boolean {
    const leadsElsewhere = this.#bootstrap.some(({ failure }) => failure?.error === "INCONSISTENT_CLUSTER_ID");
    return leadsElsewhere && (!this.anyUsable || this.outage !== null);
  }

  /** Whether a bootstrap address of a Kafka cluster works, and none of the addresses that its brokers advertise ever has. */
  get #advertisesWrongAddresses(): boolean {
    const known = [...this.#known.values()];
    return (
      known.length > 0 &&
      known.every(({ isUnprovenAdvertisement, failure }) => isUnprovenAdvertisement && failure !== null) &&
      this.#bootstrap.some(({ heardMs, suspect }) => heardMs >= 0 && !suspect)
    );
  }

  /**
   * Whether a connection can stay although the metadata has another address for its broker. An Ottla broker names itself by the address that
   * the client dialled, and other brokers name it by its registered address, so the address may change with each metadata response.
   */
  #stillReachesItsBroker(connection: BrokerConnection): boolean {
    if (!connection.isInUse || connection.suspect) return false;
    // Over gRPC a broker rejects a stream that is meant for another one. With Kafka's protocol, another broker may have taken the address.
    if (!this.#options.traits().hasAdvertisedListeners) return true;
    return !connection.hasEverFailed && ![...this.#options.brokers().values()].some((other) => isSameAddress(other, connection.address));
  }

  /** Whether an unreachable broker has not been tried for a while. */
  #mayHaveRecovered(connection: BrokerConnection): boolean {
    return (
      connection.suspect &&
      !connection.hasPendingRequests &&
      connection.backoffMs === 0 &&
      this.#options.host.clock.monotonicMs() - connection.triedMs >= RECHECK_MS
    );
  }

  #create(nodeId: number | null, address: Address): BrokerConnection {
    const { host, logger, createTransport, traits, security, onFailure, onRequest } = this.#options;
    return new BrokerConnection({
      host,
      logger,
      createTransport,
      traits,
      bootstrap: this.#addresses,
      security,
      nodeId,
      address,
      onFailure: () => {
        this.#outageWatch.onConnectionFailed();
        if (nodeId !== null) onFailure();
        if (this.#isReplaced) this.#options.onReplaced();
      },
      assumedRoundTripMs: () => this.roundTripMs,
      onOpen: (traffic) => (this.#traffic = traffic),
      onFrame: () => this.#outageWatch.onFrame(),
      onRequest,
      checkCluster: (clusterId, label) => this.#clusterMismatch(clusterId, label),
    });
  }

  /** Returns an error text if the broker belongs to another cluster than those before it, else null. */
  #clusterMismatch(id: string, label: string): string | null {
    // The id is empty if the broker sent none.
    if (id === "") return null;
    this.#cluster ??= { id, label };
    const { id: expected, label: first } = this.#cluster;
    if (expected === id) return null;
    return `${label} belongs to cluster ${id}, and ${first} to cluster ${expected}: remove the address of the wrong cluster from bootstrap, or, if the cluster was restored from a backup or replaced, restart this application`;
  }
}

function isReady(connection: BrokerConnection): boolean {
  return connection.backoffMs === 0 && !connection.suspect;
}
