// The public API of `@ottla/test`, with which applications test their code against a cluster.

// A cluster of real brokers in a thread of the test process. `Outcome` is a fault to inject into requests, `AnswerOptions` chooses those requests, and
// `Login` has a user's credentials.
export { type AnswerOptions, Cluster, type Login, type Outcome, startCluster, type WaitOptions } from "./cluster.ts";
export type { ClusterOptions, TopicOptions } from "./options.ts";
// The users of a test cluster and their permissions.
export type { Rights, Users } from "@ottla/testbed";
export type { ReceivedRecord, RecordToSend } from "./records.ts";
export type { TestBroker } from "./test-broker.ts";
// A cluster that starts before the first test of a file, is emptied before each test, and closes after the last.
export { useCluster } from "./use-cluster.ts";
// Runs a scenario on simulated machines with random faults, once for each seed. `Explored` is the summary of these runs.
export { explore, type ExploreOptions, type Explored } from "./explore/explore.ts";
// A `Scenario` sets up its programs and checks through a `Scene`. `Topics` gives a check the records that each topic has at the end.
export type { Scenario, Scene, Topics } from "./explore/seed-run.ts";
// The application code that runs in one simulated process.
export type { Program } from "./explore/simulated-process.ts";
