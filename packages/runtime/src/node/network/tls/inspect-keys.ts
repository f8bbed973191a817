import { createPrivateKey, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { Duplex } from "node:stream";
import tls from "node:tls";
import type { TlsKeys } from "../../../network.ts";
import { missingAuthority } from "./certificate-chain.ts";
import { contextOptions } from "./secure-context.ts";

/** Facts about the certificate that this process presents to its peers. */
export interface OwnCertificate {
  readonly subject: string;
  /** When the certificate becomes valid, in milliseconds since the Unix epoch. */
  readonly beginsMs: number;
  /** When the certificate expires, in milliseconds since the Unix epoch. */
  readonly endsMs: number;
  /** The day on which the certificate expires, as `2027-01-31`, in UTC. */
  readonly endsOn: string;
  /**
   * An intermediate authority whose certificate is missing in the file, so that peers may refuse the connection; null if none is known to
   * be missing.
   */
  readonly missingAuthority: string | null;
  /** Whether clients that dial this name or address accept the certificate. */
  isFor(host: string): boolean;
}

const KEY_MISMATCH = "the private key does not match the first certificate; the key's own certificate must come first";
const WRONG_PASSWORD = "the password is missing or wrong";

/** The private key is encrypted, and its password is missing or wrong. */
export class KeyPasswordError extends Error {}

/** Explains the error codes and texts of OpenSSL. In the explanations "it" is the file with the keys. */
const problems: readonly (readonly [RegExp, string])[] = [
  [/KEY_VALUES_MISMATCH|key values mismatch/i, KEY_MISMATCH],
  [/NO_START_LINE|no start line/i, "it holds no certificate and private key in PEM"],
  [/mac verify failure|BAD_DECRYPT|bad decrypt|MISSING_PASSPHRASE|MISSING_OR_INVALID_PASSPHRASE|bad password/i, WRONG_PASSWORD],
  [/UNSUPPORTED|unsupported/, "it is encrypted in a way that is no longer supported; export it again"],
  [/ASN1|not enough data|wrong tag|header too long/i, "it is damaged, or its format does not match its declared type"],
];

/** Checks that a TLS certificate and private key can be used.
 * @returns the certificate of this side; null for keys that only contain trusted authorities
 * @throws Error that says what is wrong; the caller puts the name of the file or setting before the message */
export function inspectKeys(keys: TlsKeys): OwnCertificate | null {
  try {
    const secureContext = tls.createSecureContext(contextOptions(keys));
    if (keys.cert === undefined && keys.pfx === undefined) return null;
    const socket = new tls.TLSSocket(new Duplex({ read() {} }), { isServer: true, secureContext });
    const certificate = socket.getX509Certificate() ?? certificateOfKey(keys);
    socket.destroy();
    // If the key and the certificate have different algorithms, OpenSSL reports no error and leaves the certificate out.
    if (certificate === undefined) throw new Error(keys.pfx === undefined ? KEY_MISMATCH : "it holds no certificate");
    const ends = new Date(certificate.validTo);
    return {
      subject: certificate.subject.replaceAll("\n", ", "),
      beginsMs: new Date(certificate.validFrom).getTime(),
      endsMs: ends.getTime(),
      endsOn: ends.toISOString().slice(0, 10),
      missingAuthority: missingAuthority(certificate, keys),
      isFor: (host) => (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined,
    };
  } catch (error) {
    const { code = "", message } = error as NodeJS.ErrnoException;
    const problem = problems.find(([pattern]) => pattern.test(code) || pattern.test(message));
    // One wrong password in 256 gives valid padding, so that OpenSSL only fails when it decodes the result.
    const decryptedToNonsense = message.includes("DECODER routines") && keys.key?.includes("ENCRYPTED") === true;
    if (problem?.[1] === WRONG_PASSWORD || decryptedToNonsense) throw new KeyPasswordError(WRONG_PASSWORD, { cause: error });
    throw new Error(problem?.[1] ?? message, { cause: error });
  }
}

/** For Bun, whose sockets do not tell their certificate before they are connected. */
function certificateOfKey({ cert, key, passphrase }: TlsKeys): X509Certificate | undefined {
  if (cert === undefined || key === undefined) return undefined;
  const certificate = new X509Certificate(cert);
  return certificate.checkPrivateKey(createPrivateKey(passphrase === undefined ? key : { key, passphrase })) ? certificate : undefined;
}
