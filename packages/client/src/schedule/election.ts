// Elects the process that sends the ticks: it is the group member that gets partition 0 of the schedule's topic. The election only avoids
// contention. It is fencing that keeps two processes from sending the same tick (ADR 0032).
import { type ErrorName, ProtocolError } from "@ottla/protocol";
import { delay, doublingMs, forwardAbort, messageOf, onAbort, withJitter } from "@ottla/runtime";
import type { ClientContext } from "../client-context.ts";
import { Consumer } from "../consumer/consumer.ts";
import { OptionError } from "../errors.ts";
import type { TopicPartition } from "../records.ts";
import type { RunSettings } from "./options.ts";
import { ensureTopic } from "./plan-log.ts";
import { sendTicks, TickFailure } from "./send-ticks.ts";

const RETRY = { firstMs: 250, maxMs: 30_000 };
/** Over Kafka's protocol, another process takes over this long after a kill. */
const SESSION_TIMEOUT_MS = 10_000;
const TOPIC_CHECK_MS = 60_000;
const PERMANENT: readonly ErrorName[] = [
  "TOPIC_AUTHORIZATION_FAILED",
  "GROUP_AUTHORIZATION_FAILED",
  "TRANSACTIONAL_ID_AUTHORIZATION_FAILED",
  "INCONSISTENT_CLUSTER_ID",
  "INVALID_TRANSACTION_TIMEOUT",
];

/** A failure after this long in the group counts as the first one again. */
const FORGET_FAILURES_MS = 600_000;

/**
 * Takes part in the election until the signal aborts or no tick is left. After a failure it leaves the group for a while, so that a process
 * without that fault takes over.
 * @throws an error that a retry cannot fix
 */
export async function runSchedule(client: ClientContext, settings: RunSettings, signal: AbortSignal): Promise<void> {
  const { cluster } = client;
  const { name, topic } = settings;
  let hasStarted = false;
  let failures = 0;
  while (!signal.aborted) {
    const startMs = cluster.host.clock.monotonicMs();
    try {
      await ensureTopic(cluster, topic, signal);
      hasStarted = true;
      return await standForElection(client, settings, signal, () => (failures = 0));
    } catch (error) {
      if (signal.aborted && !(error instanceof TickFailure)) return;
      if (error instanceof OptionError) throw error;
      if (error instanceof ProtocolError && (PERMANENT.includes(error.error) || (!hasStarted && !error.retriable))) throw error;
      // A standby sends no tick that would reset the count.
      if (cluster.host.clock.monotonicMs() - startMs > FORGET_FAILURES_MS) failures = 0;
      failures++;
      // Any other failure is only a warning the first time, because a process that was frozen and replaced always fails once.
      const level = error instanceof TickFailure || failures > 1 ? "error" : "warn";
      cluster.logger[level]({ schedule: name, attempts: failures }, `schedule "${name}" will try again: ${messageOf(error)}`);
      await delay(cluster.host.clock, withJitter(cluster.host.random, doublingMs(failures, RETRY)), signal).catch(() => {});
    }
  }
}

/** Stays in the group until the signal aborts, no tick is left, or something fails. */
async function standForElection(client: ClientContext, settings: RunSettings, stop: AbortSignal, onProgress: () => void): Promise<void> {
  const { cluster } = client;
  const { topic } = settings;
  const ending = new AbortController();
  using _ = forwardAbort(stop, ending);
  const failures: unknown[] = [];
  /** Ends the membership when `work` ends, unless the signal has interrupted it. */
  const supervise = async (work: Promise<void>, signal: AbortSignal): Promise<void> => {
    try {
      await work;
    } catch (error) {
      if (signal.aborted && !(error instanceof TickFailure)) return;
      failures.push(error);
    }
    ending.abort();
  };
  let term: { readonly revoked: AbortController; readonly ended: Promise<void> } | null = null;
  onAbort(ending.signal, () => term?.revoked.abort());
  const hasFirst = (partitions: readonly TopicPartition[]): boolean => partitions.some(({ partition }) => partition === 0);
  const onAssigned = (partitions: readonly TopicPartition[]): void => {
    if (!hasFirst(partitions) || term !== null || ending.signal.aborted) return;
    const revoked = new AbortController();
    term = { revoked, ended: supervise(sendTicks(client, settings, revoked.signal, onProgress), revoked.signal) };
  };
  const resign = async (): Promise<void> => {
    term?.revoked.abort();
    await term?.ended;
    term = null;
  };
  const onRevoked = async (partitions: readonly TopicPartition[]): Promise<void> => {
    if (hasFirst(partitions)) await resign();
  };
  const session = cluster.traits.hasClassicGroups ? { sessionTimeoutMs: SESSION_TIMEOUT_MS } : {};
  // The member reads nothing, so its lag would mean nothing.
  const member = new Consumer(
    { ...client, telemetry: null },
    { group: topic, topics: [topic], autoCommit: false, ...session, onAssigned, onRevoked, onLost: onRevoked },
    () => {},
  );
  member.pause();
  const watching = supervise(recreateDeletedTopic(client, topic, ending.signal), ending.signal);
  await supervise(member.run({ signal: ending.signal, eachBatch: () => {} }), ending.signal);
  await resign();
  await Promise.all([watching, member.close()]);
  if (failures.length > 0) throw failures[0];
}

/** Creates the topic again if it is deleted. Otherwise the group would have no partition to assign, and no process would be elected. */
async function recreateDeletedTopic({ cluster }: ClientContext, topic: string, signal: AbortSignal): Promise<never> {
  for (;;) {
    await delay(cluster.host.clock, TOPIC_CHECK_MS, signal);
    await ensureTopic(cluster, topic, signal);
  }
}
