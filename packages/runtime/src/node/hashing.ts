import { createHash, createHmac, pbkdf2, pbkdf2Sync, timingSafeEqual } from "node:crypto";
import { promisify } from "node:util";
import type { DeriveKey, HashName } from "../hashing.ts";

const keyBytes: Readonly<Record<HashName, number>> = { sha256: 32, sha512: 64 };
const derive = promisify(pbkdf2);

export const nodeDeriveKey: DeriveKey = (hash, password, salt, iterations) => derive(password, salt, iterations, keyBytes[hash], hash);

/** Blocks the event loop. For simulations, because the timing of the thread pool is not deterministic. */
export const deriveKeySync: DeriveKey = async (hash, password, salt, iterations) =>
  pbkdf2Sync(password, salt, iterations, keyBytes[hash], hash);

export function hashOf(hash: HashName, data: Uint8Array): Uint8Array {
  return createHash(hash).update(data).digest();
}

export function hmacOf(hash: HashName, key: Uint8Array, data: Uint8Array | string): Uint8Array {
  return createHmac(hash, key).update(data).digest();
}

/** Compares two secrets in constant time, so that timing does not reveal where they differ. */
export function sameSecret(one: Uint8Array, other: Uint8Array): boolean {
  return one.byteLength === other.byteLength && timingSafeEqual(one, other);
}
