// A tick that fails commits nothing, so its time stays in the stored plan as the next one. That is how anyone can see that it is overdue.
import { forEachConcurrently, messageOf, type StallDeadline, stallDeadline } from "@ottla/runtime";
import { isDenied } from "../admin/access/is-denied.ts";
import { Admin } from "../admin/admin.ts";
import type { CallOptions } from "../admin/call-options.ts";
import type { ScheduleListing } from "../admin/cluster/schedule-listing.ts";
import type { TopicDescription } from "../admin/topics/api.ts";
import type { ClientContext } from "../client-context.ts";
import type { ReceivedRecord } from "../records.ts";
import { PREFIX } from "./options.ts";
import { parsePlan, readTail, TAIL_GROWTH } from "./read-plan.ts";

/** Longer than a takeover from a frozen process. A tick that takes this long is also reported as an open transaction. */
const OVERDUE_MS = 60_000;
/** Every takeover writes the plan again, so a topic without one among this many offsets is not searched further. */
const MAX_TAIL = TAIL_GROWTH ** 3;
const SCHEDULES_AT_ONCE = 16;
/** The status must not wait long for a broker that has died. */
const SILENCE_MS = 5_000;
const NO_PLAN = { lastTickMs: null, nextTickMs: null, lastActiveMs: null, overdueMs: 0 };

/** Describes the schedules that own some of these topics, sorted by name. One that cannot be read has the state `unknown`. */
export async function listSchedules(
  client: ClientContext,
  topics: readonly TopicDescription[],
  options: CallOptions,
): Promise<ScheduleListing[]> {
  const own = topics.filter(({ name }) => name.startsWith(PREFIX));
  if (own.length === 0) return [];
  const { clock } = client.cluster.host;
  const limit = stallDeadline(clock, Math.min(options.timeoutMs ?? SILENCE_MS, SILENCE_MS), "Reading its topic", options.signal);
  const listed: ScheduleListing[] = [];
  await forEachConcurrently(own, SCHEDULES_AT_ONCE, async (topic) => {
    const names = { name: topic.name.slice(PREFIX.length), topic: topic.name };
    // The time is taken first, so that a slow read does not make a tick look late.
    const nowMs = clock.wallMs();
    try {
      listed.push({ ...names, ...stateOf(await findPlan(client, topic, limit), nowMs) });
    } catch (error) {
      listed.push({ ...names, state: "unknown", ...NO_PLAN, error: messageOf(error) });
    }
  });
  limit.cancel();
  options.signal?.throwIfAborted();
  return listed.toSorted((one, other) => (one.name < other.name ? -1 : 1));
}

async function findPlan(client: ClientContext, described: TopicDescription, limit: StallDeadline): Promise<ReceivedRecord | null> {
  const { name: topic, partitions } = described;
  const { signal, onProgress } = limit;
  if (partitions[0]?.leader === -1) throw new Error("Its topic has no leader");
  if (await isDenied(client.cluster, { operation: "read", topic }, signal))
    throw new Error(`This user lacks the permission Read on topic "${topic}"`);
  const [end] = await new Admin(client.cluster).listOffsets([{ topic, partition: 0, at: "latest" }], { signal });
  for (let tail = TAIL_GROWTH; ; tail *= TAIL_GROWTH) {
    onProgress();
    const offset = Math.max(0, (end?.offset ?? 0) - tail);
    const { plan } = await readTail(client, { topic, offset }, "read_committed", signal);
    if (plan !== null || offset === 0) return plan;
    if (tail >= MAX_TAIL) throw new Error(`Its topic has no plan among its last ${MAX_TAIL} offsets`);
  }
}

function stateOf(record: ReceivedRecord | null, nowMs: number): Omit<ScheduleListing, "name" | "topic"> {
  if (record === null) return { state: "not-started", ...NO_PLAN };
  const plan = parsePlan(record);
  if (plan === null) throw new Error(`The record at offset ${record.offset} of its topic is not from a schedule`);
  const overdueMs = Math.max(0, Math.floor(nowMs - (plan.dueMs ?? nowMs)));
  const state = plan.dueMs === null ? "ended" : overdueMs > OVERDUE_MS ? "overdue" : "on-time";
  return { state, lastTickMs: plan.sentMs, nextTickMs: plan.dueMs, lastActiveMs: record.timestamp, overdueMs };
}
