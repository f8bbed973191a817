import type { Broker } from "@ottla/broker";
import type { Controller } from "@ottla/controller";
import type { Address, Metric, Timer } from "@ottla/host";
import { type BoundUsage, nearLimits } from "@ottla/metadata";
import { formatAddress, isLoopback } from "@ottla/protocol";
import { httpApiScope, type NodeConfig, speaksTls } from "@ottla/settings";
import { inOpeningOrder, reachableAddress } from "./listeners/addresses.ts";
import { BoundWatch } from "./bound-watch.ts";
import { FormerCluster } from "./cluster/former-cluster.ts";
import { ClientSockets } from "./listeners/client-sockets.ts";
import { GrpcListeners } from "./listeners/grpc-listeners.ts";
import { KafkaListeners } from "./listeners/kafka-listeners.ts";
import { NodeListeners } from "./listeners/node-listeners.ts";
import { cannotListen } from "./listeners/open-listeners.ts";
import { healthOf } from "./health.ts";
import { HttpAdmission } from "./http/http-admission.ts";
import { HttpApi, type InspectedRegistry, REGISTRY_PATH } from "./http/http-api.ts";
import { type Health, HttpListener } from "./http/http-listener.ts";
import { NodeRegistry } from "./http/node-registry.ts";
import { judgeAsBroker, VerdictMetric } from "./http/verdict-metric.ts";
import { MemoryWatch } from "./memory-watch.ts";
import { Certificates } from "./tls/certificates.ts";
import { ListenerSecurity, securedListeners } from "./tls/listener-security.ts";
import type { AdvertisedHost } from "./tls/why-refused.ts";
import { startBroker, startController, type NodeEnvironment } from "./roles.ts";

/** Gives tests access to the components of a node as soon as they exist, before the node serves. */
export interface NodeInspector {
  controller?(controller: Controller): void;
  broker?(broker: Broker): void;
  registry?(registry: InspectedRegistry): void;
}

/** How often a node that does not serve yet logs what it waits for. */
const WAITING_LOG_INTERVAL_MS = 5000;
/**
 * At shutdown, how long the listeners for other nodes wait for messages in flight. It can be short: the broker and the controller have
 * already stopped.
 */
const NODE_LISTENER_GRACE_MS = 500;

/** The components of a node (listeners, controller, broker), and the order in which they start and stop. */
export class NodeComponents {
  /** The listeners for gRPC clients. */
  readonly clients: GrpcListeners;
  /** The listeners for Kafka clients. */
  readonly kafka: KafkaListeners;
  readonly #environment: NodeEnvironment;
  /** The listeners for other nodes. */
  readonly #nodes: NodeListeners;
  readonly #formerCluster: FormerCluster;
  readonly #certificates: Certificates;
  readonly #security: ListenerSecurity;
  /** Authenticates and authorizes requests for /metrics. */
  readonly #admission: HttpAdmission;
  readonly #api: HttpApi;
  readonly #registry: NodeRegistry;
  readonly #memory: MemoryWatch | null;
  /** Null on a node that is not a broker. */
  readonly #sockets: ClientSockets | null;
  readonly #boundWatch: BoundWatch;
  readonly #verdict: VerdictMetric;
  #http: HttpListener | null = null;
  readonly #registryListeners: HttpListener[] = [];
  #controller: Controller | null = null;
  #broker: Broker | null = null;
  #starting = true;
  /** A cleanup for each part that has started. They run in reverse order if the start fails. */
  #cleanups: (() => Promise<void>)[] = [];

  private constructor(environment: NodeEnvironment, certificates: Certificates) {
    const { config } = environment.loaded;
    const { clock, memory, network } = environment.host;
    this.#environment = environment;
    this.#memory = memory === undefined ? null : new MemoryWatch({ clock, memory, config, logger: environment.logger });
    this.kafka = new KafkaListeners(config, environment.host, environment.logger);
    const { clientWarnings } = this.kafka.acceptor;
    this.#sockets = config.processRoles.includes("broker")
      ? new ClientSockets(environment.loaded, environment.host.openFilesLimit, (peer, text) =>
          clientWarnings.warn("no room", { peer }, text),
        )
      : null;
    this.#boundWatch = new BoundWatch({
      nodeId: config.nodeId,
      clock,
      logger: environment.logger,
      usages: () => [...(this.#controller?.boundUsages() ?? []), ...this.#ownBoundUsages()],
    });
    this.#verdict = new VerdictMetric(clock, (signal) => judgeAsBroker(environment, this.#broker, signal));
    this.#certificates = certificates;
    this.#security = new ListenerSecurity(config, certificates, (kind, fields, text) => clientWarnings.warn(kind, fields, text));
    this.#admission = new HttpAdmission(
      environment,
      clientWarnings,
      () => this.#broker,
      () => this.#controller,
    );
    this.#registry = new NodeRegistry(environment.host.clock, () => this.#broker);
    this.#api = new HttpApi(environment, () => this.#broker, this.#registry, this.#requestErrorLogger("http"));
    const onForeignProtocol = (peer: string): void =>
      clientWarnings.warn(
        "no gRPC",
        { peer },
        `The client at ${peer}, connected to grpc.listeners, does not speak gRPC, or uses TLS and this node has no certificate for it (ssl.keystore.location); the addresses for Kafka's clients are ${this.kafka.bootstrap.join(", ")} (listeners)`,
      );
    this.clients = new GrpcListeners(
      config,
      environment.host,
      () => this.#nodes.name, // the address to tell a node that dials the gRPC listener by mistake
      { onForeignProtocol, onFailed: this.#requestErrorLogger("grpc") },
      () => this.health().ready,
    );
    this.#formerCluster = new FormerCluster(environment.loaded, clock);
    this.#nodes = new NodeListeners({
      config,
      network,
      processId: environment.processId,
      formerCluster: this.#formerCluster,
      clusterId: () => environment.directory.clusterId ?? this.#controller?.clusterId ?? null,
      clientAddresses: () => this.clients.bootstrap,
      onOtherCluster: (peer, text) => clientWarnings.warn("another cluster", { peer }, text),
      onUnsecuredPeer: (peer, text) => clientWarnings.warn("unsecured node", { peer }, text),
      onFailed: this.#requestErrorLogger("node"),
    });
  }

  /** Starts all parts. If one fails, stops those that have started, then throws. */
  static async start(environment: NodeEnvironment, inspector: NodeInspector): Promise<NodeComponents> {
    const { host, loaded, logger } = environment;
    const certificates = await Certificates.open(loaded.config, securedListeners(loaded.config), host, logger);
    const components = new NodeComponents(environment, certificates);
    components.#cleanups.push(async () => components.#closeTimers());
    try {
      await components.#start(inspector);
      return components;
    } catch (error) {
      for (const end of components.#cleanups.reverse())
        await end().catch((cause: unknown) =>
          environment.logger.error(
            { err: cause },
            "The node failed to start, and one of the components that had already started could not be stopped",
          ),
        );
      throw error;
    }
  }

  get httpAddress(): Address | null {
    return this.#http?.address ?? null;
  }

  get schemaRegistry(): string | null {
    const { loaded, host } = this.#environment;
    const { httpSecurityProtocol, processRoles } = loaded.config;
    const scope = httpApiScope(loaded);
    const urlOf = (address: Address): string =>
      `${speaksTls(httpSecurityProtocol) ? "https" : "http"}://${formatAddress(reachableAddress(address, host.network.hostName))}`;
    const [own] = this.#registryListeners;
    if (own !== undefined) return urlOf(own.address);
    if (this.#http === null || scope === "false" || !processRoles.includes("broker")) return null;
    const { address } = this.#http;
    return urlOf(scope === "local" && !isLoopback(address.host) ? { ...address, host: "localhost" } : address) + REGISTRY_PATH;
  }

  health(): Health {
    return healthOf(this.#starting, this.#controller, this.#broker);
  }

  /** The current values of the node's metrics. */
  samples(): Metric[] {
    return [
      ...(this.#broker?.samples() ?? []),
      ...(this.#controller?.samples() ?? []),
      ...this.#certificates.samples(),
      ...this.#registry.samples(),
      ...this.#boundWatch.samples(),
    ];
  }

  /**
   * Shuts all parts down gracefully. The order is:
   * 1. The broker hands over the leadership of its partitions, while clients are still served.
   * 2. The clients are disconnected, and the broker stops.
   * 3. The controller hands over its Raft leadership and stops. It must outlive the broker, which announces its shutdown to the
   *    controllers.
   * 4. The listeners for other nodes and for HTTP close. The earlier steps need them.
   * @param timeoutMs for the whole shutdown
   */
  async close(timeoutMs: number): Promise<void> {
    this.#closeTimers();
    const { clock } = this.#environment.host;
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    const leftMs = (): number => Math.max(0, deadlineMs - clock.monotonicMs());
    await this.#broker?.resign(deadlineMs);
    await Promise.all([this.#api.close(), this.#registry.close()]);
    const brokerClosed = await Promise.allSettled([
      this.clients.close(leftMs()),
      this.kafka.close(leftMs()),
      this.#broker?.shutdown(deadlineMs),
    ]);
    const controllerClosed = await Promise.allSettled([this.#controller?.close()]);
    const listeners = await Promise.allSettled([
      this.#nodes.close(Math.min(NODE_LISTENER_GRACE_MS, leftMs())),
      this.#http?.close(),
      ...this.#registryListeners.map((each) => each.close()),
    ]);
    const failed = [...brokerClosed, ...controllerClosed, ...listeners].find((end) => end.status === "rejected");
    if (failed) throw failed.reason;
  }

  /**
   * Stops all parts after a failure. Clients and other nodes must notice at once, so the listeners close first. The broker and the
   * controller stop concurrently, and a broken disk may delay them.
   */
  async abandon(cause: Error): Promise<void> {
    this.#closeTimers();
    this.#broker?.fail(cause);
    void Promise.allSettled([this.#api.close(), this.#registry.close()]);
    const listeners = Promise.allSettled([
      this.clients.close(0),
      this.kafka.close(0),
      this.#nodes.close(0),
      this.#http?.close(),
      ...this.#registryListeners.map((each) => each.close()),
    ]);
    const roles = await Promise.allSettled([this.#broker?.shutdown(), this.#controller?.close({ handOver: false })]);
    const failed = [...(await listeners), ...roles].find((end) => end.status === "rejected");
    if (failed) throw failed.reason;
  }

  /** The usage of each of this node's own bounds, without those of the cluster. A bound whose limit is unknown is left out. */
  #ownBoundUsages(): BoundUsage[] {
    const usages = [...(this.#sockets?.usages() ?? []), ...(this.#broker?.boundUsages() ?? [])];
    if (this.#memory) usages.push(this.#memory.usage);
    return usages.filter(({ limit }) => Number.isFinite(limit));
  }

  /** Stops the timers that read certificates and keys again, and that watch the memory and other limits. */
  #closeTimers(): void {
    this.#certificates.close();
    this.#admission.close();
    this.#memory?.close();
    this.#boundWatch.close();
    this.#verdict.close();
  }

  async #start(inspector: NodeInspector): Promise<void> {
    const { host, loaded, fatal, directory } = this.#environment;
    const { processRoles, httpListeners, nodeListeners } = loaded.config;
    // The listeners open first, so that a port in use is found before anything else starts, and `/readyz` can say that the node is
    // starting.
    const http = await openHttp(
      httpListeners[0],
      {
        hostNames: hostNames(loaded.config, host.network.hostName),
        origins: loaded.config.httpApiOrigins,
        health: () => this.health(),
        samples: async () => [await this.#verdict.sample(), this.#verdict.sampleSchedules(), ...this.samples()],
        refusal: (client) => this.#admission.refusal(client), // why the client may not read metrics; null if it may
        onError: this.#requestErrorLogger("http"),
        api: this.#api,
      },
      this.#security.forOttlaListener("http"),
    );
    this.#http = http;
    if (http) this.#cleanups.push(() => http.close());
    if (processRoles.includes("broker"))
      for (const [, at] of inOpeningOrder(loaded.config.schemaRegistryListeners)) await this.#openRegistryListener(at);
    // To save time, the other listeners open while the controller starts: loading the gRPC library then overlaps with waiting for the disk.
    const nodeListenersOpen = this.#registerCleanup(this.#nodes, this.#nodes.open(this.#security.forOttlaListener("node")));
    const clientListenersOpen = processRoles.includes("broker")
      ? Promise.all([
          this.#registerCleanup(this.clients, this.clients.open(this.#security.forOttlaListener("grpc"), this.#sockets?.gateFor("gRPC"))),
          this.#registerCleanup(
            this.kafka,
            this.kafka.open((name) => this.#security.forKafkaListener(name), this.#sockets?.gateFor("Kafka")),
          ),
        ])
      : Promise.resolve();
    // Prevents an unhandled rejection if a listener fails before the promise is awaited below.
    clientListenersOpen.catch(() => {});
    // A port picked by the system is known only when the listener is open, and the controller needs it.
    if (nodeListeners.some(({ port }) => port === 0)) await nodeListenersOpen;
    // Resolves when the node has joined its cluster: the data directory has stored the cluster id, and the broker, if there is one, is
    // ready.
    let joined: Promise<void> = Promise.resolve();
    if (processRoles.includes("controller")) {
      const controller = await startController(this.#environment, this.#nodes, this.#security.nodeTls, this.#formerCluster);
      this.#controller = controller;
      this.#cleanups.push(() => controller.close());
      inspector.controller?.(controller);
      joined = controller.founded.then((clusterId) => directory.join(clusterId));
      joined.catch(() => {});
    }
    await Promise.all([nodeListenersOpen, clientListenersOpen]);
    this.#certificates.checkAdvertisedHosts(this.#advertisedHosts());
    if (processRoles.includes("broker")) {
      const listeners = { clients: this.clients, kafka: this.kafka, nodes: this.#nodes, http };
      const broker = await startBroker(this.#environment, listeners, this.#controller, this.#security.nodeTls, {
        certificateEndsMs: () => this.#certificates.earliestExpiryMs,
        nearLimits: () => nearLimits(this.#ownBoundUsages(), loaded.config.nodeId),
      });
      this.#broker = broker;
      this.clients.serve(this.#api.services);
      this.#cleanups.push(() => broker.shutdown());
      inspector.broker?.(broker);
      inspector.registry?.({
        handle: (request, response, client) => this.#api.handleRegistry(request, response, client),
        makeLenient: () => void (this.#registry.isLenient = true),
        close: () => this.#registry.close(),
      });
      joined = Promise.all([joined, broker.ready]).then(() => this.#storeClusterId(broker));
    }
    this.#starting = false;
    await this.#logWhileWaiting(fatal.race(joined));
    this.#cleanups = [];
  }

  async #openRegistryListener(at: Address): Promise<void> {
    const { host, loaded } = this.#environment;
    const given = [at.host, ...loaded.config.schemaRegistryHostNames].map((name) => name.toLowerCase());
    const context = {
      hostNames: [...hostNames(loaded.config, host.network.hostName), ...given],
      onError: this.#requestErrorLogger("registry"),
      api: this.#api,
    };
    const listener = await HttpListener.openRegistry(at, context, this.#security.forOttlaListener("http")).catch((error: unknown) => {
      throw cannotListen(error, "schema.registry.listeners");
    });
    this.#registryListeners.push(listener);
    this.#cleanups.push(() => listener.close());
  }

  /** Returns a function that logs the unexpected error of a single request. Such an error does not stop the node. */
  #requestErrorLogger(listener: string): (error: unknown) => void {
    return (error) => this.#environment.logger.error({ err: error, listener }, `A request to the ${listener} listener failed unexpectedly`);
  }

  /** The advertised addresses of the listeners that require TLS. */
  #advertisedHosts(): AdvertisedHost[] {
    const { config } = this.#environment.loaded;
    const requiresTls = securedListeners(config);
    const forClients = config.processRoles.includes("broker")
      ? [...this.clients.endpoints().map(({ host }) => ({ listener: "grpc", host })), ...this.kafka.endpoints()]
      : [];
    return [{ listener: "node", host: this.#nodes.address.host }, ...forClients].filter(({ listener }) => requiresTls.get(listener));
  }

  async #storeClusterId({ clusterId }: Broker): Promise<void> {
    const { loaded, directory } = this.#environment;
    if (clusterId === null) throw new Error(`Node ${loaded.config.nodeId} registered, but the metadata has no cluster id`);
    await directory.join(clusterId);
  }

  /** Registers the cleanup of a listener that is still opening.
   * @returns `opening` */
  #registerCleanup(listener: GrpcListeners | KafkaListeners | NodeListeners, opening: Promise<void>): Promise<void> {
    opening.catch(() => {});
    this.#cleanups.push(async () => {
      // Waits for the open to finish: a listener that is closed while it is still opening would stay open.
      await opening.catch(() => {});
      await listener.close(0);
    });
    return opening;
  }

  /** Logs what the node waits for until it serves. It may wait for other nodes indefinitely, and the log must say why. */
  async #logWhileWaiting(serving: Promise<void>): Promise<void> {
    const { host, loaded, logger } = this.#environment;
    const logLater = (): Timer =>
      host.clock.after(WAITING_LOG_INTERVAL_MS, () => {
        const { reasons } = this.health();
        logger.warn({ reasons }, `Node ${loaded.config.nodeId} is not ready yet: ${reasons.join("; ")}`);
        timer = logLater();
      });
    let timer = logLater();
    try {
      await serving;
    } finally {
      timer.cancel();
    }
  }
}

/** The host names that the settings give this node, and that of its machine. */
function hostNames(config: NodeConfig, machine: string): string[] {
  const { listeners, advertisedListeners, grpcListeners, grpcAdvertisedListeners, nodeListeners, nodeAdvertisedListeners } = config;
  const addresses = [listeners, advertisedListeners, grpcListeners, grpcAdvertisedListeners, nodeListeners, nodeAdvertisedListeners].flat();
  return [machine, ...addresses.map((address) => address.host)].map((name) => name.toLowerCase());
}

async function openHttp(
  at: Parameters<typeof HttpListener.open>[0] | undefined,
  options: Parameters<typeof HttpListener.open>[1],
  tls: Parameters<typeof HttpListener.open>[2],
): Promise<HttpListener | null> {
  if (!at) return null;
  try {
    return await HttpListener.open(at, options, tls);
  } catch (error) {
    throw cannotListen(error, "http.listeners");
  }
}
