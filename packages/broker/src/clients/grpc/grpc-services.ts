import { type Attributes, type Clock, type Service, sessionRejection } from "@ottla/host";
import { ProtocolError, services } from "@ottla/protocol";
import { configOfListener } from "@ottla/settings";
import { PROTOCOL_VERSIONS } from "../../versions.ts";
import type { Authentication } from "../../authentication/authentication.ts";
import type { Login } from "../../authentication/identity.ts";
import type { AuthSession, ClientIdentity, ClientProtocol, DiskUse, HandlerComponents, Transport } from "../client-protocol.ts";
import { call } from "./call.ts";
import { fetch } from "./fetch.ts";
import { dialledAddress, negotiateVersion, requireNode } from "./handshake.ts";
import { identify } from "./identify.ts";
import { produce } from "./produce.ts";
import { parseRelayedClient, relayedTransport } from "./relayed-client.ts";

/** What the gRPC services need from the part of the broker that manages client connections. A session is one gRPC stream of a client. */
export interface SessionHandling {
  /** The cluster id, or in `notYet` why the broker cannot serve clients: "is starting" or "is stopping". */
  clusterId(): string | { readonly notYet: string };
  /** Starts to serve the requests of an accepted session. */
  serve(protocol: ClientProtocol, transport: Transport, client: ClientIdentity): void;
}

/** Clients use one stream for produce, one for fetch and one for all other calls. */
interface GrpcServices {
  /** For clients that connect to this broker, at grpc.listeners. */
  readonly forDirectClients: readonly Service[];
  /** For clients that are connected to another broker, which relays their requests to node.listeners. */
  readonly forRelayedClients: readonly Service[];
}

/** The services of gRPC clients. Each accepts a session once the client is authenticated, and serves it with limits of its own. */
export function grpcServices(broker: HandlerComponents, { clusterId, serve }: SessionHandling): GrpcServices {
  const { nodeId, logger, clock, authentication, config } = broker.components;
  const { connectionsMaxReauthMs } = configOfListener(config, "grpc");
  const reauthMs = connectionsMaxReauthMs === 0 ? Infinity : connectionsMaxReauthMs;
  /** @param requestsMax the limit on the requests of one session that are in flight */
  const protocolWith = (requestsMax: number, diskUse: DiskUse, answer: ClientProtocol["answer"]): ClientProtocol => ({
    requestsMax: () => requestsMax,
    diskUse: () => diskUse,
    inOrder: false,
    largeFrameBudget: null, // no memory budget for requests that are being received: the gRPC transport limits that memory itself
    answer(frame, request) {
      if (request.connection.authSession?.hasEnded(request.arrivedMs))
        throw new ProtocolError(
          "NETWORK_EXCEPTION",
          "The session has ended: its token has expired, its password was changed, its user was deleted, or connections.max.reauth.ms has elapsed; connect again",
        );
      return answer(frame, request);
    },
    onRequestFailed({ context: { peer } }, error) {
      if (error instanceof ProtocolError) return { code: error.error, message: error.message };
      logger.error({ err: error, peer }, `A request of client ${peer} failed unexpectedly`);
      return { code: "INTERNAL", message: "The request failed unexpectedly; see the broker's log" };
    },
  });
  const protocols = {
    produce: protocolWith(1000, "writes", (frame, request) => produce(broker, frame, request)),
    fetch: protocolWith(100, "reads", (frame, request) => fetch(broker, frame, request)),
    call: protocolWith(100, "none", (frame, request) => call(broker, frame, request)),
  };

  const clusterIdOrReject = (): string => {
    const cluster = clusterId();
    if (typeof cluster === "string") return cluster;
    throw sessionRejection("BROKER_NOT_AVAILABLE", `Node ${nodeId} ${cluster.notYet}; try again or ask another node`);
  };
  /** Starts to serve a session.
   * @param login null if the client need not authenticate */
  const serveAs = (
    login: Login | null,
    protocol: ClientProtocol,
    transport: Transport,
    { clientId, dialled }: Pick<ClientIdentity, "clientId" | "dialled">,
  ): void => {
    // Only authentication by password or token can expire. Without an `authSession`, the client never has to authenticate again.
    const authSession =
      login === null || login.identity.proof === "certificate" ? null : authSessionOf(login, authentication, clock, reauthMs);
    const { principal = null, kafkaPrincipal } = login?.identity ?? {};
    serve(protocol, transport, { principal, kafkaPrincipal, authSession, listener: "GRPC", clientId, dialled });
  };
  /** The attributes that are sent to the client when its session is accepted. */
  const sessionAttributes = (version: number, cluster: string): Attributes => ({
    "ottla-protocol": String(version),
    "ottla-node-id": String(nodeId),
    "ottla-cluster-id": cluster,
  });

  const directService = (name: string, protocol: ClientProtocol): Service => ({
    name,
    accept(session) {
      const { attributes } = session;
      const version = negotiateVersion(attributes);
      // Refuses a client that meant to reach another node.
      requireNode(attributes, nodeId);
      const cluster = clusterIdOrReject();
      const acceptAs = (login: Login | null): Attributes => {
        serveAs(login, protocol, session, { clientId: attributes["ottla-client-id"] ?? "", dialled: dialledAddress(attributes) });
        return sessionAttributes(version, cluster);
      };
      const login = identify(authentication, session);
      return login instanceof Promise ? login.then(acceptAs) : acceptAs(login);
    },
  });
  const relayedService = (name: string, protocol: ClientProtocol): Service => ({
    name,
    accept(session) {
      const cluster = clusterIdOrReject();
      const { identity, clientId, peer } = parseRelayedClient(session.attributes);
      serveAs(identity && { identity }, protocol, relayedTransport(session, peer), { clientId, dialled: null });
      return sessionAttributes(PROTOCOL_VERSIONS.max, cluster);
    },
  });
  return {
    forDirectClients: [
      directService(services.produce, protocols.produce),
      directService(services.fetch, protocols.fetch),
      directService(services.call, protocols.call),
    ],
    forRelayedClients: [
      relayedService(services.relayedProduce, protocols.produce),
      relayedService(services.relayedFetch, protocols.fetch),
      relayedService(services.relayedCall, protocols.call),
    ],
  };
}

/** How long the authentication of a session is valid.
 * @param reauthMs after this time the client must authenticate again */
function authSessionOf(login: Login, authentication: Authentication, clock: Clock, reauthMs: number): AuthSession {
  const endsMs = clock.monotonicMs() + Math.min(reauthMs, login.identity.expiresMs - clock.wallMs());
  const isRevoked = (): boolean => authentication.isRevoked(login);
  return { isRevoked, hasEnded: (nowMs) => nowMs > endsMs || isRevoked() };
}
