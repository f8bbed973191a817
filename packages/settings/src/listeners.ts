import type { Address } from "@ottla/runtime";
import { formatAddress } from "@ottla/protocol";
import { parseEndpoint } from "./addresses.ts";
import { splitList } from "./setting-types.ts";
import { InvalidValue, type Setting, type Warn } from "./setting.ts";

/** A listener for Kafka's clients with its name. */
export interface NamedListener extends Address {
  readonly name: string;
}

/** The name of a listener whose entry has none. */
export const DEFAULT_NAME = "PLAINTEXT";

/** A setting with a list of listeners as in Kafka: `NAME://host:port`, separated by commas. An entry without a name is called PLAINTEXT. */
export function listeners(options: { use: "listen" | "advertise"; defaultText: string; doc: string }): Setting<readonly NamedListener[]> {
  const { use } = options;
  const minPort = use === "listen" ? 0 : 1;
  const allowed = `NAME://host:port (port ${minPort} to 65535, IPv6 in brackets), separated by commas, each with a unique name${use === "advertise" ? ", or empty" : ""}`;
  return {
    type: "list",
    default: [],
    defaultText: options.defaultText,
    allowed,
    doc: options.doc,
    parse(text, warn) {
      const parsed = splitList(text).flatMap((entry) => parseListener(entry, use, minPort, warn));
      rejectDuplicates(parsed, ({ name }) => name, "the listener name");
      rejectDuplicates(
        parsed.filter(({ port }) => port !== 0),
        (each) => formatAddress(each),
        "the address",
      );
      if (parsed.length === 0 && use === "listen") throw new InvalidValue(`must be ${allowed}`);
      return parsed;
    },
    format: (value) => value.map((each) => `${each.name}://${formatAddress(each)}`).join(","),
  };
}

function parseListener(entry: string, use: "listen" | "advertise", minPort: number, warn: Warn): NamedListener[] {
  const match = /^(?:([A-Za-z][A-Za-z0-9._-]*):\/\/)?(.*)$/.exec(entry);
  const name = (match?.[1] ?? DEFAULT_NAME).toUpperCase();
  if (name === "CONTROLLER") {
    warn(`the entry ${entry} is ignored: controllers are reached through node.listeners`);
    return [];
  }
  return [{ name, ...parseEndpoint(match?.[2] ?? "", entry, use, minPort) }];
}

function rejectDuplicates(parsed: readonly NamedListener[], key: (listener: NamedListener) => string, what: string): void {
  const seen = new Set<string>();
  for (const listener of parsed) {
    if (seen.has(key(listener))) throw new InvalidValue(`has ${what} ${key(listener)} twice; each listener needs its own`);
    seen.add(key(listener));
  }
}

/** The security protocol of a listener, as in Kafka. SSL is TLS; SASL is authentication with passwords or tokens. */
export type SecurityProtocol = (typeof SECURITY_PROTOCOLS)[number];
export const SECURITY_PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] as const;

export function speaksTls(protocol: SecurityProtocol): boolean {
  return protocol === "SSL" || protocol === "SASL_SSL";
}

/** A setting with the security protocol of each listener name: `NAME:PROTOCOL`, separated by commas. */
export function protocolMap(options: { doc: string }): Setting<ReadonlyMap<string, SecurityProtocol>> {
  const allowed = "NAME:PROTOCOL, separated by commas; the protocols are PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL";
  return {
    type: "list",
    default: new Map(SECURITY_PROTOCOLS.map((name) => [name, name])),
    allowed,
    doc: options.doc,
    parse(text) {
      const map = new Map<string, SecurityProtocol>();
      for (const entry of splitList(text)) {
        const match = /^([A-Za-z][A-Za-z0-9._-]*):([A-Za-z_]+)$/.exec(entry);
        const name = match?.[1]?.toUpperCase();
        const protocol = SECURITY_PROTOCOLS.find((each) => each === match?.[2]?.toUpperCase());
        if (name === undefined || protocol === undefined) throw new InvalidValue(`has the entry "${entry}", which is not ${allowed}`);
        if (map.has(name)) throw new InvalidValue(`names ${name} twice; remove one of them`);
        map.set(name, protocol);
      }
      return map;
    },
    format: (value) => [...value].map(([name, protocol]) => `${name}:${protocol}`).join(","),
  };
}
