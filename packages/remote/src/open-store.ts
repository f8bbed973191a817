import type { Host, ObjectStore } from "@ottla/host";
import { BackupError } from "./errors.ts";

/** @returns null for an empty URL
 * @throws BackupError if the host has no object stores; ObjectStoreError for a URL that cannot be used */
export function openObjectStore({ objectStores }: Pick<Host, "objectStores">, url: string): ObjectStore | null {
  if (url === "") return null;
  if (objectStores === undefined)
    throw new BackupError("UNUSABLE_STORE", "Cannot use remote.storage.url: the host that was given to this node has no objectStores");
  return objectStores.open(url);
}
