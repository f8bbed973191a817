import {
  type Address,
  type Attributes,
  type Clock,
  type DialOptions,
  dialWithin,
  type Network,
  NetworkError,
  type Service,
  type Session,
  sessionRejection,
} from "@ottla/host";
import type { ClusterImage } from "@ottla/metadata";
import { services } from "@ottla/protocol";
import { type RelayedClient, relayedAttributes } from "./relayed-client.ts";

/**
 * Maps each service for clients to its relayed counterpart, through which a broker forwards the requests of its own clients to another
 * broker.
 */
const relayedServices: Readonly<Record<string, string>> = {
  [services.produce]: services.relayedProduce,
  [services.fetch]: services.relayedFetch,
  [services.call]: services.relayedCall,
};

const ONLY_DIALS = "The network of a client inside a broker can only dial; it cannot listen or probe";

interface ClientNetworkOptions {
  readonly nodeId: number;
  readonly clock: Clock;
  readonly hostName: string;
  readonly image: ClusterImage;
  /** The services that this broker itself offers for relayed clients. */
  readonly ownServices: readonly Service[];
  /** The attributes with which this broker identifies itself to other nodes. */
  attributes(): Attributes;
  dialNode(
    address: Address,
    nodeId: number,
    service: string,
    attributes: Attributes,
    signal: AbortSignal,
    onProgress?: () => void,
  ): Promise<Session>;
  /** The user for whom the requests are relayed. */
  readonly client: RelayedClient;
  /** Whether the client's authentication is no longer valid, because its token has expired or its user was deleted. */
  hasEnded(): boolean;
}

/**
 * The network of an `@ottla/client` that runs inside a broker and acts for a user who is connected to this broker in another way, such as
 * HTTP. Every broker that it dials applies the rights and quotas of that user.
 */
export class ClientNetwork implements Network {
  readonly #options: ClientNetworkOptions;
  readonly #sessions = new Set<Session>();

  constructor(options: ClientNetworkOptions) {
    this.#options = options;
  }

  get hostName(): string {
    return this.#options.hostName;
  }

  /** Dials the broker that the attribute `ottla-node-id` names, by default this one.
   * @param _address ignored: it is the broker's address for clients, but brokers reach each other at `node.listeners` */
  async dial(_address: Address, clientService: string, options: DialOptions): Promise<Session> {
    const { attributes } = options;
    const { nodeId, client, hasEnded } = this.#options;
    if (hasEnded()) throw sessionRejection("SASL_AUTHENTICATION_FAILED", "its token has expired, or its user was deleted");
    const service = relayedServices[clientService];
    if (service === undefined) throw new NetworkError({ kind: "refused", message: `Brokers do not relay ${clientService}` });
    const broker = attributes["ottla-node-id"] === undefined ? nodeId : Number(attributes["ottla-node-id"]);
    const session = await (broker === nodeId ? this.#dialOwn(service, client) : this.#dialOther(broker, service, client, options));
    this.#sessions.add(session);
    void session.closed.then(() => this.#sessions.delete(session));
    return session;
  }

  probe(): never {
    throw new Error(ONLY_DIALS);
  }

  listen(): never {
    throw new Error(ONLY_DIALS);
  }

  listenFramed(): never {
    throw new Error(ONLY_DIALS);
  }

  async close(): Promise<void> {
    for (const session of this.#sessions) session.close();
  }

  /**
   * Opens a session with a service of this broker inside the process, without a socket. `dialling` and `accepting` are the names of the two
   * ends.
   */
  #dialOwn(name: string, client: RelayedClient): Promise<Session> {
    const { ownServices, nodeId, clock } = this.#options;
    const service = ownServices.find((each) => each.name === name);
    if (service === undefined) throw new Error(`This broker does not offer ${name}`);
    return dialWithin(service, relayedAttributes(client), { dialling: client.peer, accepting: `node ${nodeId}` }, clock);
  }

  async #dialOther(broker: number, service: string, client: RelayedClient, { signal, onProgress }: DialOptions): Promise<Session> {
    const { image, dialNode, attributes } = this.#options;
    const endpoint = image.brokers.get(broker)?.endpoints.find(({ listener }) => listener === "NODE");
    if (endpoint === undefined)
      throw new NetworkError({
        kind: "unreachable",
        message: `Broker ${broker} has registered no address for other nodes (node.listeners)`,
      });
    return dialNode(endpoint, broker, service, { ...attributes(), ...relayedAttributes(client) }, signal, onProgress);
  }
}
