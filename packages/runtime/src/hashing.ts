export type HashName = "sha256" | "sha512";

/** Derives a key from a password with PBKDF2 and HMAC (RFC 8018), without blocking the event loop. The key is as long as the hash. */
export type DeriveKey = (hash: HashName, password: string, salt: Uint8Array, iterations: number) => Promise<Uint8Array>;
