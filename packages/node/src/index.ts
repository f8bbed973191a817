// The public API of @ottla/node, which runs an Ottla node (a broker, a controller or both) inside the calling process.

// Whether a node is live, serving and ready.
export type { Health } from "./http/http-listener.ts";
// Reads `meta.properties`, which says to which node and cluster a data directory belongs.
export { readMetaProperties } from "./meta-properties.ts";
export { Node, type NodeOptions, type Settings } from "./node.ts";
// Gives tests access to the broker and the controller of a node.
export type { NodeInspector } from "./parts.ts";
export { version } from "@ottla/protocol";
