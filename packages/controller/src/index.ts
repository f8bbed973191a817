// The controller role of a node: it keeps the cluster's metadata in a Raft log, and decides the requests that brokers send to it.
export { Controller } from "./controller.ts";
export type { ControllerInspection, ControllerOptions, ControllerStatus } from "./controller-options.ts";
export { recoverController, type RecoveredController } from "./recover.ts";
export { newClusterId } from "./cluster/founding.ts";
export { RestoredState, type RestoredPartition } from "./restore/restored-state.ts";
export { UNKNOWN_NODE } from "@ottla/quorum";
