// Test clusters whose brokers run in one thread, on disks in memory, and the means to inject faults into them.

export type { PlainRecord } from "./operations/records.ts";
export type { AnswerFault } from "./brokers/answer-faults.ts";
export { BrokerCluster } from "./brokers/broker-cluster.ts";
export type { Logins } from "./brokers/cluster-security.ts";
export { Gate } from "./brokers/gate.ts";
export { heldDialledConnection, heldSession } from "./brokers/held-messages.ts";
export { intercepted } from "./brokers/request-frames.ts";
export { ProcessClock } from "./brokers/process-clock.ts";
export { MessageFlow } from "./brokers/message-flow.ts";
export { type LinkName, SlowLink } from "./brokers/slow-link.ts";
export { imitatedConnection } from "./imitation/imitated-connection.ts";
export { type ImitatedCluster, type Imitation, imitations, MARKER_DELAY_MS } from "./imitation/imitations.ts";
export { TestNode } from "./test-node.ts";
export { TransactionsV1Connection } from "./transactions-v1-connection.ts";
export { runFaults } from "./chaos/chaos.ts";
export { type BrokerAction, type BrokerActions, type CallName, Calls } from "./calls.ts";
