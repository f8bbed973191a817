import {
  type DialTls,
  inspectKeys,
  KeyPasswordError,
  messageOf,
  readRevocationLists,
  splitRevocationLists,
  type TlsKeys,
  withPemLines,
} from "@ottla/runtime";
import { OptionError } from "../errors.ts";
import { describeValue, rejectUnknownOptions } from "../options.ts";

export interface TlsOptions {
  /**
   * The CA certificates to trust, in PEM, such as the content of the `ca.pem` that `ottla cert` creates. By default, Node.js's built-in
   * CAs.
   */
  readonly ca?: string | Uint8Array | undefined;
  /**
   * Certificate revocation lists in PEM, such as the content of the `crl.pem` that `ottla cert` creates. A broker with a revoked
   * certificate is refused. Each CA in `ca` needs a list.
   */
  readonly crl?: string | Uint8Array | undefined;
  /** The certificate of this client in PEM, for clusters that ask for one. */
  readonly cert?: string | Uint8Array | undefined;
  /** Its private key in PEM; not needed if `cert` contains it. */
  readonly key?: string | Uint8Array | undefined;
  /** The password of the private key, if that is encrypted. */
  readonly passphrase?: string | undefined;
  /** The host name in the brokers' certificates, if it differs from the host that the client connects to. */
  readonly serverName?: string | undefined;
}

interface CheckedTls {
  readonly options: TlsOptions;
  readonly keys: TlsKeys;
  /** The client's own certificate; null if it has none. */
  readonly certificate: ReturnType<typeof inspectKeys>;
}

/** The option `tls` of a client. If that is a function, each new connection gets the last usable certificates that it has returned. */
export class ClientTls implements DialTls {
  /** The server name from the options that the client started with. Renewed options do not change it. */
  readonly serverName?: string;
  readonly #read: (() => TlsOptions) | null;
  #current: CheckedTls;
  /** Why the last result of the function is not in use; null if it is. */
  #renewalProblem: string | null = null;

  /** @throws OptionError, or what the function throws at its first call */
  constructor(option: true | TlsOptions | (() => TlsOptions)) {
    this.#read = typeof option === "function" ? option : null;
    this.#current = checkTls(typeof option === "function" ? option() : option === true ? {} : option);
    const { serverName } = this.#current.options;
    if (serverName !== undefined) this.serverName = serverName;
  }

  get hasCertificate(): boolean {
    return this.#current.certificate !== null;
  }

  /**
   * Returns the same object until the certificates change, because the network layer opens another connection whenever it gets a different
   * object.
   */
  readonly keys = (): TlsKeys => this.#renew().keys;

  options(): TlsOptions {
    return this.#renew().options;
  }

  /** Says that the client's certificate has expired, and what to do; null if it has not. */
  explainExpiry(wallMs: number): string | null {
    const { certificate } = this.#current;
    if (certificate === null || wallMs <= certificate.endsMs) return null;
    const expired = `the certificate of this client expired on ${certificate.endsOn}`;
    if (this.#renewalProblem !== null) return `${expired}, and the renewed one is unusable: ${this.#renewalProblem}`;
    return `${expired}; renew it${this.#read === null ? ", and restart this program or give the option tls as a function" : ""}`;
  }

  #renew(): CheckedTls {
    if (this.#read === null) return this.#current;
    try {
      const options = this.#read();
      if (JSON.stringify(options) !== JSON.stringify(this.#current.options)) this.#current = checkTls(checkComplete(options));
      this.#renewalProblem = null;
    } catch (error) {
      this.#renewalProblem = messageOf(error);
    }
    return this.#current;
  }
}

/** OpenSSL silently skips a CA certificate whose end has not been written yet. */
function checkComplete(options: TlsOptions): TlsOptions {
  const text = Buffer.from(options.ca ?? "").toString();
  if (text.split("-----BEGIN ").length === text.split(/-----END [A-Z0-9 ]+-----/).length) return options;
  throw new OptionError("tls.ca", "Cannot use tls.ca: it ends in the middle of a certificate");
}

function checkTls(tls: unknown): CheckedTls {
  if (tls instanceof Promise)
    throw new OptionError("tls", "Cannot use tls: its function must not be async; read the files with readFileSync");
  if (typeof tls !== "object" || tls === null)
    throw new OptionError(
      "tls",
      `Cannot use tls: ${describeValue(tls)}: it must be true, or an object such as { ca: readFileSync("ca.pem") }`,
    );
  rejectUnknownOptions("tls", tls, ["ca", "crl", "cert", "key", "passphrase", "serverName"]);
  const options: TlsOptions = tls;
  const ca = pem("tls.ca", options.ca, "CERTIFICATE");
  const cert = pem("tls.cert", options.cert, "CERTIFICATE");
  // Without tls.key, the private key may be in the same PEM text as the certificate.
  const key = pem("tls.key", options.key ?? (cert?.includes("PRIVATE KEY-----") === true ? cert : undefined), "PRIVATE KEY");
  if ((cert === undefined) !== (key === undefined))
    throw new OptionError(
      "tls",
      `Cannot use tls.${cert === undefined ? "key without tls.cert" : "cert without its private key: give it as tls.key"}`,
    );
  const { passphrase } = options;
  if (passphrase !== undefined && (typeof passphrase !== "string" || key === undefined))
    throw new OptionError(
      "tls",
      `Cannot use tls.passphrase${key === undefined ? " without tls.cert and tls.key" : ": it must be the password of tls.key, as a string"}`,
    );
  const keys = {
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined || key === undefined ? {} : { cert, key }),
    ...(passphrase === undefined ? {} : { passphrase }),
  };
  const crl = pem("tls.crl", options.crl, "X509 CRL");
  let certificate: CheckedTls["certificate"];
  try {
    certificate = inspectKeys(keys);
  } catch (error) {
    const which = cert === undefined ? "tls.ca" : "tls.cert and tls.key";
    const why = messageOf(error);
    const hint = error instanceof KeyPasswordError ? " (option tls.passphrase; --tls-key-password-file of commands)" : "";
    throw new OptionError("tls", `Cannot use ${which}: ${why}${hint}`);
  }
  // The options are copied, so that a renewal is noticed even if the function changes one object and returns it again.
  return { options: { ...options }, keys: crl === undefined ? keys : withRevocationLists(keys, crl), certificate };
}

function withRevocationLists(keys: TlsKeys, crl: string): TlsKeys {
  if (keys.ca === undefined) throw new OptionError("tls", "Cannot use tls.crl without tls.ca, the CAs that issued the revocation lists");
  const checked = { ...keys, crls: splitRevocationLists(crl) ?? [] };
  try {
    readRevocationLists(checked);
    return checked;
  } catch (error) {
    // The messages of `readRevocationLists` begin with a verb, so "it" is put before them.
    throw new OptionError("tls", `Cannot use tls.crl: it ${messageOf(error)}`);
  }
}

/** Returns the option as PEM text, with any missing line breaks restored; undefined if it is left out.
 * @param label the end of the PEM label that the text must have, such as `PRIVATE KEY`
 * @throws OptionError */
function pem(option: string, value: unknown, label: string): string | undefined {
  if (value === undefined) return undefined;
  const text = value instanceof Uint8Array ? Buffer.from(value).toString() : value;
  if (typeof text === "string" && text.includes(`${label}-----`)) return withPemLines(text);
  throw new OptionError(option, `Cannot use ${option}: it contains no "${label}" in PEM; ${explainMissingPem(text, label)}`);
}

const opensslCommandByLabel: Readonly<Record<string, string>> = { CERTIFICATE: "x509", "X509 CRL": "crl" };

/** Explains what the text is instead of PEM, and what to do. */
function explainMissingPem(text: unknown, label: string): string {
  if (Array.isArray(text)) return 'it is a list; give one text, as from list.join("\\n")';
  const other = typeof text === "string" ? /-----BEGIN ([A-Z ]+)-----/.exec(text)?.[1] : undefined;
  if (other !== undefined) return `it contains a "${other}", so perhaps two files are swapped`;
  // A DER file usually begins with the bytes 0x30 0x82. Decoded as UTF-8, these become "0" and the replacement character.
  if (typeof text === "string" && text.startsWith("0\ufffd"))
    return `it looks like DER; convert it with: openssl ${opensslCommandByLabel[label] ?? "pkey"} -inform DER -in FILE -out FILE.pem`;
  return "give the content of the file, not its path";
}
