import { fileURLToPath } from "node:url";
import { type Clock, type Disk, type ObjectStore, ObjectStoreError, type ObjectStoreFactory, parseObjectStoreUrl } from "@ottla/runtime";
import { DirectoryStore } from "./directory-store.ts";

/** The object stores of a real machine: directories and S3. */
export function nodeObjectStores(machine: { readonly disk: Disk; readonly clock: Clock }): ObjectStoreFactory {
  return {
    open(url: string): ObjectStore {
      const location = parseObjectStoreUrl(url);
      if (location.kind === "path") return new DirectoryStore(url, location.path, machine);
      if (location.kind === "file") return new DirectoryStore(url, directoryOf(url), machine);
      throw new ObjectStoreError("refused", `Cannot use ${url} on a real machine; use s3://bucket/prefix or file:///directory`);
    },
  };
}

function directoryOf(url: string): string {
  try {
    return fileURLToPath(url);
  } catch (error) {
    throw new ObjectStoreError("refused", `Cannot use ${url}: write an absolute path after file://, as in file:///mnt/backups`, {
      cause: error,
    });
  }
}
