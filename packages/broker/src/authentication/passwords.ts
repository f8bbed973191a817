import { BoundedMap, type DeriveKey, getOrCreate, hmacOf, Limiter, type Random, sameSecret } from "@ottla/host";
import { scramKeys, scramMechanisms } from "@ottla/protocol";
import { AuthenticationFailed, wrongPassword } from "./failure.ts";
import type { StoredCredential, KnownCredentials } from "./known-credentials.ts";

/** Limit on the threads that hash passwords. Node.js has four threads, which also serve the disk. */
const THREADS_MAX = 2;
/** Limit on the correct passwords that are cached, at about 200 bytes each. */
const CACHED_MAX = 10_000;

/** Checks the passwords of clients against the salted credentials of the cluster. A correct password is cached as a keyed hash until the
 * credential changes, so that thousands of clients can reconnect at once. */
export class PasswordVerifier {
  readonly #credentials: KnownCredentials;
  readonly #deriveKey: DeriveKey;
  readonly #limiter = new Limiter(THREADS_MAX);
  readonly #secret: Uint8Array;
  /** The credentials of correct passwords, by the hash of user and password. */
  readonly #verified = new BoundedMap<string, StoredCredential>(CACHED_MAX);
  /** Checks in flight, so that clients with the same user and password share one check. */
  readonly #checks = new Map<string, Promise<StoredCredential>>();

  constructor(credentials: KnownCredentials, deriveKey: DeriveKey, random: Random) {
    this.#credentials = credentials;
    this.#deriveKey = deriveKey;
    this.#secret = random.bytes(32);
  }

  /** @returns the credential to which the password belongs
   * @throws AuthenticationFailed when the user is unknown or the password is wrong */
  async check(user: string, password: string): Promise<StoredCredential> {
    const key = Buffer.from(hmacOf("sha256", this.#secret, JSON.stringify([user, password]))).toString("base64");
    const credential = this.#verified.get(key);
    if (credential !== undefined && this.#credentials.isCurrent(credential)) return credential;
    this.#verified.delete(key);
    return getOrCreate(this.#checks, key, () =>
      this.#limiter.run(() => this.#compare(user, password, key)).finally(() => this.#checks.delete(key)),
    );
  }

  /**
   * Compares the password with the credential of every mechanism, because each mechanism may have a different password. The comparison
   * takes just as long for an unknown user, so timing does not reveal which users exist.
   */
  async #compare(user: string, password: string, key: string): Promise<StoredCredential> {
    for (const mechanism of scramMechanisms) {
      // For an unknown user, `find` returns a fake credential, and `isReal` is false.
      const { credential, isReal } = this.#credentials.find(user, mechanism);
      const salted = await this.#deriveKey(mechanism.hash, password, credential.salt, credential.iterations);
      const matches = sameSecret(scramKeys(mechanism, salted).storedKey, credential.storedKey);
      if (matches && isReal) {
        this.#remember(key, credential);
        return credential;
      }
    }
    const known = scramMechanisms.find((mechanism) => this.#credentials.find(user, mechanism).isReal);
    throw known === undefined ? new AuthenticationFailed("unknown user", this.#credentials.whyMissing(user)) : wrongPassword(user);
  }

  #remember(key: string, credential: StoredCredential): void {
    this.#verified.set(key, credential);
  }
}
