import "reflect-metadata";
import { webcrypto } from "node:crypto";
import { isIP } from "node:net";
import {
  BasicConstraintsExtension,
  type JsonGeneralNames,
  type JsonNameParams,
  Name,
  PemConverter,
  SubjectAlternativeNameExtension,
  X509Certificate,
  X509CertificateGenerator,
  X509CrlGenerator,
} from "@peculiar/x509";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const DAY_MS = 86_400_000;

/** A certificate chain and its private key, in PEM. */
export interface Issued {
  readonly cert: string;
  readonly key: string;
}

export interface Wanted {
  /** The distinguished name: `CN=alice, O=Example`, or its parts with the encoding of each value. */
  readonly subject?: string | JsonNameParams;
  /** Host names, IP addresses and URIs. */
  readonly names?: readonly string[];
  /** From now; negative for a certificate that has expired. */
  readonly days?: number;
}

/** An authority for the certificates of tests. */
export class TestAuthority {
  /** Its own certificate with the key, for a peer that signed its certificate itself. */
  readonly itself: Issued;
  readonly #subject: string;
  readonly #keys: webcrypto.CryptoKeyPair;

  private constructor(itself: Issued, subject: string, keys: webcrypto.CryptoKeyPair) {
    this.itself = itself;
    this.#subject = subject;
    this.#keys = keys;
  }

  static async create(subject = "CN=Test authority"): Promise<TestAuthority> {
    const keys = await newKeys();
    const cert = await X509CertificateGenerator.createSelfSigned({
      name: subject,
      ...validity(30),
      signingAlgorithm: ALGORITHM,
      keys,
      extensions: [new BasicConstraintsExtension(true, undefined, true)],
    });
    return new TestAuthority({ cert: cert.toString("pem"), key: await pemOf(keys.privateKey) }, subject, keys);
  }

  get cert(): string {
    return this.itself.cert;
  }

  async issue({ subject = "CN=test", names = ["localhost", "127.0.0.1"], days = 10 }: Wanted = {}): Promise<Issued> {
    const keys = await newKeys();
    const cert = await X509CertificateGenerator.create({
      subject: typeof subject === "string" ? subject : new Name(subject),
      issuer: this.#subject,
      ...validity(days),
      signingAlgorithm: ALGORITHM,
      publicKey: keys.publicKey,
      signingKey: this.#keys.privateKey,
      extensions: [new SubjectAlternativeNameExtension(names.map(generalName))],
    });
    return { cert: cert.toString("pem"), key: await pemOf(keys.privateKey) };
  }

  /** A list of revoked certificates in PEM.
   * @param days for how long it counts, from yesterday on; negative for one that has ended */
  async revoke(certificates: readonly Issued[], days = 10): Promise<string> {
    const { notBefore: thisUpdate, notAfter: nextUpdate } = validity(days);
    const list = await X509CrlGenerator.create({
      issuer: this.#subject,
      thisUpdate,
      nextUpdate,
      entries: certificates.map(({ cert }) => ({ serialNumber: new X509Certificate(cert).serialNumber })),
      signingKey: this.#keys.privateKey,
      signingAlgorithm: ALGORITHM,
    });
    return PemConverter.encode(list.rawData, "X509 CRL");
  }
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
}

function validity(days: number): { notBefore: Date; notAfter: Date } {
  const end = Date.now() + days * DAY_MS;
  return { notBefore: new Date(Math.min(Date.now(), end) - DAY_MS), notAfter: new Date(end) };
}

function generalName(value: string): JsonGeneralNames[number] {
  return { type: isIP(value) > 0 ? "ip" : value.includes(":") ? "url" : "dns", value };
}

async function pemOf(key: webcrypto.CryptoKey): Promise<string> {
  const text = Buffer.from(await webcrypto.subtle.exportKey("pkcs8", key)).toString("base64");
  return `-----BEGIN PRIVATE KEY-----\n${text.replace(/.{64}/g, "$&\n")}\n-----END PRIVATE KEY-----\n`;
}
