import type tls from "node:tls";
import type { TlsKeys } from "../../../network.ts";
import { certificatesIn } from "./certificate-chain.ts";

/**
 * Whether the peer's certificate chains to a CA in `ca`. OpenSSL has already verified the certificate, but with keys from a PKCS#12 file
 * that is not enough: OpenSSL also trusts the CAs in that file, which are only there to complete this side's own chain. If one of them is a
 * public CA, OpenSSL would accept any certificate that it has signed.
 */
export function isTrusted(socket: tls.TLSSocket, { pfx, ca }: TlsKeys): boolean {
  if (pfx === undefined || ca === undefined) return true;
  const trusted = new Set(certificatesIn(ca).map(({ fingerprint256 }) => fingerprint256));
  let certificate = socket.getPeerCertificate(true);
  while (!trusted.has(certificate.fingerprint256)) {
    const { issuerCertificate } = certificate;
    // `issuerCertificate` is the certificate itself if that is self-signed.
    if (issuerCertificate === undefined || issuerCertificate === certificate) return false;
    certificate = issuerCertificate;
  }
  return true;
}
