import { dialFailureTexts, type Reason, type TlsFailure } from "../../../network.ts";

/** Where the user sets the trusted CAs, the revocation lists and the certificate of this side. */
interface TlsOptionNames {
  readonly ca: string;
  readonly crl: string;
  readonly cert: string;
}

const nodeSettings: TlsOptionNames = { ca: "ssl.truststore.location", crl: "ssl.crl.location", cert: "ssl.keystore.location" };

/**
 * OpenSSL reports the same error for an unknown certificate authority (CA) and for an intermediate CA whose certificate the peer did not
 * send.
 */
const unknownIssuer = (ca: string): string =>
  `its certificate is signed by an authority that is not trusted here (${ca}), or it does not send the certificate of an intermediate authority`;

/**
 * Explains the error codes of OpenSSL and Node.js, and says what to change. In these texts "it" is the peer, and "this side" is this
 * process.
 */
const reasons = ({ ca, crl, cert }: TlsOptionNames): ReadonlyMap<string, string> =>
  new Map([
    ["CERT_HAS_EXPIRED", "its certificate has expired; renew it"],
    ["CERT_NOT_YET_VALID", "its certificate is not valid yet; check the clocks of both machines"],
    ["DEPTH_ZERO_SELF_SIGNED_CERT", `its certificate is self-signed, not signed by an authority that is trusted here (${ca})`],
    ["SELF_SIGNED_CERT_IN_CHAIN", `its certificate is signed by an authority that is not trusted here (${ca})`],
    ["UNABLE_TO_GET_ISSUER_CERT", `its certificate is signed by an authority that is not trusted here (${ca})`],
    ["UNABLE_TO_GET_ISSUER_CERT_LOCALLY", unknownIssuer(ca)],
    ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", unknownIssuer(ca)],
    ["CERT_SIGNATURE_FAILURE", `its certificate is signed by an authority that is not trusted here (${ca})`],
    ["CERT_REVOKED", `its certificate has been revoked (${crl})`],
    ["UNABLE_TO_GET_CRL", `${crl} has no revocation list from an authority that signed its certificate; add that list`],
    ["UNABLE_TO_GET_CRL_ISSUER", `${crl} has no revocation list from an authority that signed its certificate; add that list`],
    ["CRL_SIGNATURE_FAILURE", `${crl} has a revocation list with an invalid signature; get a new copy from its authority`],
    ["CRL_NOT_YET_VALID", `${crl} has a revocation list that is not valid yet; check the clocks of both machines`],
    ["CRL_HAS_EXPIRED", `${crl} has an expired revocation list for its certificate's authority; renew that file`],
    ["INVALID_PURPOSE", "its certificate is not valid for this purpose; it needs the extended key usage clientAuth or serverAuth"],
    ["ERR_SSL_UNSUPPORTED_PROTOCOL", "it supports none of the TLS versions that are allowed here (ssl.enabled.protocols)"],
    ["ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION", "it supports none of the TLS versions that are allowed here (ssl.enabled.protocols)"],
    ["ERR_SSL_NO_SHARED_CIPHER", "it has no cipher suite in common with this side (ssl.cipher.suites)"],
    ["ERR_SSL_SSLV3_ALERT_HANDSHAKE_FAILURE", "it has no cipher suite in common with this side, or it requires a certificate"],
    ["ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED", `it requires a certificate, and this side has none (${cert})`],
    ["ERR_SSL_TLSV1_ALERT_UNKNOWN_CA", "it does not trust the authority that signed the certificate of this side"],
    ["ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE", "it refuses the certificate of this side"],
    [
      "ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN",
      "it refuses the certificate of this side: it does not trust the authority, or the certificate lacks the host name",
    ],
    ["ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED", "it refuses the certificate of this side, which has expired"],
    ["ERR_SSL_SSLV3_ALERT_CERTIFICATE_REVOKED", "it refuses the certificate of this side, which has been revoked"],
    ["ERR_SSL_NO_APPLICATION_PROTOCOL", "it does not speak the protocol of this listener"],
    ["ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL", "it does not speak this protocol"],
    ["ERR_SSL_WRONG_VERSION_NUMBER", "it does not speak TLS"],
    ["ERR_SSL_PACKET_LENGTH_TOO_LONG", "it does not speak TLS"],
    ["ECONNRESET", "it closed the connection during the TLS handshake, as a listener without TLS does"],
  ]);

/** Whether a handshake failed as it does with a peer that does not speak TLS. */
function speaksNoTls(error: unknown): boolean {
  const code = error instanceof Error ? (error as NodeJS.ErrnoException).code : undefined;
  return code === "ERR_SSL_WRONG_VERSION_NUMBER" || code === "ERR_SSL_PACKET_LENGTH_TOO_LONG" || code === "ECONNRESET";
}

/** @param error as node:tls gives it: an Error, or just the error code if a certificate was refused */
export function tlsFailureOf(error: unknown): TlsFailure {
  if (!(error instanceof Error)) return { code: String(error), message: String(error) };
  return { code: (error as NodeJS.ErrnoException).code ?? "", message: error.message };
}

/** Explains why a TLS handshake failed. The sentence has the other side as its subject. */
export function explainTlsFailure({ code, message }: TlsFailure, names: TlsOptionNames): string {
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") return `its certificate is for other host names: ${message}`;
  return reasons(names).get(code) ?? `the handshake failed: ${message}`;
}

/** Like {@link explainTlsFailure}, with the names of a node's settings. */
export function whyHandshakeFailed(error: unknown): string {
  return explainTlsFailure(tlsFailureOf(error), nodeSettings);
}

/** Why a peer cannot be dialled, after a failed handshake. */
export function handshakeFailure(peer: string, error: unknown): Reason {
  return {
    kind: "unreachable",
    code: speaksNoTls(error) ? "NO_TLS" : "TLS_FAILED",
    ...dialFailureTexts(peer, `cannot be reached with TLS: ${whyHandshakeFailed(error)}`),
    tls: tlsFailureOf(error),
  };
}
