import type { ControllerOutage, Ottla } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import type { ClusterOptions } from "./invocation.ts";

/**
 * Runs `work`, the part of a command that only reads from the cluster. If the controllers are unavailable, this function prints the cause
 * and the next steps, and `work` either shows what the brokers still know or fails within seconds. If the user has given --timeout, `work`
 * waits for that long instead of failing early.
 * @param work gets a function that tells whether the cluster's metadata is out of date at the moment
 */
export async function explainingControllerOutage<T>(
  ottla: Ottla,
  { context: { terminal, signal }, hasOwnTimeout = false }: Pick<ClusterOptions, "context" | "hasOwnTimeout">,
  work: (isOutdated: () => boolean) => Promise<T>,
): Promise<T> {
  const seen: { latest: ControllerOutage | null; printedCause: string | null } = { latest: null, printedCause: null };
  const onChecked = (outage: ControllerOutage | null): void => {
    seen.latest = outage;
    if (outage === null || outage.cause === seen.printedCause) return;
    seen.printedCause = outage.cause;
    terminal.error(
      `Warning: ${outage.reason}. The output of this command may be out of date.\n${outage.explanation}\n${nextStepsText(outage)}\n`,
    );
  };
  try {
    return await ottla.guardAgainstOutage({ signal, onChecked, keepsTimeouts: hasOwnTimeout }, () => work(() => seen.latest !== null));
  } catch (cause) {
    const { latest } = seen;
    if (latest === null || latest.cause === "cut-off" || !(cause instanceof ProtocolError) || !cause.retriable) throw cause;
    throw new Error(`The cluster cannot answer this command, because ${latest.reason}`, { cause });
  }
}

export function nextStepsText({ nextSteps }: ControllerOutage): string {
  return `What to do:\n${nextSteps.map((step, at) => `  ${at + 1}. ${step}\n`).join("")}`;
}
