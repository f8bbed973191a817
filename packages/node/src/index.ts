// The public API of @ottla/node, which runs an Ottla node (a broker, a controller or both) inside the calling process.

export type { Health } from "./http/http-listener.ts";
export { readMetaProperties } from "./meta-properties.ts";
export { Node, type NodeOptions, type Settings } from "./node.ts";
export { BackupError, type BackupErrorCode, type MissingOffsets } from "@ottla/remote";
export { restoreCluster, type RestoredCluster, type RestoreOptions, type RestoreProgress } from "./restore/restore-cluster.ts";
export type { NodeInspector } from "./components.ts";
export { version } from "@ottla/protocol";
