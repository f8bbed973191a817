import { strict as assert } from "node:assert";
import { KafkaAcceptor } from "@ottla/broker";
import type { FramedConnection, FramedListenOptions, Host, Listener, ListenTls, Logger, SocketGate } from "@ottla/host";
import type { pb } from "@ottla/protocol";
import type { NamedListener, NodeConfig } from "@ottla/settings";
import { inOpeningOrder, localDialAddress, reachableAddress } from "./addresses.ts";
import { cannotListen } from "./open-listeners.ts";

/**
 * The listeners for Kafka clients (`listeners`). They open before the broker exists, so that its registration can name their ports.
 * Connections that arrive before the broker serves are held briefly (see `KafkaAcceptor`).
 */
export class KafkaListeners {
  readonly acceptor: KafkaAcceptor;
  readonly #config: NodeConfig;
  readonly #host: Host;
  #open: { readonly name: string; readonly listener: Listener }[] = [];

  constructor(config: NodeConfig, host: Host, logger: Logger) {
    this.#config = config;
    this.#host = host;
    this.acceptor = new KafkaAcceptor({ config, clock: host.clock, logger });
  }

  /** @param tlsOf returns the TLS options of the named listener; undefined for a plaintext listener
   * @param gate limits the connections together with those of other listeners
   * @throws Error naming the address and the setting: the address is in use, or is not local */
  async open(tlsOf: (name: string) => ListenTls | undefined = () => undefined, gate?: SocketGate): Promise<void> {
    try {
      for (const [index, { name, ...at }] of inOpeningOrder(this.#config.listeners)) {
        const accept = (connection: FramedConnection): void => this.acceptor.accept(name, connection);
        const listener = await this.#host.network.listenFramed(at, accept, listenOptions(this.acceptor, tlsOf(name), gate));
        this.#open[index] = { name, listener };
      }
    } catch (error) {
      await this.close(0);
      throw cannotListen(error, "listeners");
    }
  }

  /** The addresses for clients on this machine. */
  get bootstrap(): string[] {
    return this.#open.map(({ listener }) => localDialAddress(listener.address));
  }

  /** The endpoints that the node registers: for each listener its advertised address, else the address that it listens on. */
  endpoints(): pb.Endpoint[] {
    assert(this.#open.length > 0, "the Kafka listeners must be open before the node registers");
    return this.#open.map(({ name, listener }) => {
      const advertised = this.#config.advertisedListeners.find((each: NamedListener) => each.name === name);
      const { host, port } = advertised ?? reachableAddress(listener.address, this.#host.network.hostName);
      return { listener: name, host, port };
    });
  }

  async close(graceMs: number): Promise<void> {
    await Promise.all(this.#open.splice(0).map(({ listener }) => listener.close(graceMs)));
  }
}

/**
 * The acceptor's options are copied one by one, because a spread would lose the methods and the getter of its class.
 */
function listenOptions(acceptor: KafkaAcceptor, tls: ListenTls | undefined, gate: SocketGate | undefined): FramedListenOptions {
  return {
    ...(tls && { tls }),
    gate,
    maxFrameBytes: acceptor.maxFrameBytes,
    maxConnections: acceptor.maxConnections,
    largeFrameBudget: acceptor.largeFrameBudget,
    describeMalformed: (head) => acceptor.describeMalformed(head),
    malformedReply: (head) => acceptor.malformedReply(head),
    onConnectionLimit: (peer) => acceptor.onConnectionLimit(peer),
  };
}
