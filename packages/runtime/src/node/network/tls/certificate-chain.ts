import { X509Certificate } from "node:crypto";
import tls from "node:tls";
import type { TlsKeys } from "../../../network.ts";

export function certificatesIn(pem: string): X509Certificate[] {
  return (pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []).map((each) => new X509Certificate(each));
}

/**
 * Finds a CA whose certificate is missing from the chain that this side sends. A peer needs every intermediate certificate up to a CA that
 * it trusts.
 * @param own the certificate of this side, with which the chain in `cert` begins
 * @returns the name of the missing CA; null if none is missing, or if the keys do not say which CAs are trusted
 */
export function missingAuthority(own: X509Certificate, { cert, ca }: TlsKeys): string | null {
  if (cert === undefined || ca === undefined) return null;
  const sent = certificatesIn(cert);
  // Follows the issuers through the certificates that are sent, until one is self-signed or its issuer is not among them.
  let last = own;
  while (!last.checkIssued(last)) {
    const next = sent.findIndex((each) => last.checkIssued(each));
    if (next === -1) break;
    last = sent.splice(next, 1)[0] ?? last;
  }
  const isIssuerOfLast = (authority: X509Certificate): boolean => last.checkIssued(authority);
  const complete =
    isIssuerOfLast(last) ||
    certificatesIn(ca).some(isIssuerOfLast) ||
    tls.rootCertificates.some((each) => isIssuerOfLast(new X509Certificate(each)));
  return complete ? null : last.issuer.replaceAll("\n", ", ");
}
