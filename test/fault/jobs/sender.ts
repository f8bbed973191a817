import { setTimeout as delay } from "node:timers/promises";
import type { Ottla } from "@ottla/client";
import { kindOf, topics } from "./job.ts";

const MAX_IN_FLIGHT = 500;
/** No multiple of what decides on the kind of a job, so that each key has all kinds. */
const KEYS = 41;
const LATER_MS = 1_000;

/** A job that the cluster has acknowledged, and where it is. */
export interface SentJob {
  readonly job: number;
  readonly key: string;
  readonly partition: number;
  readonly offset: number;
}

/** Sends numbered jobs without pause until the signal aborts.
 * @param caughtUp resolves once the workers are not far behind: on a busy machine the run would never end otherwise
 * @returns those that were acknowledged */
export async function sendJobs(
  ottla: Ottla,
  signal: AbortSignal,
  caughtUp: (sent: number) => Promise<void>,
  perSecond = 150,
): Promise<SentJob[]> {
  const sent: SentJob[] = [];
  const open = new Set<Promise<void>>();
  await using producer = ottla.producer({ lingerMs: 1, deliveryTimeoutMs: 120_000 });
  const startedMs = performance.now();
  for (let job = 0; !signal.aborted; job++) {
    const aheadMs = (job / perSecond) * 1000 - (performance.now() - startedMs);
    if (aheadMs > 20) await delay(aheadMs);
    if (job % perSecond === 0) await caughtUp(job);
    while (open.size >= MAX_IN_FLIGHT) await Promise.race(open);
    const key = `k${job % KEYS}`;
    const later = kindOf(job) === "later" ? { deliverAt: Date.now() + LATER_MS } : {};
    const sending = producer
      .send(topics.jobs, { key, value: String(job), ...later })
      .then(
        ({ partition, offset }) => void sent.push({ job, key, partition, offset }),
        () => {}, // its outcome is unknown, so that nothing is promised
      )
      .finally(() => open.delete(sending));
    open.add(sending);
  }
  await Promise.all(open);
  return sent;
}
