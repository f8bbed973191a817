// The controller role of a node: it keeps the cluster's metadata in a Raft log, and decides the requests that brokers send to it.
export { Controller } from "./controller.ts";
// `ControllerInspection` is the Raft state that the simulator checks.
export type { ControllerInspection, ControllerOptions, ControllerStatus } from "./controller-options.ts";
// Makes a stopped controller the only voter, after the majority is lost for good or its own files are damaged.
export { recoverController, type RecoveredController } from "./recover.ts";
// The node id (-1) of a controller of which only the address is known.
export { UNKNOWN_NODE } from "@ottla/quorum";
