import { constants } from "node:crypto";
import tls from "node:tls";
import { getOrCreate } from "../../../collections.ts";
import type { TlsKeys } from "../../../network.ts";

const contexts = new WeakMap<TlsKeys, tls.SecureContext>();

/** The options of node:tls for these keys. Versions before TLS 1.2 are never allowed. */
export function contextOptions(keys: TlsKeys): tls.SecureContextOptions {
  return {
    cert: keys.cert,
    key: keys.key,
    pfx: keys.pfx === undefined ? undefined : Buffer.from(keys.pfx),
    passphrase: keys.passphrase,
    ca: keys.ca,
    crl: keys.crls === undefined ? undefined : [...keys.crls],
    minVersion: keys.minVersion ?? "TLSv1.2",
    maxVersion: keys.maxVersion ?? "TLSv1.3",
    ciphers: keys.ciphers,
    // Sessions are not resumed, because the certificate may have expired or been revoked meanwhile, and would not be checked again.
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
}

/** The context for dialling, cached per `keys` object.
 * @throws the error of OpenSSL if the keys cannot be used */
export function secureContext(keys: TlsKeys): tls.SecureContext {
  return getOrCreate(contexts, keys, () => tls.createSecureContext(contextOptions(keys)));
}
