import { BlockList, isIP } from "node:net";
import { unescape } from "node:querystring";
import { ObjectStoreError } from "@ottla/runtime";
import { type Environment, variable } from "./address.ts";

export interface HttpProxy {
  /** Without the credentials. */
  readonly url: URL;
  /** The environment variable that names it. */
  readonly variable: string;
  /** What every request to the proxy carries: its credentials, if it has any. */
  readonly headers: Readonly<Record<string, string>>;
}

/**
 * A proxy would reach its own machine under these addresses: loopback, unspecified and link-local ones, and those of EC2's services on
 * IPv6. The metadata services that hand out credentials are among them.
 */
const LOCAL_RANGES = ["127.0.0.0/8", "0.0.0.0", "169.254.0.0/16", "::1", "::", "fe80::/10", "fd00:ec2::/32"];

/** The proxy through which the environment wants a server to be reached; null for a direct connection.
 * @throws ObjectStoreError if that variable is not the URL of an HTTP proxy */
export function chooseProxy(server: URL, environment: Environment): HttpProxy | null {
  const setting = eitherCase(environment, server.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY");
  if (setting === undefined) return null;
  const exceptions =
    eitherCase(environment, "NO_PROXY")
      ?.value.toLowerCase()
      .split(/[\s,]+/) ?? [];
  const host = hostOf(server).replace(/\.$/, "");
  const port = Number(server.port || (server.protocol === "https:" ? 443 : 80));
  return ["localhost", ...LOCAL_RANGES, ...exceptions].some((entry) => covers(entry, host, port)) ? null : parseProxy(setting);
}

export function hasHttpsProxy(environment: Environment): boolean {
  return eitherCase(environment, "HTTPS_PROXY") !== undefined;
}

/** The host as a socket wants it: an IPv6 address has no brackets. */
export function hostOf(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, "");
}

interface Setting {
  readonly name: string;
  readonly value: string;
}

/** Lower case wins, as in curl. */
function eitherCase(environment: Environment, upperCaseName: string): Setting | undefined {
  for (const name of [upperCaseName.toLowerCase(), upperCaseName]) {
    const value = variable(environment, name);
    if (value !== undefined) return { name, value };
  }
  return undefined;
}

/** Whether an entry of NO_PROXY applies. Other programs read the variable too, so an entry that makes no sense here is not an error. */
function covers(entry: string, host: string, port: number): boolean {
  const [, bracketed, plain, onlyPort] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(entry) ?? [];
  if (onlyPort !== undefined && Number(onlyPort) !== port) return false;
  const pattern = bracketed ?? plain ?? entry;
  if (pattern === "*") return true;
  if (isIP(host) !== 0) return isInRange(host, pattern);
  const domain = pattern.replace(/^\*?\.|\.$/g, "");
  return domain !== "" && (host === domain || host.endsWith(`.${domain}`));
}

/** @param range an address, with or without the length of a prefix */
function isInRange(address: string, range: string): boolean {
  const [, network = "", length] = /^([^/]+)(?:\/(\d+))?$/.exec(range) ?? [];
  const allBits = isIP(network) === 4 ? 32 : 128;
  const bits = Number(length ?? allBits);
  if (isIP(network) === 0 || bits > allBits) return false;
  const familyOf = (each: string): "ipv4" | "ipv6" => (isIP(each) === 4 ? "ipv4" : "ipv6");
  const list = new BlockList();
  list.addSubnet(network, bits, familyOf(network));
  return list.check(address, familyOf(address));
}

function parseProxy({ name, value }: Setting): HttpProxy {
  const text = value.includes("://") ? value : `http://${value}`;
  const url = URL.canParse(text) ? new URL(text) : null;
  // An unescaped "/", "?" or "#" in a password ends the host early, and a part of the credentials would then be printed as the host.
  if (url === null || !/^https?:$/.test(url.protocol) || `${url.pathname}${url.search}${url.hash}`.includes("@"))
    throw new ObjectStoreError(
      "refused",
      `Cannot use the proxy in ${name}: write it as http://host:port or https://host:port, and percent-encode a user and a password before the host; or add the object store's host to NO_PROXY`,
    );
  const credentials = Buffer.from(unescape(`${url.username}:${url.password}`)).toString("base64");
  const headers = url.username === "" && url.password === "" ? {} : { "proxy-authorization": `Basic ${credentials}` };
  return { url: new URL(url.origin), variable: name, headers };
}
