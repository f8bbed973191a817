import { setTimeout as sleep } from "node:timers/promises";
import type { Ottla } from "@ottla/client";
import { ottlaCommand } from "@ottla/protocol";
import type { CommandContext } from "../invocation.ts";

const POLL_INTERVAL_MS = 500;
/** The message is repeated, because the name may be misspelt and nobody may have seen the first one. */
const REPEAT_MS = 60_000;

/** Waits until all topics exist.
 * @returns the topics that were missing at first */
export async function waitForTopics(
  ottla: Ottla,
  topics: readonly string[],
  { terminal, signal }: CommandContext,
): Promise<readonly string[]> {
  let reportedMs: number | null = null;
  let missing: readonly string[] | null = null;
  for (;;) {
    try {
      await ottla.admin().describeTopics(topics, { signal });
      if (reportedMs !== null) terminal.error("Reading begins\n");
      return missing ?? [];
    } catch (error) {
      const { AdminError } = await import("@ottla/client");
      if (signal.aborted || !(error instanceof AdminError) || error.error !== "UNKNOWN_TOPIC_OR_PARTITION") throw error;
      const { failures } = error;
      const namedByError = topics.filter((topic) => failures.some(({ resource }) => resource === topic));
      if (missing === null) {
        const existing = await ottla.admin().listTopics({ signal });
        // A topic that the error names was missing, even if it has been created since.
        missing = topics.filter((topic) => !existing.includes(topic) || namedByError.includes(topic));
      }
      if (reportedMs === null || performance.now() - reportedMs >= REPEAT_MS) {
        for (const name of namedByError)
          terminal.error(
            `Topic ${name} does not exist yet; waiting for it. Check the name, or create it with: ${ottlaCommand("topic create", [name])}\n`,
          );
        reportedMs = performance.now();
      }
    }
    await sleep(POLL_INTERVAL_MS, undefined, { signal }).catch(() => signal.throwIfAborted());
  }
}
