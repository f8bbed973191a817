import type { GroupConsumerOptions } from "@ottla/client";
import type { RawAssignor } from "@ottla/client/internal";
import type { ConsumerConfig, ConsumerRunConfig, EachBatchHandler, EachMessageHandler } from "../api/consumer.ts";
import { type IgnoredOptions, invalid, nameOf, numberOption } from "../session/options.ts";
import { type Session, SESSION_OPTIONS } from "../session/session.ts";
import { customAssigners } from "./custom-assigners.ts";

const MIB = 1 << 20;
const GROUP_OPTIONS = ["groupId", "sessionTimeout", "rebalanceTimeout", "heartbeatInterval", "partitionAssigners", "ottla"];
const FETCH_OPTIONS = ["readUncommitted", "rackId", "minBytes", "maxWaitTimeInMs", "maxBytes", "maxBytesPerPartition"];
const COMMIT_OPTIONS = ["autoCommit", "autoCommitInterval", "autoCommitThreshold", "eachBatchAutoResolve"];
/** A broker has only a few long polls of a consumer at a time, and further partitions wait until one of those ends. */
const MAX_IDLE_WAIT_MS = 1_000;

export interface ConsumerSettings {
  readonly client: Omit<GroupConsumerOptions, "topics">;
  readonly assignors: readonly RawAssignor[] | null;
  readonly heartbeatIntervalMs: number;
}

export interface RunSettings {
  readonly eachMessage: EachMessageHandler | undefined;
  readonly eachBatch: EachBatchHandler | undefined;
  readonly resolvesBatches: boolean;
  readonly concurrency: number;
  readonly autoCommit: boolean;
  /** Both are Infinity unless they are set. */
  readonly commitIntervalMs: number;
  readonly commitThreshold: number;
}

export function consumerSettings(session: Session, config: ConsumerConfig): ConsumerSettings {
  const { ignored } = session.shared;
  ignored.check(config, [...SESSION_OPTIONS, ...GROUP_OPTIONS, ...FETCH_OPTIONS]);
  const group = nameOf("groupId", config.groupId);
  const limited = (name: keyof ConsumerConfig, byDefault: number, min: number, max: number): number =>
    ignored.limited(name, config[name], { byDefault, min, max });
  const sessionTimeoutMs = limited("sessionTimeout", 30_000, 1_000, 3_600_000);
  const heartbeatIntervalMs = limited("heartbeatInterval", 3_000, 10, Infinity);
  if (heartbeatIntervalMs >= sessionTimeoutMs)
    throw invalid("heartbeatInterval", heartbeatIntervalMs, `below sessionTimeout, ${sessionTimeoutMs}`);
  if (config.heartbeatInterval != null && heartbeatIntervalMs > sessionTimeoutMs / 6)
    ignored.add(`heartbeatInterval: ${heartbeatIntervalMs}`, "its limit is a sixth of sessionTimeout");
  const minBytes = limited("minBytes", 1, 0, 8 * MIB);
  const maxWaitMs = limited("maxWaitTimeInMs", 5_000, 0, 60_000);
  const assignors = customAssigners(session, config);
  const client: ConsumerSettings["client"] = {
    ...membershipOf(config, ignored, { sessionTimeoutMs, hasAssigners: assignors !== null }),
    group,
    autoCommit: false,
    offsetReset: "latest",
    isolation: config.readUncommitted ? "read_uncommitted" : "read_committed",
    rack: config.rackId ?? "",
    rebalanceTimeoutMs: limited("rebalanceTimeout", 60_000, 1_000, 86_400_000),
    minBytes,
    maxWaitMs: minBytes > 1 ? maxWaitMs : Math.min(maxWaitMs, MAX_IDLE_WAIT_MS),
    maxBytes: limited("maxBytes", 10 * MIB, 1, 64 * MIB),
    maxPartitionBytes: limited("maxBytesPerPartition", MIB, 1, 64 * MIB),
  };
  return { client, assignors, heartbeatIntervalMs };
}

function membershipOf(
  config: ConsumerConfig,
  ignored: IgnoredOptions,
  { sessionTimeoutMs, hasAssigners }: { readonly sessionTimeoutMs: number; readonly hasAssigners: boolean },
): Partial<ConsumerSettings["client"]> {
  const { rebalancing = "eager", instanceId, ...unknown } = config.ottla ?? {};
  for (const name of Object.keys(unknown)) throw invalid("option in ottla", name, "rebalancing or instanceId");
  const identity = instanceId === undefined ? {} : { instanceId: nameOf("ottla.instanceId", instanceId) };
  if (rebalancing === "eager") return { ...identity, sessionTimeoutMs, assignor: "RoundRobinAssigner" };
  if (hasAssigners) throw invalid("ottla.rebalancing", rebalancing, '"eager" with partitionAssigners');
  // Without an assignor the client offers kafkajs's too, so that a group can change one member at a time.
  if (rebalancing === "cooperative") return { ...identity, sessionTimeoutMs };
  if (rebalancing !== "server") throw invalid("ottla.rebalancing", rebalancing, '"eager", "cooperative" or "server"');
  for (const name of ["sessionTimeout", "heartbeatInterval"] as const)
    if (config[name] != null) ignored.add(name, 'with rebalancing: "server" the brokers set it');
  return { ...identity, groupProtocol: "consumer" };
}

export function runSettings(config: ConsumerRunConfig, ignored: IgnoredOptions): RunSettings {
  ignored.check(config, [...COMMIT_OPTIONS, "eachMessage", "eachBatch", "partitionsConsumedConcurrently"]);
  const { eachMessage, eachBatch, eachBatchAutoResolve = true, autoCommit = true } = config;
  if (eachMessage && eachBatch) ignored.add("eachBatch", "eachMessage comes first, as in kafkajs");
  const concurrency = numberOption("partitionsConsumedConcurrently", config.partitionsConsumedConcurrently, 1);
  if (concurrency < 1) throw invalid("partitionsConsumedConcurrently", concurrency, "at least 1");
  return {
    eachMessage,
    eachBatch,
    resolvesBatches: eachBatchAutoResolve,
    concurrency: Math.min(Math.floor(concurrency), 10_000),
    autoCommit,
    commitIntervalMs: numberOption("autoCommitInterval", config.autoCommitInterval, Infinity),
    commitThreshold: numberOption("autoCommitThreshold", config.autoCommitThreshold, Infinity),
  };
}
