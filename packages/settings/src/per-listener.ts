import type { SecurityProtocol } from "./listeners.ts";
import { saslSettings } from "./node/sasl.ts";
import { tlsSettings } from "./node/tls.ts";
import type { NodeConfig } from "./node-settings.ts";
import { dottedName, type Setting, type ValuesOf } from "./setting.ts";

/** The settings that can also be set per listener: `listener.name.external.ssl.keystore.location`. */
const { saslEnabledMechanisms, connectionsMaxReauthMs } = saslSettings;
const listenerSettings = { ...tlsSettings, saslEnabledMechanisms, connectionsMaxReauthMs } as const;

export type ListenerSettings = Partial<ValuesOf<typeof listenerSettings>>;

const PREFIX = "listener.name.";
const byName: ReadonlyMap<string, { key: keyof ListenerSettings; setting: Setting<unknown> }> = new Map(
  (Object.entries(listenerSettings) as [keyof ListenerSettings, Setting<unknown>][]).map(([key, setting]) => [
    dottedName(key),
    { key, setting },
  ]),
);

export interface ListenerSetting {
  /** In lower case, as in Kafka. */
  readonly listener: string;
  readonly key: keyof ListenerSettings;
  readonly setting: Setting<unknown>;
}

/** Splits `listener.name.NAME.SETTING` into the listener and the setting; null for any other name. */
export function listenerSetting(name: string): ListenerSetting | null {
  if (!name.startsWith(PREFIX)) return null;
  // The name of a listener may contain dots, so each dot is tried until the rest of the name is a known setting.
  for (let dot = name.indexOf(".", PREFIX.length); dot !== -1; dot = name.indexOf(".", dot + 1)) {
    const found = byName.get(name.slice(dot + 1));
    if (found !== undefined) return { listener: name.slice(PREFIX.length, dot).toLowerCase(), ...found };
  }
  return null;
}

/**
 * Finds the listener that an environment variable refers to. The variable's underscores were read as dots, so the listener SASL_SSL arrives
 * as `sasl.ssl`.
 * @returns its name in lower case; `written` if there is no such listener
 */
export function listenerOfVariable(written: string, listeners: readonly { readonly name: string }[]): string {
  const normalized = (name: string): string => name.toLowerCase().replace(/[._-]+/g, ".");
  return listeners.find(({ name }) => normalized(name) === normalized(written))?.name.toLowerCase() ?? written;
}

/**
 * Whether clients must present a certificate at a listener. As in Kafka, the general ssl.client.auth is ignored on SASL_SSL listeners,
 * because most SASL clients have no certificate; only the per-listener setting applies there (KIP-684).
 */
export function clientAuthOf(config: NodeConfig, name: string): NodeConfig["sslClientAuth"] {
  const own = config.ofListeners.get(name.toLowerCase())?.sslClientAuth;
  return own ?? (config.listenerSecurityProtocolMap.get(name) === "SASL_SSL" ? "none" : config.sslClientAuth);
}

/** Whether a listener rejects clients that have neither a password, nor a token, nor a certificate. */
export function requiresLogin(config: NodeConfig, { name, protocol }: { name: string; protocol: SecurityProtocol }): boolean {
  return protocol.startsWith("SASL_") || (protocol === "SSL" && clientAuthOf(config, name) === "required");
}

/** The node's configuration with the overrides of one listener applied.
 * @param name the name from `listeners`; Ottla's other listeners are called grpc, http and node */
export function configOfListener(config: NodeConfig, name: string): NodeConfig {
  const own = config.ofListeners.get(name.toLowerCase());
  return own === undefined ? config : { ...config, ...own };
}
