// Deterministic simulation: runs real nodes on simulated machines with one virtual clock, injects faults, and checks the outcome.

// The simulated machines of a cluster and of its clients.
export { Cluster } from "./cluster/cluster.ts";
// Finds anomalies, such as lost or duplicated records, in a history of what clients sent and read.
export { check } from "./history/check.ts";
// A history consists of `Event`s: a `Send`, a `Read`, a `Commit` of an offset, a `ReportedEndOffset` or a `MetadataChange`.
// At the end of a run, a `FinalRead` holds all records that were read from a partition, and a `ReplicaDump` the content of one replica's log.
export type { Anomaly, Commit, FinalRead, ReplicaDump, Event, ReportedEndOffset, MetadataChange, Read, Send } from "./history/history.ts";
export type { SimulationOptions, SimulationReport } from "./report.ts";
// A simulated machine that runs a program of `@ottla/streams`.
export type { ProgramMachine } from "./machine/program-machine.ts";
// Runs the simulation of one seed.
export { simulate } from "./simulate.ts";
// Checks that programs which write one result for each input record have written it exactly once.
export { resultAnomalies } from "./history/transactions.ts";
// Records what happened in a run, as readable lines or as a hash that is equal for two runs of the same seed.
export { Trace } from "./trace.ts";
