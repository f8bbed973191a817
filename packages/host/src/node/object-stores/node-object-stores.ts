import { fileURLToPath } from "node:url";
import { type Disk, type ObjectStore, ObjectStoreError, type ObjectStoreFactory, parseObjectStoreUrl } from "@ottla/runtime";
import { DirectoryStore } from "./directory-store.ts";
import type { S3Options } from "./s3/s3-client.ts";
import { S3Store } from "./s3/s3-store.ts";

/** The object stores of a real machine: directories and S3. */
export function nodeObjectStores(machine: S3Options & { readonly disk: Disk }): ObjectStoreFactory {
  return {
    open(url: string): ObjectStore {
      const location = parseObjectStoreUrl(url);
      if (location.kind === "s3") return new S3Store(url, location, machine);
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
