// Deterministic simulation: runs real nodes on simulated machines with one virtual clock, injects faults, and checks the outcome.

export { transferKinds } from "./bulk/transfer.ts";
export { Cluster } from "./cluster/cluster.ts";
export { linkChoices } from "./cluster/link-scenario.ts";
export { check } from "./history/check.ts";
export type { Anomaly, Commit, FinalRead, ReplicaDump, Event, ReportedEndOffset, MetadataChange, Read, Send } from "./history/history.ts";
export type { SimulationOptions, SimulationReport } from "./report.ts";
export type { ProgramMachine } from "./machine/program-machine.ts";
export { simulate } from "./simulate.ts";
export { resultAnomalies } from "./history/transactions.ts";
export { Trace } from "./trace.ts";
