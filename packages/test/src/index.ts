// The public API of `@ottla/test`, with which applications test their code against a cluster.

export { type AnswerOptions, Cluster, type Login, type Outcome, startCluster, type WaitOptions } from "./cluster.ts";
export type { AnyTopic, ClusterOptions, TopicOptions, Users } from "./options.ts";
export type { Rights } from "@ottla/client";
export type { ImitatedCluster } from "@ottla/testbed";
export type { EncodeOptions, ReceivedRecord, ReceivedSchema, RecordToSend, TypedRecord } from "./records.ts";
export type { LinkOptions, TestBroker } from "./test-broker.ts";
export { useCluster } from "./use-cluster.ts";
export { explore, type ExploreOptions, type Explored } from "./explore/explore.ts";
export type { Scenario, Scene, Topics } from "./explore/seed-run.ts";
export type { Program } from "./explore/simulated-process.ts";
