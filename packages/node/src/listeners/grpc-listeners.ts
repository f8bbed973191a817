import { strict as assert } from "node:assert";
import type { Attributes, Host, Listener, ListenOptions, ListenTls, Network, Service, SocketGate } from "@ottla/host";
import { type pb, services } from "@ottla/protocol";
import { memoryBudget, type NodeConfig } from "@ottla/settings";
import { localDialAddress, reachableAddress } from "./addresses.ts";
import { HealthService } from "./health-service.ts";
import { LateServices, rejectMisdirected } from "./late-services.ts";
import { openListeners } from "./open-listeners.ts";
import { ReflectionService } from "./reflection-service.ts";

/** The streaming gRPC methods that the broker serves to clients. */
const STREAMS = [services.produce, services.fetch, services.call];
/** The methods of `ottla.v1.Records`, which the gateway serves. */
const RECORD_CALLS: readonly string[] = [services.write, services.read];

type ErrorCallbacks = Required<Pick<ListenOptions, "onForeignProtocol" | "onFailed">>;

/**
 * The gRPC listeners for clients (grpc.listeners). They open before the broker exists, so that its registration can name their ports. Until
 * the broker serves, clients are refused and try again.
 */
export class GrpcListeners {
  readonly #config: NodeConfig;
  /** Stand-ins that refuse clients until {@link serve} provides the broker's real services. */
  readonly #services = new LateServices([...STREAMS, ...RECORD_CALLS]);
  readonly #health: HealthService;
  readonly #reflection: ReflectionService | null;
  readonly #network: Network;
  readonly #nodeAddress: () => string;
  readonly #reports: ErrorCallbacks;
  #listeners: Listener[] = [];

  /** @param nodeAddress the address for other nodes, for the error message to nodes that dial this listener by mistake
   * @param reports called for clients that do not speak gRPC, and with unexpected errors
   * @param isReady whether `/readyz` answers 200 */
  constructor(config: NodeConfig, { network, clock }: Host, nodeAddress: () => string, reports: ErrorCallbacks, isReady: () => boolean) {
    this.#config = config;
    this.#network = network;
    this.#health = new HealthService(clock, STREAMS, isReady);
    this.#nodeAddress = nodeAddress;
    this.#reflection = config.grpcReflectionEnable ? new ReflectionService(clock, config.connectionsMaxIdleMs) : null;
    this.#reports = reports;
  }

  /** @param tls omit for plaintext connections
   * @param gate limits the connections together with those of other listeners
   * @throws Error naming the address and the setting: the address is in use, or is not local */
  async open(tls?: ListenTls, gate?: SocketGate): Promise<void> {
    const { nodeId, grpcListeners, grpcMaxMessageBytes, maxConnections } = this.#config;
    // The services for other nodes are offered here only to tell a node that it has dialled the wrong listener.
    const misdirected = rejectMisdirected(
      [services.session, services.metadata, services.raft, services.replication],
      () =>
        `This is the listener of node ${nodeId} for clients (grpc.listeners); its listener for other nodes (node.listeners) is ${this.#nodeAddress()}`,
    );
    // The callers of `ottla.v1.Records` read at their own pace.
    const served = this.#services.services.map((service) => ({ ...service, peerMayPause: RECORD_CALLS.includes(service.name) }));
    this.#listeners = await openListeners(
      this.#network,
      "grpc.listeners",
      grpcListeners,
      [...served, ...this.#health.services, ...(this.#reflection?.services ?? []), ...misdirected],
      {
        maxFrameBytes: grpcMaxMessageBytes,
        maxSessions: maxConnections,
        gate,
        windowGrowthBytes: memoryBudget(this.#config, "receiveWindows"),
        ...this.#reports,
        ...(tls === undefined ? {} : { tls }),
      },
    );
  }

  /** Provides the real services. Sessions are accepted from then on. */
  serve(real: readonly Service[]): void {
    const limit = { "ottla-max-message-bytes": String(this.#config.grpcMaxMessageBytes) };
    this.#services.serve(real.map((service) => withAttributes(service, limit)));
  }

  /** The addresses for clients on this machine. */
  get bootstrap(): string[] {
    return this.#listeners.map(({ address }) => localDialAddress(address));
  }

  /**
   * The endpoints that the node registers: the advertised addresses, else the first listener's, with the machine's name in place of a
   * wildcard host.
   */
  endpoints(): pb.Endpoint[] {
    const first = this.#listeners[0];
    assert(first, "the gRPC listeners must be open before the node registers");
    const { grpcAdvertisedListeners: advertised } = this.#config;
    const addresses = advertised.length > 0 ? advertised : [reachableAddress(first.address, this.#network.hostName)];
    return addresses.map((address) => ({ listener: "GRPC", ...address }));
  }

  async close(graceMs: number): Promise<void> {
    this.#health.close();
    this.#reflection?.close();
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close(graceMs)));
  }
}

/** Adds attributes to those with which a service accepts its sessions. */
function withAttributes(service: Service, added: Attributes): Service {
  return {
    ...service,
    accept(session) {
      const own = service.accept(session);
      return own instanceof Promise ? own.then((attributes) => ({ ...attributes, ...added })) : { ...own, ...added };
    },
  };
}
