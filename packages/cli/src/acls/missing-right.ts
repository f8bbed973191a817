import type { Admin } from "@ottla/client";
import { missingRight } from "@ottla/client/internal";
import type { CommandContext } from "../invocation.ts";

/** A command cannot answer, because the cluster hides resources from the user. */
export class MissingRightError extends Error {
  readonly principal: string | undefined;

  constructor(message: string, principal: string | undefined) {
    super(message);
    this.principal = principal;
  }
}

/** Call this when a list is empty, to tell "there are none" from "this user may not see any".
 * @throws MissingRightError naming the missing right in the second case */
export async function throwIfListIsHidden(
  admin: Admin,
  resourceType: "topic" | "group" | "transactionalId",
  signal: AbortSignal,
): Promise<void> {
  const missing = await missingRight(admin, { resourceType, resource: "" }, signal);
  if (missing !== null) throw new MissingRightError(missing.reason, missing.principal);
}

/** Tells a user who sees only some topics that an answer about the whole cluster leaves the others out. */
export async function noteHiddenTopics(admin: Admin, { terminal, signal }: Pick<CommandContext, "terminal" | "signal">): Promise<void> {
  const missing = await missingRight(admin, { resourceType: "topic", resource: "*" }, signal);
  if (missing !== null) terminal.error(`Topics that this user may not see are left out: ${missing.reason}\n`);
}
