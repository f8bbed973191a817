import type { ControllerOutage, Ottla } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import type { CommandContext } from "./invocation.ts";

/**
 * Runs the part of a command that only reads from the cluster. If the controllers are lost, this prints why and what to do, and `work` shows
 * what it can get or fails within seconds.
 */
export async function explainingControllerOutage<T>(ottla: Ottla, context: CommandContext, work: () => Promise<T>): Promise<T> {
  const { terminal, signal } = context;
  const seen: { latest: ControllerOutage | null; printedCause: string | null } = { latest: null, printedCause: null };
  const onChecked = (outage: ControllerOutage | null): void => {
    seen.latest = outage;
    if (outage === null || outage.cause === seen.printedCause) return;
    seen.printedCause = outage.cause;
    terminal.error(
      `Warning: ${outage.reason}. Whatever this command shows may be out of date, above all leaders and in-sync replicas.\n${outage.explanation}\n${nextStepsText(outage)}\n`,
    );
  };
  try {
    return await ottla.guardAgainstOutage({ signal, onChecked }, work);
  } catch (cause) {
    const { latest } = seen;
    if (latest === null || latest.cause === "cut-off" || !(cause instanceof ProtocolError) || !cause.retriable) throw cause;
    throw new Error(`The cluster cannot answer this command, because ${latest.reason}`, { cause });
  }
}

export function nextStepsText({ nextSteps }: ControllerOutage): string {
  return `What to do:\n${nextSteps.map((step, at) => `  ${at + 1}. ${step}\n`).join("")}`;
}
