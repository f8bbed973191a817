// A whole machine, real (node/) or simulated (memory/): the runtime, with a disk, key-value stores and object stores.

export * from "@ottla/runtime";
export { prometheusText } from "./exposition.ts";
export type { KeepUnsynced } from "./memory/disk/file-node.ts";
export { MemoryDisk, type DiskFault } from "./memory/disk/memory-disk.ts";
export type { DiskOperation } from "./memory/disk/operation-log.ts";
export { diskForPrograms, memoryHost, type MachineImage, type MemoryHost, type MemoryHostOptions } from "./memory/memory-host.ts";
export { MemoryBucket } from "./memory/memory-bucket.ts";
export { MemoryObjectStores, type ObjectFault, type ObjectRequest } from "./memory/memory-object-stores.ts";
export { MemoryStores } from "./memory/memory-stores.ts";
export { makeDirectories } from "./node/disk/make-directories.ts";
export { exposedFiles } from "./node/exposed-files.ts";
export { FORWARDING_HEADERS, LocalProxies } from "./node/local-proxies.ts";
export { nodeHost } from "./node/node-host.ts";
export { restrictToOwner } from "./node/owner-only.ts";
export { decodeText, getBOMEncoding } from "./text.ts";
export { isMissing, readWhole, removeIfExists, replaceFile, withFile, writeWhole } from "./whole-file.ts";
