// Only the elected process sends the ticks. It is fencing that keeps two processes from sending the same tick (ADR 0032).
import { type ErrorName, ProtocolError } from "@ottla/protocol";
import { delay, doublingMs, messageOf, withJitter } from "@ottla/runtime";
import { ensureTopic } from "../admin/topics/ensure-topic.ts";
import type { ClientContext } from "../client-context.ts";
import { Consumer } from "../consumer/consumer.ts";
import { type Candidate, standForElection } from "../consumer/election.ts";
import { OptionError } from "../errors.ts";
import type { RunSettings } from "./options.ts";
import { TOPIC_CONFIGS } from "./plan-log.ts";
import { sendTicks, TickFailure } from "./send-ticks.ts";

const RETRY = { firstMs: 250, maxMs: 30_000 };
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
  const candidate: Candidate = {
    name: topic,
    sessionTimeoutMs: SESSION_TIMEOUT_MS,
    // The member reads nothing, so its lag would mean nothing.
    createMember: (options) => new Consumer({ ...client, telemetry: null }, options, () => {}),
    lead: (term) => sendTicks(client, settings, term, () => (failures = 0)),
    watch: (_, ending) => recreateDeletedTopic(client, topic, ending),
    countsAfterAbort: (error) => error instanceof TickFailure,
  };
  while (!signal.aborted) {
    const startMs = cluster.host.clock.monotonicMs();
    try {
      await ensureTopic(cluster, topic, TOPIC_CONFIGS, signal);
      hasStarted = true;
      return await standForElection(cluster, candidate, signal);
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

/** Creates the topic again if it is deleted. Otherwise the group would have no partition to assign, and no process would be elected. */
async function recreateDeletedTopic({ cluster }: ClientContext, topic: string, signal: AbortSignal): Promise<never> {
  for (;;) {
    await delay(cluster.host.clock, TOPIC_CHECK_MS, signal);
    await ensureTopic(cluster, topic, TOPIC_CONFIGS, signal);
  }
}
