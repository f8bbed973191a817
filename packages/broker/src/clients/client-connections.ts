import { type FramedConnection, type Metric, type Service, type Timer, coalescedTimer } from "@ottla/host";
import { configOfListener } from "@ottla/settings";
import { RequestMetrics } from "../metrics/requests.ts";
import type { ClientLoad } from "../metrics/samples.ts";
import type { ComponentsWithoutBudgets } from "../operations/components.ts";
import { newSlowClients } from "../operations/records/fetch-size.ts";
import { Operations } from "../operations.ts";
import { AuthenticationFailed } from "../authentication/failure.ts";
import { SaslSession } from "../authentication/sasl-session.ts";
import { Budget } from "../budget.ts";
import { ClientConnection } from "./client-connection.ts";
import type { ClientIdentity, ClientProtocol, Transport } from "./client-protocol.ts";
import { FairScheduler } from "./fair-scheduler.ts";
import { grpcServices } from "./grpc/grpc-services.ts";
import type { KafkaComponents } from "./kafka/api.ts";
import { authenticate } from "./kafka/authenticate.ts";
import { kafkaApis } from "./kafka/apis.ts";
import type { KafkaAcceptor } from "./kafka/kafka-acceptor.ts";
import { kafkaProtocol } from "./kafka/kafka-protocol.ts";
import { LateRequests } from "./kafka/late-requests.ts";
import { KafkajsClients } from "./kafkajs/kafkajs-clients.ts";
import { ClientQuota, PERCENT_MS } from "./quotas/client-quota.ts";
import { QuotaUsage } from "./quotas/rates.ts";
import type { SharedByClients } from "./shared-by-clients.ts";

/** How often connections are checked for clients that are idle or have stopped reading or sending. */
const CHECK_EVERY_MS = 1000;
/** Small fetches may use a sixteenth on top of the memory for responses. */
const SMALL_FETCH_MEMORY_DIVISOR = 16;
/** Small requests that write no records may use an eighth on top of the memory for requests. */
const SMALL_REQUEST_MEMORY_DIVISOR = 8;
/** Requests from other brokers have separate memory, half as large as the memory for the requests of clients. */
const FORWARDED_REQUEST_MEMORY_DIVISOR = 2;

/** The budgets, metrics and quotas that all connections of a broker have in common. */
function sharedByClients({ config, clock, logger, image }: ComponentsWithoutBudgets): SharedByClients {
  return {
    clock,
    logger,
    metrics: new RequestMetrics(),
    scheduler: new FairScheduler(clock),
    requestBytes: new Budget(config.queuedMaxRequestBytes),
    smallRequestBytes: new Budget(Math.ceil(config.queuedMaxRequestBytes / SMALL_REQUEST_MEMORY_DIVISOR)),
    forwardedRequestBytes: new Budget(Math.ceil(config.queuedMaxRequestBytes / FORWARDED_REQUEST_MEMORY_DIVISOR)),
    requestSlots: new Budget(config.queuedMaxRequests),
    answerBytes: new Budget(config.queuedMaxRequestBytes),
    smallFetchBytes: new Budget(Math.ceil(config.queuedMaxRequestBytes / SMALL_FETCH_MEMORY_DIVISOR)),
    slowClients: newSlowClients(),
    maxIdleMs: config.connectionsMaxIdleMs,
    image,
    rates: new QuotaUsage(clock),
  };
}

/** The connections of all clients, those that speak gRPC and those that speak Kafka's protocol. */
export class ClientConnections {
  /** The services for clients at the node's gRPC listeners. */
  readonly services: readonly Service[];
  /** The services at node.listeners, through which other brokers relay the requests of their own clients. */
  readonly relayedServices: readonly Service[];
  readonly #shared: SharedByClients;
  readonly #acceptor: KafkaAcceptor;
  /** What the handlers of Kafka's requests need. */
  readonly #broker: KafkaComponents;
  readonly #kafka: ClientProtocol;
  /** Connections of Kafka clients that have not finished their authentication. */
  readonly #unauthenticated = new Set<Pick<Transport, "close">>();
  readonly #connections = new Set<ClientConnection>();
  #timer: Timer | null = null;
  #closed = false;

  /**
   * @param brokerComponents the components of the broker; the memory budgets for responses are created here and added to them
   * @param clusterId returns the cluster id, or in `notYet` why the broker cannot serve clients, such as "is starting"
   */
  constructor(brokerComponents: ComponentsWithoutBudgets, acceptor: KafkaAcceptor, clusterId: () => string | { readonly notYet: string }) {
    this.#shared = sharedByClients(brokerComponents);
    this.#acceptor = acceptor;
    const { metrics, answerBytes, smallFetchBytes } = this.#shared;
    const components = { ...brokerComponents, answerBytes, smallFetchBytes };
    const operations = new Operations(components);
    const { clientWarnings, arrivingBytes } = acceptor;
    const lateRequests = new LateRequests(components.clock);
    this.#broker = {
      operations,
      metrics,
      components,
      clientWarnings,
      lateRequests,
      kafkajs: new KafkajsClients({ operations, metrics, components }, clientWarnings),
      apis: kafkaApis(components),
    };
    this.#kafka = kafkaProtocol(this.#broker, arrivingBytes);
    const { forDirectClients, forRelayedClients } = grpcServices(
      { operations, metrics, components },
      {
        clusterId: () => (this.#closed ? { notYet: "is stopping" } : clusterId()),
        serve: (...client) => this.#serve(...client),
      },
    );
    this.services = forDirectClients;
    this.relayedServices = forRelayedClients;
    components.authentication.watchCredentials(() => this.#drainRevoked());
  }

  get load(): ClientLoad {
    const all = this.#connections.size;
    const kafkaConnections = [...this.#connections].filter(({ protocol }) => protocol === this.#kafka).length;
    const { requestBytes, smallRequestBytes, forwardedRequestBytes, answerBytes, smallFetchBytes } = this.#shared;
    return {
      sessions: all - kafkaConnections,
      kafkaConnections,
      requestBytes: requestBytes.used + smallRequestBytes.used + forwardedRequestBytes.used,
      answerBytes: answerBytes.used + smallFetchBytes.used,
    };
  }

  /** Charges a client's quota for processor time that was spent for it outside of its requests, for example to search records.
   * @returns for how many milliseconds the client should pause */
  countWork(client: Pick<ClientIdentity, "principal" | "kafkaPrincipal" | "clientId">, ms: number): number {
    const { clock, image, rates, answerBytes } = this.#shared;
    const quota = new ClientQuota({ answerBytes, clock, image, rates, client: () => client });
    // The unit of this quota is one percent of a second, which is PERCENT_MS (10 ms).
    quota.charge("request_percentage", ms / PERCENT_MS);
    return quota.pauseMs;
  }

  /** The current values of the metrics of requests and quotas. */
  samples(): Metric[] {
    return [...this.#shared.metrics.samples(), ...this.#shared.rates.samples()];
  }

  /**
   * Begins to serve Kafka clients, first those that already wait. gRPC clients need no such call: their sessions are refused until the
   * broker is ready, and they try again.
   */
  open(): void {
    if (!this.#closed) this.#broker.kafkajs.open();
    this.#acceptor.serve((listener, connection) => {
      if (this.#closed) return connection.close();
      return this.#usesSasl(listener) ? this.#serveWithSasl(listener, connection) : this.#serveWithoutSasl(listener, connection);
    });
  }

  /** Serves a client of a listener without SASL, which is authenticated by its certificate or not at all. */
  #serveWithoutSasl(listener: string, connection: FramedConnection): void {
    const { peer, remote, certificate, local: dialled } = connection;
    try {
      const identity = this.#broker.components.authentication.identifyByCertificate(certificate, { peer, host: remote.host, listener });
      const { principal = null, kafkaPrincipal } = identity ?? {};
      this.#serve(this.#kafka, connection, { principal, kafkaPrincipal, authSession: null, listener, clientId: "", dialled });
    } catch (error) {
      if (!(error instanceof AuthenticationFailed)) throw error;
      connection.close();
    }
  }

  /** Accepts no more requests, answers those in flight, then closes every connection. */
  async drain(): Promise<void> {
    this.#closed = true;
    this.#closeUnauthenticated();
    await this.#broker.kafkajs.letConsumersLeave(this.#connections);
    await Promise.all([...this.#connections].map((connection) => connection.drain()));
  }

  /** Closes every connection, even with requests in flight. */
  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    this.#broker.kafkajs.close();
    this.#closeUnauthenticated();
    for (const connection of this.#connections) connection.close();
  }

  /**
   * Closes the connections whose login is revoked without waiting for their next request, because a waiting fetch would still get new
   * records. Requests in flight are answered, so a client whose password is still right reconnects without having to repeat a write.
   */
  #drainRevoked(): void {
    for (const connection of this.#connections) if (connection.authSession?.isRevoked()) void connection.drain();
  }

  #closeUnauthenticated(): void {
    this.#broker.components.authentication.close();
    for (const client of this.#unauthenticated) client.close();
  }

  #usesSasl(listener: string): boolean {
    return this.#broker.components.config.listenerSecurityProtocolMap.get(listener)?.startsWith("SASL_") === true;
  }

  /** Serves a client once it has authenticated by SASL. */
  async #serveWithSasl(listener: string, connection: FramedConnection): Promise<void> {
    const { config, clock, authentication } = this.#broker.components;
    const { peer, local: dialled, closed } = connection;
    const client = { peer, host: connection.remote.host, listener };
    const session = new SaslSession({
      authentication,
      clock,
      client,
      maxReauthMs: configOfListener(config, listener).connectionsMaxReauthMs,
    });
    this.#unauthenticated.add(connection);
    const admitted = await authenticate(this.#broker, connection, session, this.#acceptor.arrivingBytes);
    this.#unauthenticated.delete(connection);
    if (admitted === null || session.identity === null) return;
    // `authenticate` has read the frames of the SASL exchange. Serve the same connection, but read on from `admitted.frames`, the remaining
    // frames.
    const transport: Transport = {
      peer,
      closed,
      traffic: connection.traffic,
      frames: admitted.frames,
      get arriving() {
        return connection.arriving;
      },
      send: (frame) => connection.send(frame),
      close: (reason) => connection.close(reason),
    };
    const { principal, kafkaPrincipal } = session.identity;
    this.#serve(this.#kafka, transport, {
      principal,
      kafkaPrincipal,
      authSession: session,
      listener,
      clientId: admitted.clientId,
      softwareName: admitted.softwareName,
      apiVersionsVersion: admitted.apiVersionsVersion,
      dialled,
    });
  }

  #serve(protocol: ClientProtocol, transport: Transport, client: ClientIdentity): void {
    const connection = new ClientConnection(protocol, transport, client, this.#shared);
    this.#connections.add(connection);
    void connection.ended.then(() => this.#connections.delete(connection));
    this.#timer ??= this.#checkLater();
  }

  #checkLater(): Timer {
    const { clock } = this.#shared;
    return coalescedTimer(clock, CHECK_EVERY_MS, () => {
      const nowMs = clock.monotonicMs();
      for (const connection of this.#connections) connection.checkTimeouts(nowMs);
      this.#timer = this.#connections.size === 0 ? null : this.#checkLater();
    });
  }
}
