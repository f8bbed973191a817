import type { ClientContext } from "../client-context.ts";
import { Consumer } from "../consumer/consumer.ts";
import type { ReceivedRecord } from "../records.ts";
import type { Plan } from "./plan.ts";

export const PLAN_KEY = "plan";
/** A search for the last plan first reads this many offsets, and then this many times more. */
export const TAIL_GROWTH = 16;

export interface Tail {
  readonly plan: ReceivedRecord | null;
  readonly last: ReceivedRecord | null;
}

/** Reads a schedule's topic from an offset to its end, and returns its last plan and its last record. */
export async function readTail(
  client: ClientContext,
  { topic, offset }: { topic: string; offset: number },
  isolation: "read_committed" | "read_uncommitted",
  signal: AbortSignal,
): Promise<Tail> {
  const options = {
    assign: [{ topic, partition: 0, offset }],
    offsetReset: "earliest",
    until: "end",
    expectsOpenTransactions: true,
    isolation,
    signal,
  } as const;
  await using consumer = new Consumer<ReceivedRecord>({ ...client, telemetry: null }, options, () => {});
  let plan: ReceivedRecord | null = null;
  let last: ReceivedRecord | null = null;
  for await (const record of consumer) {
    if (String(record.key) === PLAN_KEY) plan = record;
    last = record;
  }
  signal.throwIfAborted();
  return { plan, last };
}

/** @returns null if no schedule has written the record */
export function parsePlan({ value }: ReceivedRecord): Plan | null {
  try {
    const { sentMs, afterMs, dueMs } = JSON.parse(String(value));
    const isValid = [sentMs, dueMs].every((ms) => ms === null || Number.isSafeInteger(ms)) && Number.isSafeInteger(afterMs);
    return isValid ? { sentMs, afterMs, dueMs } : null;
  } catch {
    return null;
  }
}
