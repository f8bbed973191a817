import { type Attributes, type Session, sessionRejection } from "@ottla/host";
import type { Identity } from "../../authentication/identity.ts";
import type { RequestContext } from "../../operations/context.ts";
import type { Transport } from "../client-protocol.ts";

/** A client that is connected to another broker, over HTTP for example, and whose requests that broker relays after authenticating it. */
export interface RelayedClient {
  /** Null without authentication. */
  readonly identity: Identity | null;
  readonly clientId: string;
  /** Its address and port, which ACLs and quotas may name. */
  readonly peer: string;
}

/** The client of a request that this broker has accepted. The identity does not expire, so use it for that request only. */
export function relayedClientOf({ principal, kafkaPrincipal, clientId, peer }: RequestContext): RelayedClient {
  // This broker has already authenticated the client. With the proof "certificate", the other broker does not look for a password.
  return { identity: principal === null ? null : { principal, kafkaPrincipal, proof: "certificate", expiresMs: Infinity }, clientId, peer };
}

const ATTRIBUTE = "ottla-client";

/** The attributes (headers of a gRPC stream) with which a broker identifies the client whose requests it relays. */
export function relayedAttributes({ identity, clientId, peer }: RelayedClient): Attributes {
  // JSON has no Infinity.
  const expiresMs = identity === null || identity.expiresMs === Infinity ? null : identity.expiresMs;
  const client = { identity: identity && { ...identity, expiresMs }, clientId, peer };
  return { [ATTRIBUTE]: Buffer.from(JSON.stringify(client)).toString("base64url") };
}

/** Reads the attributes that {@link relayedAttributes} has written.
 * @throws NetworkError INVALID_REQUEST */
export function parseRelayedClient(attributes: Attributes): RelayedClient {
  try {
    const client: unknown = JSON.parse(Buffer.from(attributes[ATTRIBUTE] ?? "", "base64url").toString());
    const { identity, clientId, peer } = client as { identity: (Omit<Identity, "expiresMs"> & { expiresMs: number | null }) | null } & Omit<
      RelayedClient,
      "identity"
    >;
    return { identity: identity && { ...identity, expiresMs: identity.expiresMs ?? Infinity }, clientId, peer };
  } catch (cause) {
    throw sessionRejection(
      "INVALID_REQUEST",
      `The attribute ${ATTRIBUTE} does not identify the client whose requests are relayed: ${String(cause)}`,
    );
  }
}

/** Wraps the session with the relaying broker as a transport whose peer is the client itself. */
export function relayedTransport(session: Session, peer: string): Transport {
  const { frames, traffic, closed } = session;
  return { peer, frames, traffic, closed, send: (frame) => session.send(frame), close: (reason) => session.close(reason) };
}
