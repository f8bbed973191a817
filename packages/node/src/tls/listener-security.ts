import type { DialTls, ListenTls } from "@ottla/host";
import { clientAuthOf, type NodeConfig, speaksTls } from "@ottla/settings";
import type { Certificates } from "./certificates.ts";
import type { Keystore } from "./keystore.ts";

/** Logs a warning about a peer. A peer can cause any number of them, so each kind is rate-limited. */
export type WarnOfPeer = (kind: string, fields: object, text: string) => void;

/** How nodes speak TLS with each other. */
export interface NodeTls {
  /** The TLS options for connections that this node opens to other nodes. */
  readonly dial: DialTls;
  /**
   * Whether a peer without TLS, or without a valid node certificate, is refused. With `node.security.protocol=PLAINTEXT` such peers are
   * accepted, so that a cluster can change to TLS node by node.
   */
  readonly required: boolean;
  readonly warn: WarnOfPeer;
}

/**
 * The listeners that may have a certificate, by their names in settings. The value is true if the listener must have one. Ottla's own
 * listeners are always included, and those for Kafka's clients only if they speak TLS.
 */
export function securedListeners(config: NodeConfig): Map<string, boolean> {
  const kafka = config.listeners.flatMap(({ name }) => {
    const protocol = config.listenerSecurityProtocolMap.get(name);
    return protocol !== undefined && speaksTls(protocol) ? [[name, true] as const] : [];
  });
  return new Map([...Object.entries(ownProtocols(config)).map(([name, protocol]) => [name, speaksTls(protocol)] as const), ...kafka]);
}

/** The security protocols of Ottla's own listeners (all but those for Kafka's clients), by their names in settings. */
function ownProtocols({ grpcSecurityProtocol, httpSecurityProtocol, nodeSecurityProtocol }: NodeConfig) {
  return { grpc: grpcSecurityProtocol, http: httpSecurityProtocol, node: nodeSecurityProtocol };
}

/** How each listener of a node speaks TLS. */
export class ListenerSecurity {
  readonly #config: NodeConfig;
  readonly #certificates: Certificates;
  readonly #warn: WarnOfPeer;

  constructor(config: NodeConfig, certificates: Certificates, warn: WarnOfPeer) {
    this.#config = config;
    this.#certificates = certificates;
    this.#warn = warn;
  }

  /** @param name the listener's name in the setting `listeners`
   * @returns undefined for a listener without TLS */
  forKafkaListener(name: string): ListenTls | undefined {
    const protocol = this.#config.listenerSecurityProtocolMap.get(name);
    return protocol !== undefined && speaksTls(protocol) ? this.#listenTls(name, { plainToo: false }) : undefined;
  }

  /**
   * Each of Ottla's own listeners accepts TLS if it has a certificate. Until its security protocol requires TLS, it accepts plain
   * connections too, so that clients can change to TLS one by one.
   * @returns undefined for a listener without TLS
   */
  forOttlaListener(name: "grpc" | "http" | "node"): ListenTls | undefined {
    return this.#listenTls(name, { plainToo: !speaksTls(ownProtocols(this.#config)[name]) });
  }

  /** The TLS options for dialling other nodes; null if this node dials them in plaintext. */
  get nodeTls(): NodeTls | null {
    const keystore = this.#certificates.of("node");
    // Without a truststore, this node cannot verify the certificates of other nodes.
    if (keystore === null || keystore.keys.ca === undefined) return null;
    return {
      dial: { keys: () => keystore.keys, ...closeOnRevocation(keystore) },
      required: speaksTls(this.#config.nodeSecurityProtocol),
      warn: this.#warn,
    };
  }

  /** @param options.plainToo whether the listener also accepts connections without TLS
   * @returns undefined if the listener has no certificate */
  #listenTls(name: string, { plainToo }: { plainToo: boolean }): ListenTls | undefined {
    const keystore = this.#certificates.of(name);
    if (keystore === null) return undefined;
    return {
      keys: () => keystore.keys,
      ...closeOnRevocation(keystore),
      // Without a truststore (`ca`), ask for no client certificate: any certificate that a public CA has signed would pass verification.
      clientCertificate: keystore.keys.ca === undefined ? "none" : this.#clientCertificate(name, plainToo),
      plainToo,
      onFailed: (peer, why) =>
        // The start of the reason is part of the kind, so that each reason is rate-limited separately.
        this.#warn(
          `tls ${name} ${why.slice(0, 30)}`,
          { peer, listener: name },
          `The connection of ${peer} to the listener ${name} is refused: ${why}`,
        ),
    };
  }

  /** Whether a listener asks its clients for certificates. */
  #clientCertificate(name: string, plainToo: boolean): ListenTls["clientCertificate"] {
    // Nodes identify each other by their certificates. While plain connections are allowed, a node without a certificate is allowed too.
    if (name === "node") return plainToo ? "requested" : "required";
    const configured = clientAuthOf(this.#config, name);
    // Health probes have no certificate, so the handshake cannot require one. HttpAdmission requires it later, for requests for metrics.
    return name === "http" && configured === "required" ? "requested" : configured;
  }
}

/** The option that closes open connections once their certificates are revoked. */
function closeOnRevocation({ revocations }: Keystore): Pick<DialTls, "onCertified"> {
  return revocations === null ? {} : { onCertified: (connection) => revocations.watch(connection) };
}
