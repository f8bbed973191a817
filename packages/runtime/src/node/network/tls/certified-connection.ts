import type tls from "node:tls";
import type { CertifiedConnection } from "../../../network.ts";

/** Wraps a TLS socket with its peer's certificate chain, so that it can be closed if a certificate is revoked later.
 * @param socket a connection whose handshake has just succeeded */
export function certifiedConnection(socket: tls.TLSSocket, peer: string): CertifiedConnection {
  return {
    peer,
    certificates: chainOf(socket.getPeerCertificate(true)),
    closed: new Promise((resolve) => socket.once("close", () => resolve())),
    destroy: () => void socket.destroy(),
  };
}

function chainOf({ raw, issuerCertificate }: tls.DetailedPeerCertificate): Uint8Array[] {
  // `issuerCertificate` is the certificate itself if that is self-signed, and undefined if the peer has not sent the issuer's.
  if (issuerCertificate === undefined || issuerCertificate.raw.equals(raw)) return [raw];
  return [raw, ...chainOf(issuerCertificate)];
}
