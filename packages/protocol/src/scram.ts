import { type DeriveKey, type HashName, hashOf, hmacOf } from "@ottla/runtime";
import type { CredentialChange, UserCredential } from "./grpc/generated/index.ts";

/** A mechanism by which users prove that they know their password without sending it (RFC 5802, RFC 7677). */
export interface ScramMechanism {
  /** Its number in Kafka's protocol and in stored credentials. */
  readonly id: number;
  readonly name: string;
  readonly hash: HashName;
  readonly keyBytes: number;
}

export const scramMechanisms: readonly ScramMechanism[] = [
  { id: 1, name: "SCRAM-SHA-256", hash: "sha256", keyBytes: 32 },
  { id: 2, name: "SCRAM-SHA-512", hash: "sha512", keyBytes: 64 },
];

/** How many iterations the hash of a password may have. Kafka has the same limits. */
export const SCRAM_ITERATIONS = { min: 4096, max: 16_384 } as const;

export const SCRAM_SALT_BYTES = 32;

/**
 * The keys that a server stores instead of a password: with one it checks the client's proof, with the other it proves its own identity.
 */
export function scramKeys({ hash }: ScramMechanism, saltedPassword: Uint8Array): { storedKey: Uint8Array; serverKey: Uint8Array } {
  return { storedKey: hashOf(hash, hmacOf(hash, saltedPassword, "Client Key")), serverKey: hmacOf(hash, saltedPassword, "Server Key") };
}

/** Salts the password of a user for every mechanism, so that clients can use any of them.
 * @param current the credentials that the user has now, so that the cluster can tell whether the password changes */
export function credentialChanges(
  { deriveKey, random }: { readonly deriveKey: DeriveKey; readonly random: { bytes(length: number): Uint8Array } },
  { user, password, iterations = SCRAM_ITERATIONS.min }: { user: string; password: string; iterations?: number },
  current: readonly UserCredential[] = [],
): Promise<CredentialChange[]> {
  return Promise.all(
    scramMechanisms.map(async ({ id, hash }) => {
      const salt = random.bytes(SCRAM_SALT_BYTES);
      const saltedPassword = await deriveKey(hash, password, salt, iterations);
      const currentSalt = current.find(({ mechanism }) => mechanism === id)?.salt;
      const passwordWithCurrentSalt = currentSalt && (await deriveKey(hash, password, currentSalt, iterations));
      return { user, mechanism: id, remove: false, iterations, salt, saltedPassword, passwordWithCurrentSalt };
    }),
  );
}
