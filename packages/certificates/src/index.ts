// A certificate authority (CA) that issues and revokes the TLS certificates of a cluster's nodes and clients.
export { Authority } from "./authority.ts";
// `parseIssuedCertificate` reads the subject, expiry and serial number; `revokedEntries` reads a revocation list (CRL).
export { type IssuedCertificate, parseIssuedCertificate, revokedEntries } from "./issued.ts";
// The node or client that a certificate identifies.
export type { NodeSubject, Subject } from "./subject.ts";
