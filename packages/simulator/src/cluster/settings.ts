import type { Settings } from "@ottla/node";
import { RACK_AWARE_SELECTOR } from "@ottla/settings";
import { DATA_DIRECTORY } from "../machine/machine.ts";

export const GRPC_PORT = 9093;
export const KAFKA_PORT = 9092;
export const NODE_PORT = 9095;

/**
 * For groups of streams programs, and all groups on the Kafka transport. It is shorter than usual, because the partitions of a dead process
 * are not read until its session expires, and a run lasts only a minute.
 */
export const SESSION_TIMEOUT_MS = 8_000;
const groupSettings: Settings = { "group.consumer.session.timeout.ms": SESSION_TIMEOUT_MS, "group.consumer.heartbeat.interval.ms": 1_000 };

/** The only user of Kafka listeners with SASL. */
export const login = { user: "program", password: "simulated-password", saslMechanism: "PLAIN" } as const;

/** Settings for Kafka listeners at which a client must authenticate again every `sessionMs`. */
export function saslSettings(sessionMs: number): Settings {
  return {
    "listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT",
    "grpc.security.protocol": "PLAINTEXT",
    "node.security.protocol": "PLAINTEXT",
    "sasl.initial.users": `${login.user}=${login.password}`,
    "connections.max.reauth.ms": sessionMs,
  };
}

export interface NodeSettingsOptions {
  readonly flushPolicy: string;
  /** Whether the sessions of group members last {@link SESSION_TIMEOUT_MS}. */
  readonly hasShortSessions: boolean;
  readonly racks: boolean;
  /** Whether brokers check retention often enough for it to take effect in a short run. */
  readonly hasRetention: boolean;
}

/** The rack of a node, if nodes have racks. */
export function rackOf(nodeId: number): string {
  return `rack${nodeId}`;
}

/**
 * The settings of a simulated node. Sizes are small, so that a short run rolls segments and writes checkpoints, and so that the caches of
 * many node processes fit into the memory.
 */
export function nodeSettings(
  nodeId: number,
  voters: readonly number[],
  { flushPolicy, hasShortSessions, racks, hasRetention }: NodeSettingsOptions,
): Settings {
  const host = `node${nodeId}`;
  const isVoter = voters.includes(nodeId);
  return {
    "node.id": nodeId,
    "data.dir": DATA_DIRECTORY,
    listeners: `${host}:${KAFKA_PORT}`,
    "grpc.listeners": `${host}:${GRPC_PORT}`,
    "http.listeners": "",
    "node.listeners": `${host}:${NODE_PORT}`,
    ...(isVoter
      ? { "controller.quorum.voters": voters.map((id) => `${id}@node${id}:${NODE_PORT}`).join(",") }
      : { "controller.quorum.bootstrap.servers": voters.map((id) => `node${id}:${NODE_PORT}`).join(",") }),
    "log.segment.bytes": 16_384,
    "log.index.interval.bytes": 1024,
    "log.min.free.bytes": 8 << 20,
    "log.cache.bytes": 1_048_576,
    "log.flush.policy": flushPolicy,
    "controller.log.checkpoint.records": 60,
    "auto.create.topics.enable": false,
    "shutdown.timeout.ms": 5_000,
    ...(hasShortSessions ? groupSettings : {}),
    ...(hasRetention ? { "log.retention.check.interval.ms": 3_000 } : {}),
    ...(racks ? { "broker.rack": rackOf(nodeId), "replica.selector.class": RACK_AWARE_SELECTOR } : {}),
  };
}
