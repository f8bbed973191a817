import { abortable, deadline, delay, explainTimeout, messageOf } from "@ottla/runtime";
import type { ClientContext } from "../client-context.ts";
import type { Transaction } from "../producer/api.ts";
import { dateOf, type RunSettings, type Tick } from "./options.ts";
import { PlanLog } from "./plan-log.ts";
import { type Plan, planAfterTick, planAtTakeover, planFromLastTick } from "./plan.ts";

/**
 * Between two ticks the plan is written again at this interval. That corrects the drift of the process's clock, keeps the transactional id
 * from expiring, and shows a fault long before a rare tick is due.
 */
const REFRESH_MS = 600_000;
/** The clocks of two brokers may differ by this much before the schedule treats one of them as wrong. */
const MAX_CLOCK_STEP_MS = 60_000;

/** A failure of `eachTick` or of its records. The tick is retried whatever the cause is. */
export class TickFailure extends Error {}

/**
 * The work of the elected process: takes over, and then sends each tick when it is due. Resolves when no tick is left.
 * @param signal ends the waits, but not a tick in progress
 * @param onProgress called after each tick, and after each wait without one
 * @throws the first failure; the reason of the signal
 */
export async function sendTicks(client: ClientContext, settings: RunSettings, signal: AbortSignal, onProgress: () => void): Promise<void> {
  const { clock } = client.cluster.host;
  await using log = new PlanLog(client, settings);
  const stored = await log.takeOver(signal);
  let plan = planAtTakeover(stored, settings.next, log.nowMs());
  await log.write(plan);
  for (;;) {
    const { sentMs, afterMs, dueMs } = plan;
    if (isInFuture(afterMs, log) && afterMs !== sentMs) {
      plan = planFromLastTick(plan, settings.next, log.nowMs());
      await log.write(plan);
      continue;
    }
    if (dueMs === null) return;
    if (isInFuture(afterMs, log)) reportEarlyTick(client, settings, afterMs, log.nowMs());
    const waitMs = dueMs - log.nowMs();
    await delay(clock, Math.min(waitMs, REFRESH_MS), signal);
    if (waitMs > REFRESH_MS) await log.write(plan);
    else {
      plan = planAfterTick(dueMs, settings.next, log.nowMs());
      await sendTick(client, settings, log, plan, { scheduledAt: dateOf(dueMs), previousAt: sentMs === null ? null : dateOf(sentMs) });
    }
    onProgress();
  }
}

async function sendTick(client: ClientContext, settings: RunSettings, log: PlanLog, plan: Plan, tick: Omit<Tick, "signal">): Promise<void> {
  let wasCalled = false;
  const send = async (tx: Transaction): Promise<void> => {
    // Writing the plan has just updated our estimate of the cluster's time, so check again that the tick is due.
    if (isInFuture(tick.scheduledAt.getTime(), log))
      throw new Error(`the cluster's clock has gone back, so the tick of ${tick.scheduledAt.toISOString()} is not due yet`);
    wasCalled = true;
    const limit = deadline(client.cluster.host.clock, settings.timeoutMs, "eachTick");
    using _ = explainTimeout(limit.signal, () => log.lastSendError());
    try {
      await abortable(client.callbacks.track(settings.eachTick({ ...tick, signal: limit.signal }, tx)), limit.signal);
    } finally {
      limit.cancel();
    }
  };
  try {
    await log.write(plan, send);
  } catch (cause) {
    if (!wasCalled) throw cause;
    throw new TickFailure(`the tick of ${tick.scheduledAt.toISOString()} has failed: ${messageOf(cause)}`, { cause });
  }
}

/** Whether the cluster's clock has gone back, given a time that it had already reached. */
function isInFuture(reachedMs: number, log: PlanLog): boolean {
  return reachedMs > log.nowMs() + MAX_CLOCK_STEP_MS;
}

/**
 * Logs that a tick was sent early, while the cluster's clock was ahead. No tick is sent twice, so the schedule is silent until the tick
 * after that one is due.
 */
function reportEarlyTick({ cluster }: ClientContext, { name, topic }: RunSettings, sentMs: number, nowMs: number): void {
  const [sent, now] = [sentMs, nowMs].map((ms) => dateOf(ms).toISOString());
  cluster.logger.error(
    { schedule: name },
    `schedule "${name}" has already sent the tick of ${sent}, but the cluster's clock has gone back to ${now}, so it sends nothing until the tick after that one. Check the brokers' clocks. If they are right and you cannot wait, delete topic "${topic}": the schedule then starts again from now, and repeats the ticks that it has sent early`,
  );
}
