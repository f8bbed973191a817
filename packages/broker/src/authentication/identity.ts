import { reservedUserNames, userNameProblem } from "@ottla/protocol";
import type { CertificateUserNames } from "./principal-of-certificate.ts";
import { AuthenticationFailed } from "./failure.ts";
import type { StoredCredential } from "./known-credentials.ts";

/** The user that a client has authenticated as. */
export interface Identity {
  /** Such as User:alice. */
  readonly principal: string;
  /** A second principal, which ACLs and quotas may name: the one that Kafka would derive from the client's certificate, if it differs. */
  readonly kafkaPrincipal?: string | undefined;
  /** How the client authenticated. */
  readonly proof: "password" | "token" | "certificate";
  /** When the authentication expires, by the wall clock; Infinity if it does not. */
  readonly expiresMs: number;
}

/** The outcome of an authentication. Unlike its identity, it is never sent to other brokers. */
export interface Login {
  readonly identity: Identity;
  /** The credential whose password the client has proved to know. The login is revoked when the user no longer has this credential. */
  readonly credential?: StoredCredential | undefined;
}

const BROKER = "Broker:";

/**
 * The identity under which a broker itself writes to topics. No client can have it, because the principals of clients begin with `User:`.
 */
export function brokerIdentity(nodeId: number): Identity {
  return { principal: `${BROKER}${nodeId}`, proof: "certificate", expiresMs: Infinity };
}

/** Whether the request comes from a broker itself, which may do everything. */
export function isBroker(principal: string | null): boolean {
  return principal?.startsWith(BROKER) === true;
}

/** The identity of a user whose name was verified.
 * @throws AuthenticationFailed when no user can have this name */
export function identityOf(name: string, proof: Identity["proof"], expiresMs = Infinity): Identity {
  const problem = userNameProblem(name);
  if (problem !== null) throw new AuthenticationFailed("name", problem);
  return { principal: `User:${name}`, proof, expiresMs };
}

/** The identity of a client that authenticated with a certificate.
 * @throws AuthenticationFailed as {@link identityOf} */
export function certificateIdentity({ name, kafkaName }: CertificateUserNames): Identity {
  const identity = identityOf(name, "certificate");
  // Kafka's name comes from Java's form of the certificate's subject. It is not checked as strictly, because that form may contain
  // characters that names of users must not have.
  return kafkaName === undefined || reservedUserNames.has(kafkaName) ? identity : { ...identity, kafkaPrincipal: `User:${kafkaName}` };
}
