import { type Address, type Attributes, sessionRejection } from "@ottla/host";
import { PROTOCOL_VERSIONS } from "../../versions.ts";

/** Picks the highest protocol version that both sides speak.
 * @throws NetworkError UNSUPPORTED_PROTOCOL when there is none; INVALID_REQUEST when the client names no versions */
export function negotiateVersion(attributes: Attributes): number {
  const text = attributes["ottla-protocol"] ?? "";
  const match = /^(\d{1,5})-(\d{1,5})$/.exec(text);
  if (match === null)
    throw sessionRejection(
      "INVALID_REQUEST",
      `The metadata ottla-protocol must be the range of supported versions as "min-max", such as "1-1"; it is "${text}"`,
    );
  const highest = Math.min(Number(match[2]), PROTOCOL_VERSIONS.max);
  if (highest >= Math.max(Number(match[1]), PROTOCOL_VERSIONS.min)) return highest;
  throw sessionRejection(
    "UNSUPPORTED_PROTOCOL",
    `The client speaks versions ${text} of the protocol, but this node speaks ${PROTOCOL_VERSIONS.min}-${PROTOCOL_VERSIONS.max}`,
  );
}

/** Refuses a client that meant to reach another node.
 * @throws NetworkError WRONG_NODE */
export function requireNode(attributes: Attributes, nodeId: number): void {
  const expected = attributes["ottla-node-id"];
  if (expected === undefined || expected === String(nodeId)) return;
  throw sessionRejection(
    "WRONG_NODE",
    `This is node ${nodeId}, not node ${expected}: dial the address that node ${expected} has registered`,
  );
}

/** The address that the client dialled, from `:authority`; null when the client did not send it. */
export function dialledAddress(attributes: Attributes): Address | null {
  // Matches "host:port" or "[IPv6 address]:port".
  const match = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(attributes[":authority"] ?? "");
  const host = match?.[1] ?? match?.[2];
  return match === null || host === undefined ? null : { host, port: Number(match[3]) };
}
