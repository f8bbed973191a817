import { strict as assert } from "node:assert";
import tls from "node:tls";
import { messageOf } from "../../../message-of.ts";
import type { TlsKeys } from "../../../network.ts";
import { certificatesIn } from "./certificate-chain.ts";
import {
  certificateFields,
  type DerElement,
  readDerElements,
  GENERALIZED_TIME,
  INTEGER,
  SEQUENCE,
  signedFields,
  parseDerTime,
  UTC_TIME,
} from "./der.ts";

/**
 * A certificate revocation list (CRL). OpenSSL checks new connections against it; `has` is used to find open connections whose certificate
 * was revoked.
 */
export interface RevocationList {
  /** The name of the CA that issued the list. */
  readonly authority: string;
  /**
   * When the list became valid and when it expires, in milliseconds since the Unix epoch. `endsMs` is Infinity if the list does not expire.
   */
  readonly beganMs: number;
  readonly endsMs: number;
  /** The expiry date as `2027-01-31`, in UTC; empty if the list does not expire. */
  readonly endsOn: string;
  /** @param certificate in DER */
  has(certificate: Uint8Array): boolean;
}

/** Splits a PEM file into its lists, because node:tls reads only the first one of each string.
 * @returns null if there is none */
export function splitRevocationLists(pem: string): readonly string[] | null {
  return pem.match(/-----BEGIN X509 CRL-----[^-]+-----END X509 CRL-----/g);
}

/**
 * Parses the CRLs of the keys.
 * @throws Error when a CRL is damaged, or when a trusted CA has no CRL, because OpenSSL would then refuse all certificates of that CA. The
 * message completes a sentence whose subject is the file.
 */
export function readRevocationLists({ ca = "", crls = [] }: TlsKeys): RevocationList[] {
  try {
    tls.createSecureContext({ crl: [...crls] });
  } catch (error) {
    throw new Error(`contains a damaged revocation list: ${messageOf(error)}`, { cause: error });
  }
  const authorities = certificatesIn(ca);
  if (authorities.length === 0) throw new Error("has revocation lists, but no trusted authority is configured (ssl.truststore.location)");
  // Maps the subject of each trusted CA, in hex, to a readable name. The issuer of a list is such a subject.
  const names = new Map(authorities.map(({ raw, subject }) => [readCertificate(raw).subject, subject.replaceAll("\n", ", ")]));
  const lists = crls.map((pem) => readList(derOf(pem)));
  for (const [issuer, name] of names)
    if (!lists.some((list) => list.issuer === issuer))
      throw new Error(`has no revocation list from ${name}, whose certificates would all be refused; add it, even if it is empty`);
  return lists.map(({ issuer, serialNumbers, beganMs, endsMs }) => ({
    authority: names.get(issuer) ?? "an intermediate authority",
    beganMs,
    endsMs,
    endsOn: endsMs === Infinity ? "" : new Date(endsMs).toISOString().slice(0, 10),
    has(certificate) {
      const fieldsOfCertificate = readCertificate(certificate);
      return fieldsOfCertificate.issuer === issuer && serialNumbers.has(fieldsOfCertificate.serialNumber);
    },
  }));
}

/** @see RFC 5280, section 5.1 */
function readList(der: Uint8Array) {
  const fields = signedFields(der);
  // An optional version comes first; then the signature algorithm, the issuer and thisUpdate. nextUpdate and the revoked certificates are
  // optional.
  if (fields[0]?.tag === INTEGER) fields.shift();
  const [, issuer, began, ...rest] = fields;
  assert(began, "a certificate revocation list has no date");
  const ends = rest.find(({ tag }) => tag === UTC_TIME || tag === GENERALIZED_TIME);
  const revoked = rest.find(({ tag }) => tag === SEQUENCE);
  const serialNumbers = new Set<string>();
  // Each entry of `revoked` is a sequence that begins with the serial number.
  if (revoked) for (const { content } of readDerElements(revoked.content)) serialNumbers.add(hexOf(readDerElements(content).next().value));
  return { issuer: hexOf(issuer), serialNumbers, beganMs: parseDerTime(began), endsMs: ends ? parseDerTime(ends) : Infinity };
}

function readCertificate(der: Uint8Array): { serialNumber: string; issuer: string; subject: string } {
  const { serialNumber, issuer, subject } = certificateFields(der);
  return { serialNumber: hexOf(serialNumber), issuer: hexOf(issuer), subject: hexOf(subject) };
}

function derOf(pem: string): Uint8Array {
  return Buffer.from(pem.replace(/-----[^-]+-----/g, ""), "base64");
}

function hexOf(element: DerElement | undefined): string {
  assert(element, "a certificate or certificate revocation list lacks a field");
  return Buffer.from(element.content).toString("hex");
}
