import assert from "node:assert";

/** Whether Ottla can have written an object of this name. Listings leave out all others. */
export function isObjectKey(key: string): boolean {
  return /^[\w-]+(?:\/[\w-]+)*$/.test(key);
}

/** Keys also come out of manifests, and must not lead out of the store. */
export function assertObjectKey(key: string): void {
  assert(isObjectKey(key), `${JSON.stringify(key)} is not the key of an object`);
}
