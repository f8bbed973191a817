import type { Admin, ConfigChanges } from "@ottla/client";
import { deletesMore, describeDeletion, ProtocolError } from "@ottla/protocol";
import type { CommandContext } from "./invocation.ts";
import { isYes } from "./terminal.ts";

export const EXECUTE_HELP = "change the settings without asking, even if that deletes records";

interface Flags {
  readonly validateOnly: boolean;
  readonly execute: boolean;
}

/** Says how many records a change of settings deletes, and asks for confirmation if there are any. Call it before changing anything.
 * @throws Error unless the change may be made */
export async function confirmDeletion(
  admin: Admin,
  changes: ConfigChanges,
  { validateOnly, execute }: Flags,
  { terminal, signal }: CommandContext,
): Promise<void> {
  // Nobody should be asked about a change that the cluster rejects.
  await admin.alterConfigs([changes], { validateOnly: true, signal });
  const shown = await admin.estimateDeletion([changes], { signal });
  for (const estimate of shown) terminal.error(`${describeDeletion(estimate)}\n`);
  if (shown.length === 0 || validateOnly || execute) return;
  if (terminal.ask === undefined) throw new Error("Nothing was changed. To make the change and delete these records, add --execute");
  const identity = async (): Promise<string> => {
    if (!("topic" in changes.resource)) return "";
    const [described] = await admin.describeTopics([changes.resource.topic], { signal }).catch(noneIfDenied);
    return JSON.stringify([described?.id, await admin.describeConfigs([changes.resource], { signal })]);
  };
  const before = await identity();
  if (!isYes(await terminal.ask("Deleted records cannot be brought back. Make the change? [y/N] ", signal)))
    throw new Error("Nothing was changed");
  if ((await identity()) !== before)
    throw new Error("Nothing was changed, because the topic or its settings have changed since the question. Run the command again");
  if (deletesMore(await admin.estimateDeletion([changes], { signal }), shown))
    throw new Error("Nothing was changed, because the change would now delete more records than it said. Run the command again");
}

/** The permission to change the settings of a topic does not include the one to describe it. */
function noneIfDenied(error: unknown): [] {
  if (error instanceof ProtocolError && error.error === "TOPIC_AUTHORIZATION_FAILED") return [];
  throw error;
}
