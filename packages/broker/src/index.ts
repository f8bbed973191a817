// The broker, and those of its parts that other packages need.

// The authorizer (ACLs), and the error for a client that lacks a right on the cluster.
export { Access } from "./access/access.ts";
export { clusterAuthorizationError } from "./access/checks.ts";
// Compiles the pattern of a rule of `ssl.principal.mapping.rules`.
export { compileRulePattern } from "./clients/authentication/principal-patterns.ts";

export { Broker, type BrokerHealth } from "./broker.ts";
export type { BrokerOptions } from "./broker-options.ts";

// Authenticates clients. An `Identity` is the user that a client has authenticated as; an `AuthenticationResult` adds whether that is still valid.
export { Authentication, type AuthenticationResult } from "./clients/authentication/authentication.ts";
export { AuthenticationFailed } from "./clients/authentication/failure.ts";
export type { Identity } from "./clients/authentication/identity.ts";
export type { SentCredentials } from "./clients/authentication/sent-credentials.ts";

// A rate-limited logger for warnings that clients can trigger at will.
export type { ClientWarnings } from "./client-warnings.ts";
// A client's address without its port.
export { hostOf } from "./operations/context.ts";
// Lets a simulation check the record locks of share groups.
export type { LockObserver } from "./share-groups/lock-observer.ts";
// Accepts the connections of Kafka clients.
export { KafkaAcceptor } from "./clients/kafka/kafka-acceptor.ts";
