// A login on one listener protects nothing while another listener of the node is open. So a listener whose protocol nobody has set follows
// the listeners whose protocol is set.
import type { Address } from "@ottla/runtime";
import { isLoopback } from "@ottla/protocol";
import { DEFAULT_NAME, type SecurityProtocol, speaksTls } from "./listeners.ts";
import type { NodeConfig, NodeKey } from "./node-settings.ts";
import { clientAuthOf, requiresLogin } from "./per-listener.ts";

/** A listener for clients. */
export interface ClientListener {
  /** As NAME in `listener.name.NAME.ssl.…`. */
  readonly name: string;
  readonly protocol: SecurityProtocol;
  readonly addresses: readonly Address[];
}

/** From the protocol that asks least of a client to the one that asks most. */
const BY_STRICTNESS: readonly SecurityProtocol[] = ["SASL_PLAINTEXT", "SASL_SSL", "SSL"];

/**
 * Makes each listener whose protocol is not set require a login, if another listener requires one. gRPC and the Kafka listener without a
 * name get that listener's protocol and TLS settings. HTTP and the listener for nodes keep their protocols, so that health checks and
 * metrics keep working, and are marked in `inheritsLogin`.
 * @param textOf the text of a setting as it was given; undefined if it is not set
 */
export function withDerivedSecurity(config: NodeConfig, textOf: (key: NodeKey) => string | undefined): NodeConfig {
  const isUnset = (key: NodeKey): boolean => textOf(key) === undefined;
  const login = loginListener(config);
  const model = login ?? encryptionModel(config);
  let derived = config;
  if (model !== undefined && isUnset("grpcSecurityProtocol")) {
    const { protocol, ofListeners } = follow(derived, "grpc", model);
    derived = { ...derived, ofListeners, grpcSecurityProtocol: protocol };
  }
  if (login === undefined) return derived;
  const namesPlaintext = /(^|,)\s*PLAINTEXT:\/\//i.test(textOf("listeners") ?? "");
  if (isUnset("listenerSecurityProtocolMap") && !namesPlaintext && config.listeners.some(({ name }) => name === DEFAULT_NAME)) {
    const { protocol, ofListeners } = follow(derived, DEFAULT_NAME, login);
    const listenerSecurityProtocolMap = new Map(config.listenerSecurityProtocolMap).set(DEFAULT_NAME, protocol);
    derived = { ...derived, ofListeners, listenerSecurityProtocolMap };
  }
  return { ...derived, inheritsLogin: { http: isUnset("httpSecurityProtocol"), node: isUnset("nodeSecurityProtocol") } };
}

/** The Kafka listeners, and then the listeners for gRPC and HTTP. */
export function clientListeners(config: NodeConfig): ClientListener[] {
  return [
    ...kafkaListeners(config),
    { name: "grpc", protocol: config.grpcSecurityProtocol, addresses: config.grpcListeners },
    { name: "http", protocol: config.httpSecurityProtocol, addresses: config.httpListeners },
  ];
}

/**
 * The listener whose login the others inherit; undefined if no listener requires one. Listeners on the network come before those on
 * loopback. Among them the least strict one counts, because a client can choose that one anyway.
 */
export function loginListener(config: NodeConfig): ClientListener | undefined {
  const withLogin = clientListeners(config).filter((each) => each.addresses.length > 0 && requiresLogin(config, each));
  return preferNetwork(withLogin).toSorted((a, b) => BY_STRICTNESS.indexOf(a.protocol) - BY_STRICTNESS.indexOf(b.protocol))[0];
}

/** If Kafka's clients must use TLS, gRPC clients on the network must too. */
function encryptionModel(config: NodeConfig): ClientListener | undefined {
  const kafka = preferNetwork(kafkaListeners(config));
  return isOnNetwork(config.grpcListeners) && kafka.every(({ protocol }) => speaksTls(protocol)) ? kafka[0] : undefined;
}

function kafkaListeners({ listeners, listenerSecurityProtocolMap: protocols }: NodeConfig): ClientListener[] {
  return listeners.map((each) => ({ name: each.name, protocol: protocols.get(each.name) ?? "PLAINTEXT", addresses: [each] }));
}

function preferNetwork(listeners: readonly ClientListener[]): readonly ClientListener[] {
  const reachable = listeners.filter(({ addresses }) => isOnNetwork(addresses));
  return reachable.length > 0 ? reachable : listeners;
}

export function isOnNetwork(addresses: readonly Address[]): boolean {
  return addresses.some(({ host }) => !isLoopback(host));
}

/** The protocol and the settings with which the listener `name` is as secure as `model`. Settings that it has of its own are kept. */
function follow(config: NodeConfig, name: string, model: ClientListener): { protocol: SecurityProtocol } & Pick<NodeConfig, "ofListeners"> {
  const own = config.ofListeners.get(name.toLowerCase());
  const hasOwnCertificate = (own?.sslKeystoreLocation ?? own?.sslKeystoreCertificateChain) !== undefined;
  const settings = {
    ...(!hasOwnCertificate && config.ofListeners.get(model.name.toLowerCase())),
    sslClientAuth: clientAuthOf(config, model.name),
    ...own,
  };
  // With SSL only a certificate is a login. If the listener's own settings ask for none, it needs SASL.
  const needsSasl = model.protocol === "SSL" && requiresLogin(config, model) && settings.sslClientAuth !== "required";
  return { protocol: needsSasl ? "SASL_SSL" : model.protocol, ofListeners: new Map(config.ofListeners).set(name.toLowerCase(), settings) };
}
