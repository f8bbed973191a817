// Test clusters whose brokers run in one thread, on disks in memory, and the means to inject faults into them.

// A record as plain data, which can be posted between threads.
export type { PlainRecord } from "./operations/records.ts";
// A fault to inject into a client's request or its response.
export type { AnswerFault } from "./brokers/answer-faults.ts";
export { BrokerCluster } from "./brokers/broker-cluster.ts";
// The credentials of clients, a user's permissions, and the users of a cluster by name.
export type { Logins, Rights, Users } from "./brokers/cluster-security.ts";
// Simulates freezing or killing a process, by holding back or dropping its timers and messages.
export { Gate } from "./brokers/gate.ts";
// Wraps a gRPC session, so that its messages are held back while the network is interrupted or delayed.
export { heldSession } from "./brokers/held-messages.ts";
// A clock whose timers wait while their process is frozen, and never fire once it is killed.
export { ProcessClock } from "./brokers/process-clock.ts";
// Interrupts or delays the messages of a broker.
export { Traffic } from "./brokers/traffic.ts";
// A single broker, for tests of Ottla itself.
export { TestNode } from "./test-node.ts";
// Injects random faults, chosen by a seed, until a signal aborts.
export { runFaults } from "./chaos/chaos.ts";
// The actions that a test can apply to a broker, and the methods that it calls, by message, in the brokers' thread.
export { type BrokerAction, type BrokerActions, type CallName, Calls } from "./calls.ts";
