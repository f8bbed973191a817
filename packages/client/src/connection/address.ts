import type { Address } from "@ottla/runtime";
import { withoutCredentials } from "@ottla/protocol";
import { OptionError } from "../errors.ts";
import { describeValue } from "../options.ts";
import { traitsOf } from "../transport/traits.ts";
import type { Protocol } from "../transport/transport.ts";

const DEFAULT_PORT = traitsOf(null).defaultPort;

/**
 * Parses the client's `bootstrap` option. Each entry is `host:port`, `host` (port 9093, with the protocol `kafka` 9092) or `[::1]:port`.
 * @throws OptionError for an invalid entry, and for a value that the types rule out, such as `undefined` from an unset environment variable
 */
export function parseBootstrap(bootstrap: string | readonly string[], protocol: Protocol | null = null): readonly [Address, ...Address[]] {
  const given: unknown = bootstrap;
  if (given === undefined || given === null)
    throw new OptionError(
      "bootstrap",
      `The option bootstrap is missing (it is ${describeValue(given)}): give the address of a broker, such as "localhost:${DEFAULT_PORT}". If it comes from an environment variable, set that variable`,
    );
  // This comes before the split, because a password may contain a comma.
  const withSecret = [given].flat().find((each) => typeof each === "string" && withoutCredentials(each) !== each) as string | undefined;
  if (withSecret !== undefined)
    throw new OptionError(
      "bootstrap",
      `Cannot use bootstrap entry ${describeValue(withoutCredentials(withSecret))}: it must be host:port; give credentials as the options user and password`,
    );
  const entries = typeof given === "string" ? given.split(",") : Array.isArray(given) ? given : [given];
  const [first, ...rest] = entries.map((entry: unknown) => parseAddress(entry, traitsOf(protocol).defaultPort));
  if (first === undefined)
    throw new OptionError("bootstrap", `Cannot use bootstrap: []: name at least one broker, such as "localhost:${DEFAULT_PORT}"`);
  return [first, ...rest];
}

function parseAddress(entry: unknown, defaultPort: number): Address {
  const portOnly = /^\s*:?(\d{1,5})\s*$/.exec(String(entry))?.[1];
  if (portOnly !== undefined)
    throw new OptionError(
      "bootstrap",
      `Cannot use bootstrap entry ${describeValue(entry)}: it is a port without a host; give "localhost:${portOnly}"`,
    );
  const scheme = typeof entry === "string" ? /^\s*(\w+):\/\//.exec(entry)?.[1] : undefined;
  if (scheme !== undefined) {
    const needed = [...(/SSL$/i.test(scheme) ? ["tls: true"] : []), ...(/^SASL/i.test(scheme) ? ["user and password"] : [])];
    const instead = needed.length === 0 ? "" : `, and set ${needed.join(", ")}`;
    throw new OptionError(
      "bootstrap",
      `Cannot use bootstrap entry ${describeValue(entry)}: it must be host:port; leave out "${scheme}://"${instead}`,
    );
  }
  // The groups: 1 an IPv6 address in brackets, or 2 a host name or IPv4 address; 3 the optional port.
  const parts = typeof entry === "string" ? /^\s*(?:\[([0-9a-fA-F:.]+)\]|([^\s:[\]/]+))(?::(\d{1,5}))?\s*$/.exec(entry) : null;
  const host = parts?.[1] ?? parts?.[2];
  const port = parts?.[3] === undefined ? defaultPort : Number(parts[3]);
  if (host === undefined || port < 1 || port > 65_535) {
    throw new OptionError(
      "bootstrap",
      `Cannot use bootstrap entry ${describeValue(entry)}: it must be host:port with a port from 1 to 65535, such as "localhost:${DEFAULT_PORT}"`,
    );
  }
  return { host, port };
}
