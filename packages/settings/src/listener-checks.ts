import { type SecurityProtocol, speaksTls } from "./listeners.ts";
import type { NodeConfig, NodeKey } from "./node-settings.ts";
import { clientAuthOf, configOfListener } from "./per-listener.ts";

interface CheckedListener {
  /** The listener's name, as NAME in `listener.name.NAME.ssl.…`. */
  readonly name: string;
  /** The setting under which problems with the listener's security protocol are reported. */
  readonly setting: NodeKey;
  readonly protocol: SecurityProtocol;
}

/** Checks that each listener has the certificates that its security protocol needs.
 * @param problem called for each invalid combination, with the setting to change */
export function checkListeners(config: NodeConfig, problem: (key: NodeKey, text: string) => void, warn: (text: string) => void): void {
  checkNames(config, problem);
  warnOfNoEffect(config, warn);
  for (const listener of listenersOf(config)) checkCertificates(listener, configOfListener(config, listener.name), problem);
}

/** The Kafka listeners, and Ottla's three other listeners: for gRPC clients, for other nodes, and for HTTP. */
function listenersOf(config: NodeConfig): CheckedListener[] {
  const kafka = config.listeners.map(({ name }): CheckedListener => ({
    name,
    setting: "listeners",
    protocol: config.listenerSecurityProtocolMap.get(name) ?? "PLAINTEXT",
  }));
  return [
    ...kafka,
    { name: "grpc", setting: "grpcSecurityProtocol", protocol: config.grpcSecurityProtocol },
    { name: "node", setting: "nodeSecurityProtocol", protocol: config.nodeSecurityProtocol },
    { name: "http", setting: "httpSecurityProtocol", protocol: config.httpSecurityProtocol },
  ];
}

/** Checks that each Kafka listener has a protocol, and that each advertised listener exists. */
function checkNames(config: NodeConfig, problem: (key: NodeKey, text: string) => void): void {
  const { listeners, advertisedListeners, listenerSecurityProtocolMap: protocols } = config;
  for (const { name } of listeners) {
    if (!protocols.has(name))
      problem(
        "listeners",
        `has the listener ${name}, but listener.security.protocol.map has no protocol for it; add ${name}:SSL or ${name}:PLAINTEXT there`,
      );
  }
  const advertisedOnly = advertisedListeners.find(({ name }) => !listeners.some((listener) => listener.name === name));
  if (advertisedOnly !== undefined)
    problem(
      "advertisedListeners",
      `has ${advertisedOnly.name}, which is not defined in listeners (${listeners.map(({ name }) => name).join(", ")})`,
    );
}

/** Warns of per-listener settings that name no listener, and of an ssl.client.auth that is ignored because the listener uses SASL. */
function warnOfNoEffect(config: NodeConfig, warn: (text: string) => void): void {
  const { listeners, ofListeners, sslClientAuth } = config;
  const names = [...listeners.map(({ name }) => name.toLowerCase()), "grpc", "http", "node"];
  for (const name of ofListeners.keys())
    if (!names.includes(name))
      warn(`listener.name.${name}.… has no effect, because no listener has this name; the listeners are ${names.join(", ")}`);
  // A SASL_SSL listener ignores the general ssl.client.auth: `clientAuthOf` returns "none" for it. That deserves no warning if "none" is
  // the listener's own setting.
  for (const { name } of listeners)
    if (
      sslClientAuth !== "none" &&
      clientAuthOf(config, name) === "none" &&
      ofListeners.get(name.toLowerCase())?.sslClientAuth === undefined
    )
      warn(
        `ssl.client.auth=${sslClientAuth} is ignored on the listener ${name}, whose clients authenticate with SASL; to ask them for certificates too, set listener.name.${name.toLowerCase()}.ssl.client.auth`,
      );
}

/** Checks that a TLS listener has a certificate, and a CA if it verifies its peers. `config` includes the listener's own settings. */
function checkCertificates(
  { name, setting, protocol }: CheckedListener,
  config: NodeConfig,
  problem: (key: NodeKey, text: string) => void,
): void {
  const usesProtocol = `makes the listener ${name} use ${protocol}`;
  if (!speaksTls(protocol)) return;
  // If the listener has settings of its own, the advice names the per-listener form of the setting.
  const prefix = config.ofListeners.has(name.toLowerCase()) ? `listener.name.${name.toLowerCase()}.` : "";
  if (config.sslKeystoreLocation === "" && config.sslKeystoreCertificateChain === "")
    problem(
      setting,
      `${usesProtocol}, which requires a certificate; set ${prefix}ssl.keystore.location (\`ottla cert\` creates certificates)`,
    );
  // Nodes always verify each other's certificates, whatever ssl.client.auth says.
  const checksPeerCertificates = name === "node" || clientAuthOf(config, name) !== "none";
  if (checksPeerCertificates && config.sslTruststoreLocation === "" && config.sslTruststoreCertificates === "")
    problem(
      setting,
      `${usesProtocol} and check certificates, which requires the certificate of their CA; set ${prefix}ssl.truststore.location`,
    );
}
