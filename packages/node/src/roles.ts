import { Broker, type BrokerOptions, type LogLevel } from "@ottla/broker";
import { Controller, UNKNOWN_NODE } from "@ottla/controller";
import { type Attributes, type Clock, createSessionPair, type Host, type Logger, type Session } from "@ottla/host";
import { services, version } from "@ottla/protocol";
import type { LoadedConfig } from "@ottla/settings";
import { dialNode, type Dialler } from "./cluster/dial.ts";
import type { FormerCluster } from "./cluster/former-cluster.ts";
import type { DataDirectory } from "./data-directory.ts";
import type { GrpcListeners } from "./listeners/grpc-listeners.ts";
import type { KafkaListeners } from "./listeners/kafka-listeners.ts";
import type { NodeListeners } from "./listeners/node-listeners.ts";
import type { FatalSignal } from "./fatal.ts";
import type { HttpListener } from "./http/http-listener.ts";
import { readTokenKeys } from "./http/read-token-keys.ts";
import type { NodeTls } from "./tls/listener-security.ts";

/** The dependencies that all parts of a node share. */
export interface NodeEnvironment {
  readonly host: Host;
  /** The node's settings, with the source of each. */
  readonly loaded: LoadedConfig;
  readonly logger: Logger;
  /** The level of `logger` and of its children. */
  readonly logLevel: LogLevel;
  /** `fatal.raise` reports an error after which the node must stop. */
  readonly fatal: FatalSignal;
  readonly directory: DataDirectory;
  /** Distinguishes this process from another one with the same node id. */
  readonly processId: string;
}

/** @param tls the TLS options between nodes; null for plaintext */
function diallerOf({ host, processId }: NodeEnvironment, tls: NodeTls | null): Dialler {
  return { network: host.network, clock: host.clock, processId, tls };
}

/** Starts the controller and serves it at the node listeners. */
export async function startController(
  environment: NodeEnvironment,
  listener: NodeListeners,
  tls: NodeTls | null,
  formerCluster: FormerCluster,
): Promise<Controller> {
  const { host, loaded, logger, fatal, directory } = environment;
  const { config } = loaded;
  const dialler = diallerOf(environment, tls);
  const controller = await Controller.start({
    host,
    config,
    nodeId: config.nodeId,
    directory: directory.controllerPath,
    clusterId: directory.clusterId,
    version,
    logger: logger.child({ part: "controller" }),
    onFatal: fatal.raise,
    nodeAddress: () => listener.address,
    whyNotFound: () => formerCluster.whyNotFound(),
    dial: ({ nodeId, address }, ...stream) => dialNode(dialler, address, nodeId === UNKNOWN_NODE ? null : nodeId, ...stream),
  });
  // A session is a stream of messages between two nodes. Its attributes are the key-value pairs of the handshake.
  const accept = (session: Session): Attributes => controller.accept(session);
  listener.serve([services.session, services.metadata, services.raft].map((name) => ({ name, accept })));
  return controller;
}

/** Starts the broker and serves it at the listeners for clients and for nodes. */
export async function startBroker(
  environment: NodeEnvironment,
  listeners: {
    readonly clients: GrpcListeners;
    readonly kafka: KafkaListeners;
    readonly nodes: NodeListeners;
    readonly http: HttpListener | null;
  },
  controller: Controller | null,
  tls: NodeTls | null,
  nodeFacts: Required<Pick<BrokerOptions, "certificateEndsMs" | "nearLimits">>,
): Promise<Broker> {
  const { host, loaded, logger, fatal, directory } = environment;
  const { config } = loaded;
  const dialler = diallerOf(environment, tls);
  const { clients, kafka, nodes, http } = listeners;
  const broker = await Broker.start({
    host,
    config,
    loaded,
    nodeId: config.nodeId,
    directory: directory.logPath,
    clusterId: directory.clusterId,
    version,
    logger: logger.child({ part: "broker" }),
    logLevel: environment.logLevel,
    onFatal: fatal.raise,
    kafka: kafka.acceptor,
    ...nodeFacts,
    readTokenKeys,
    endpoints: () => [
      ...clients.endpoints(),
      ...kafka.endpoints(),
      nodes.endpoint(),
      ...(http ? [http.endpoint(host.network.hostName)] : []),
    ],
    ownController:
      controller && (async (service, attributes) => connectToLocalController(host.clock, controller, config.nodeId, service, attributes)),
    // The broker is not ready until this process's controller has caught up with the quorum, at least to log entry `index`.
    // Returns the reason to keep waiting, or null.
    whyControllerBehind: (index) => controller?.whyBehind(index) ?? null,
    dialNode: (...to) => dialNode(dialler, ...to),
  });
  clients.serve(broker.services);
  nodes.serve(broker.nodeServices);
  return broker;
}

/**
 * Connects the broker to the controller in its own process. They exchange the same frames as with a remote controller, without a socket.
 */
function connectToLocalController(clock: Clock, controller: Controller, nodeId: number, service: string, attributes: Attributes): Session {
  const self = `node ${nodeId}`;
  const [dialling, accepting] = createSessionPair(service, attributes, {}, { dialling: self, accepting: self }, clock);
  controller.accept(accepting);
  return dialling;
}
