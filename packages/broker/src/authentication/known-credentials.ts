import { hmacOf, type Random, sameSecret } from "@ottla/host";
import type { Credentials } from "@ottla/metadata";
import { type pb, SCRAM_ITERATIONS, SCRAM_SALT_BYTES, type ScramMechanism } from "@ottla/protocol";

/** The part of a stored credential against which a password is checked. */
export type StoredCredential = Pick<pb.CredentialRecord, "user" | "salt" | "iterations" | "storedKey" | "serverKey">;

export interface FoundCredential {
  readonly credential: StoredCredential;
  /** False for the fake credential of an unknown user, which no password matches. */
  readonly isReal: boolean;
}

/**
 * Finds the credentials of users. For an unknown user it makes up a fake one, with the same salt on every node, so that clients cannot find
 * out which users exist.
 */
export class KnownCredentials {
  readonly #credentials: () => Credentials;
  readonly #secret: Uint8Array;

  constructor(credentials: () => Credentials, random: Random) {
    this.#credentials = credentials;
    this.#secret = random.bytes(32);
  }

  find(user: string, { id, keyBytes }: ScramMechanism): FoundCredential {
    const credential = this.#credentials().of(user)?.get(id);
    if (credential !== undefined) return { credential, isReal: true };
    // Clients see the salt, so every node must fake the same one. It is derived from the key of the first user by name, which all nodes
    // know.
    const first = this.#credentials().first(id);
    const fakeBytes = hmacOf("sha512", first?.serverKey ?? this.#secret, `${id} ${user}`);
    return {
      credential: {
        user,
        salt: fakeBytes.subarray(0, first?.salt.byteLength ?? SCRAM_SALT_BYTES),
        iterations: first?.iterations ?? SCRAM_ITERATIONS.min,
        storedKey: hmacOf("sha512", this.#secret, fakeBytes).subarray(0, keyBytes),
        serverKey: this.#secret,
      },
      isReal: false,
    };
  }

  /** Whether the user still has this credential. Each request of a client that has logged in with a password asks this. */
  isCurrent({ user, storedKey }: StoredCredential): boolean {
    for (const current of this.#credentials().of(user)?.values() ?? [])
      if (current.storedKey === storedKey || sameSecret(current.storedKey, storedKey)) return true;
    return false;
  }

  /** The reason, for the log, why a user has no credential for the mechanism. */
  whyMissing(user: string, mechanism?: ScramMechanism): string {
    const credentials = this.#credentials();
    if (credentials.userCount === 0)
      return "the cluster has no users yet; list the first ones in sasl.initial.users, and add others with: ottla user set";
    const name = JSON.stringify(user.slice(0, 255));
    return mechanism === undefined || credentials.of(user) === undefined
      ? `there is no user ${name}; add one with: ottla user set`
      : `user ${name} has no credential for ${mechanism.name}; create one for each mechanism with: ottla user set`;
  }
}
