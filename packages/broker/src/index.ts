// The broker, and those of its components that other packages need.

export { Access } from "./access/access.ts";
export { clusterAuthorizationError } from "./access/checks.ts";
export { compileRulePattern } from "./authentication/principal-patterns.ts";
export { Broker, type BrokerHealth } from "./broker.ts";
export type { BrokerOptions } from "./broker-options.ts";
export { Authentication } from "./authentication/authentication.ts";
export { AuthenticationFailed } from "./authentication/failure.ts";
export { brokerIdentity, type Identity, type Login } from "./authentication/identity.ts";
export type { SentCredentials } from "./authentication/sent-credentials.ts";
export type { ClientWarnings } from "./client-warnings.ts";
export { LogLevel } from "./log-level.ts";
export { requesterOf } from "./operations/audit/change-reporter.ts";
export { hostOf } from "./operations/context.ts";
export type { LockObserver } from "./share-groups/members/lock-observer.ts";
export { KafkaAcceptor } from "./clients/kafka/kafka-acceptor.ts";
export { GapMarkers, type Outcome, type PartState, type TransactionPart } from "./partition/producers/gap-markers.ts";
export type { SchemaStore } from "./schemas/schema-store.ts";
export { type LogToRestore, restoreLogs } from "./restore/restore-logs.ts";
