import { ObjectStoreError, parseObjectStoreUrl } from "@ottla/runtime";
import { InvalidValue, type Setting } from "../setting.ts";
import { int, long, string } from "../setting-types.ts";

const MiB = 1024 * 1024;

function objectStoreUrl({ doc }: { doc: string }): Setting<string> {
  const text = string({ default: "", allowEmpty: true, doc });
  return {
    ...text,
    allowed: "s3://bucket/prefix, file:///directory, the path of a directory, or empty",
    parse(given, warn) {
      const url = text.parse(given, warn);
      try {
        if (url !== "") parseObjectStoreUrl(url);
        return url;
      } catch (error) {
        throw error instanceof ObjectStoreError ? new InvalidValue(String(error.cause)) : error;
      }
    },
  };
}

/** The settings for the backup and for tiered storage. */
export const remoteStorageSettings = {
  remoteStorageUrl: objectStoreUrl({
    doc: "The object store for the backup and for tiered topics, such as s3://backups/shop or file:///mnt/backups. If empty, there is neither. Give every node of the cluster the same value.",
  }),
  remoteBackupIntervalMs: int({
    default: 60_000,
    min: 100,
    doc: "The time between restore points, and so the most that a restore loses while the backup keeps up.",
  }),
  remoteBackupRetentionMs: long({
    default: 7 * 24 * 3_600_000,
    min: 1000,
    doc: "How far back the cluster can be restored. Deleted records and topics stay in the object store for at least this long, and for up to two and a half times as long.",
  }),
  remoteBackupCheckIntervalMs: long({
    default: 6 * 3_600_000,
    min: 1000,
    doc: "How often the cluster checks that the object store has every object of its partitions. It also checks when a controller becomes the active one.",
  }),
  remoteBackupCheckBytes: long({
    default: 64 * MiB,
    min: 0,
    doc: "How many bytes of records each check downloads, chosen at random, to find objects that are damaged rather than missing.",
  }),
  remoteStorageObjectBytes: int({
    default: 8 * MiB,
    min: 1024,
    max: 64 * MiB,
    doc: "The size of the objects that brokers upload. Partitions with less than an eighth of this to upload share objects. The default is lower on a node with less than 4 GiB of memory (node.memory.bytes).",
  }),
  remoteStorageCacheBytes: long({
    default: 128 * MiB,
    min: 1024,
    doc: "The memory in which a broker keeps the tiered records that it has downloaded for consumers. The default is lower on a node with less than 4 GiB of memory (node.memory.bytes).",
  }),
} as const;
