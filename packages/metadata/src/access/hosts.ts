import { WILDCARD } from "@ottla/protocol";
import ipaddr from "ipaddr.js";

type Address = ReturnType<typeof ipaddr.parse>;

/** The host of an ACL: an address and a prefix length in bits. */
export type Network = readonly [address: Address, prefixBits: number];

/** Reads an address, or a network such as 10.0.0.0/8 or fd00::/8. Returns null for any other text. */
export function parseNetwork(text: string): Network | null {
  const [host = "", bits, ...rest] = text.split("/");
  const address = parseAddress(host);
  if (address === null || rest.length > 0) return null;
  const length = address.toByteArray().length * 8;
  if (bits === undefined) return [address, length];
  return /^\d{1,3}$/.test(bits) && Number(bits) <= length ? [address, Number(bits)] : null;
}

/** Parses an IP address. An IPv4-mapped IPv6 address (::ffff:10.0.0.1) is returned as IPv4. */
export function parseAddress(text: string): Address | null {
  return ipaddr.IPv4.isValidFourPartDecimal(text) || (text.includes(":") && ipaddr.IPv6.isValid(text)) ? ipaddr.process(text) : null;
}

/** Whether the text is valid as the host of an ACL. */
export function isHost(text: string): boolean {
  return text === WILDCARD || parseNetwork(text) !== null;
}

export function contains([network, bits]: Network, address: Address): boolean {
  return address.kind() === network.kind() && address.match([network, bits]);
}

/** Whether the ACL host `wide` matches every address that the ACL host `narrow` matches. */
export function coversHost(wide: string, narrow: string): boolean {
  if (wide === WILDCARD || wide === narrow) return true;
  const [outer, inner] = [parseNetwork(wide), parseNetwork(narrow)];
  return outer !== null && inner !== null && outer[1] <= inner[1] && contains(outer, inner[0]);
}
