import { delay } from "@ottla/runtime";
import { type ErrorName, errorName, ProtocolError } from "@ottla/protocol";
import { errorText, type KafkaAttempt } from "../../attempt.ts";

const PAUSE_MS = 200;

/** The errors of an item that mean that nothing was done, and that the same request can succeed soon. */
const postponed: ReadonlySet<ErrorName> = new Set<ErrorName>([
  "NOT_CONTROLLER",
  "THROTTLING_QUOTA_EXCEEDED",
  "NOT_COORDINATOR",
  "COORDINATOR_NOT_AVAILABLE",
  "COORDINATOR_LOAD_IN_PROGRESS",
]);

interface KafkaOutcome {
  readonly errorCode: number;
  readonly errorMessage?: string | null;
}

/** The error fields of an item in a response. */
export function outcomeOf({ errorCode, errorMessage }: KafkaOutcome): { errorCode: number; errorMessage: string } {
  return { errorCode, errorMessage: errorText(errorCode, errorMessage) };
}

/**
 * Sends a change for named items, and repeats it for those that were postponed. Once an item has its outcome the whole call must not be
 * repeated, because a topic that was just created would then be reported as existing.
 * @param send gets the names that are left
 * @returns the outcomes in the order of `names`
 */
export async function changeEach<O extends KafkaOutcome>(
  attempt: KafkaAttempt,
  names: readonly string[],
  send: (left: ReadonlySet<string>) => Promise<(readonly [name: string, outcome: O])[]>,
): Promise<O[]> {
  const left = new Set(names);
  const distinct = [...left];
  const outcomes = new Map<string, O>();
  const record = (results: Awaited<ReturnType<typeof send>>): void => {
    for (const [name, outcome] of results) {
      outcomes.set(name, outcome);
      if (!postponed.has(errorName(outcome.errorCode))) left.delete(name);
    }
  };
  if (left.size > 0) record(await send(left));
  const [first] = outcomes;
  if (first !== undefined && left.size === distinct.length) attempt.check(first[1].errorCode, `"${first[0]}"`);
  try {
    while (left.size > 0 && attempt.limits.timeoutMs > 2 * PAUSE_MS) {
      await delay(attempt.cluster.host.clock, PAUSE_MS, attempt.limits.signal);
      record(await send(left));
    }
  } catch (error) {
    // The items that are left keep their last errors.
    if (!(error instanceof ProtocolError) || attempt.limits.signal?.aborted) throw error;
  }
  return distinct.map((name) => outcomes.get(name) ?? missing(name));
}

function missing(name: string): never {
  throw new ProtocolError("UNKNOWN_SERVER_ERROR", `The broker's response does not include "${name}"`);
}
