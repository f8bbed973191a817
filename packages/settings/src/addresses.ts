import type { Address } from "@ottla/runtime";
import { formatAddress } from "@ottla/protocol";
import { splitList } from "./setting-types.ts";
import { InvalidValue, type Setting, type Warn } from "./setting.ts";

export interface Voter {
  readonly nodeId: number;
  readonly address: Address;
}

interface AddressOptions {
  readonly default: readonly Address[];
  /** The listener names that are allowed before `://`. */
  readonly names: readonly string[];
  readonly use: "listen" | "advertise";
  readonly allowEmpty: boolean;
  readonly doc: string;
  readonly defaultText?: string;
}

/** A setting with a list of addresses: `host:port` or `NAME://host:port`, separated by commas. */
export function addresses(options: AddressOptions): Setting<readonly Address[]> {
  const minPort = options.use === "listen" ? 0 : 1;
  const allowed = `host:port (port ${minPort} to 65535, IPv6 in brackets as in [::1]:9093), optionally prefixed with ${options.names.map((name) => `${name}://`).join(" or ")}, separated by commas${options.allowEmpty ? ", or empty" : ""}`;
  return {
    type: "list",
    default: options.default,
    ...(options.defaultText === undefined ? {} : { defaultText: options.defaultText }),
    allowed,
    doc: options.doc,
    parse(text, warn) {
      const parsed = splitList(text).flatMap((entry) => parseEntry(entry, options, minPort, warn));
      const seen = new Set<string>();
      // Port 0 stands for any free port, so it may be repeated.
      for (const address of parsed.filter(({ port }) => port !== 0)) {
        if (seen.has(formatAddress(address))) throw new InvalidValue(`names ${formatAddress(address)} twice; remove one of them`);
        seen.add(formatAddress(address));
      }
      if (parsed.length === 0 && !options.allowEmpty) throw new InvalidValue(`must be ${allowed}`);
      return parsed;
    },
    format: (value) => value.map(formatAddress).join(","),
  };
}

function parseEntry(entry: string, options: AddressOptions, minPort: number, warn: Warn): Address[] {
  const named = /^([A-Za-z][A-Za-z0-9_-]*):\/\/(.*)$/.exec(entry);
  const [name, rest] = named === null ? [undefined, entry] : [named[1]?.toUpperCase(), named[2] ?? ""];
  if (name === "CONTROLLER") {
    warn(`the entry ${entry} is ignored: controllers are not reached through this listener`);
    return [];
  }
  if (name !== undefined && !options.names.includes(name)) {
    const protocolHint = /SSL|SASL|TLS|HTTPS/.test(name)
      ? `; the listener's security protocol is set by ${options.names[0]?.toLowerCase()}.security.protocol`
      : "";
    throw new InvalidValue(`has the listener name ${name}, which must be ${options.names.join(" or ")}${protocolHint}`);
  }
  return [parseEndpoint(rest, entry, options.use, minPort)];
}

/** Parses `host:port`. A listen address may omit the host, which means all interfaces.
 * @param whole the entry that contains the address, for the error text */
export function parseEndpoint(text: string, whole: string, use: "listen" | "advertise", minPort: number): Address {
  const address = parseAddress(text, whole, minPort);
  if (address.host !== "") return address;
  if (use === "advertise") throw new InvalidValue(`has no host in "${whole}"; specify the host that clients connect to`);
  return { host: "0.0.0.0", port: address.port };
}

function parseAddress(text: string, whole: string, minPort: number): Address {
  // Matches `[IPv6 address]:port` or `host:port`; the host may be empty.
  const match = /^(?:\[([0-9A-Fa-f:.%A-Za-z0-9]+)\]|([^:[\]/@\s]*)):(\d{1,5})$/.exec(text);
  if (match === null) {
    const colons = text.split(":").length - 1;
    const hint =
      colons > 1 && !text.includes("[")
        ? "; write an IPv6 address in brackets, as in [::1]:9093"
        : "; write host:port, such as 127.0.0.1:9093";
    throw new InvalidValue(`has the entry "${whole}", which is not host:port${hint}`);
  }
  const port = Number(match[3]);
  if (port < minPort || port > 65_535)
    throw new InvalidValue(`has port ${port} in "${whole}"; a port is a number from ${minPort} to 65535`);
  return { host: match[1] ?? match[2] ?? "", port };
}

/** A setting with a list of voters: `1@host:9095`, separated by commas. */
export function voters(options: { default: readonly Voter[]; defaultText: string; doc: string }): Setting<readonly Voter[]> {
  const allowed = "<node id>@host:port, such as 1@localhost:9095, separated by commas";
  return {
    type: "list",
    default: options.default,
    defaultText: options.defaultText,
    allowed,
    doc: options.doc,
    parse(text) {
      const parsed = splitList(text).map((entry) => {
        const match = /^(\d{1,10})@(.+)$/.exec(entry);
        const nodeId = Number(match?.[1]);
        if (match?.[2] === undefined || nodeId > 2_147_483_647) throw new InvalidValue(`has the entry "${entry}", which is not ${allowed}`);
        return { nodeId, address: parseAddress(match[2], entry, 1) };
      });
      if (parsed.length === 0) throw new InvalidValue(`must be ${allowed}`);
      const addressByNodeId = new Map<number, string>();
      const nodeIdByAddress = new Map<string, number>();
      for (const { nodeId, address } of parsed) {
        const hostAndPort = formatAddress(address);
        if (addressByNodeId.has(nodeId))
          throw new InvalidValue(
            `names node ${nodeId} twice, at ${addressByNodeId.get(nodeId)} and ${hostAndPort}; each voter needs its own id`,
          );
        if (nodeIdByAddress.has(hostAndPort))
          throw new InvalidValue(
            `has nodes ${nodeIdByAddress.get(hostAndPort)} and ${nodeId} both at ${hostAndPort}; each voter needs its own address`,
          );
        addressByNodeId.set(nodeId, hostAndPort);
        nodeIdByAddress.set(hostAndPort, nodeId);
      }
      return parsed;
    },
    format: (value) => value.map(({ nodeId, address }) => `${nodeId}@${formatAddress(address)}`).join(","),
  };
}
