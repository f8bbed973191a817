// The certificate library needs this polyfill loaded before it.
import "reflect-metadata";
import { SubjectAlternativeNameExtension, X509Certificate, X509Crl } from "@peculiar/x509";
import type { Subject } from "./subject.ts";

/** A certificate that an `Authority` has issued. */
export interface IssuedCertificate {
  readonly subject: Subject;
  readonly endsAt: Date;
  readonly serialNumber: string;
  readonly isRevoked: boolean;
}

/** Reads the subject, expiry and serial number of a certificate.
 * @param revoked the serial numbers of the revoked certificates
 * @throws Error when `pem` is not a certificate */
export function parseIssuedCertificate(pem: string, revoked: ReadonlySet<string> = new Set()): IssuedCertificate {
  const certificate = new X509Certificate(pem);
  const names = certificate.getExtension(SubjectAlternativeNameExtension)?.names.toJSON() ?? [];
  // A node's certificate has its node id as a URN among the alternative names. A second URN marks a node that is only a broker, not a
  // controller.
  const id = names.flatMap(({ value }) => /^urn:ottla:node:(\d+)$/.exec(value)?.[1] ?? [])[0];
  const hosts = names.flatMap(({ type, value }) => (type === "dns" || type === "ip" ? [value] : []));
  const role = names.some(({ value }) => value === "urn:ottla:role:broker") ? { role: "broker" as const } : {};
  const subject: Subject =
    id === undefined
      ? { kind: "client", name: certificate.subjectName.getField("CN")[0] ?? "" }
      : { kind: "node", id: Number(id), hosts, ...role };
  const { serialNumber, notAfter: endsAt } = certificate;
  return { subject, endsAt, serialNumber, isRevoked: revoked.has(serialNumber) };
}

/** Not the type of the certificate library, whose declarations compile only with the types of a browser. */
interface RevokedEntry {
  readonly serialNumber: string;
  readonly revocationDate: Date;
}

/** The entries of a certificate revocation list (CRL) in PEM. */
export function revokedEntries(list: string): readonly RevokedEntry[] {
  // By default the ASN.1 parser limits the number of elements, and a long list would exceed that limit.
  return new X509Crl(list, { berOptions: { maxNodes: Infinity } }).entries;
}
