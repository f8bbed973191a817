import type { AccessQuestion, Admin } from "@ottla/client";
import type { CommandContext } from "../invocation.ts";

/** The resources that the user wants to see. An empty `resource` asks for at least one resource of the type, and `*` for all of them. */
type WantedResource = Pick<AccessQuestion, "resourceType" | "resource"> & Partial<Pick<AccessQuestion, "operation">>;

/** Checks whether the user lacks the right (ACL permission) to see some resources. Responses silently leave such resources out.
 * @returns a sentence that names the missing right and the command that grants it; null if no right is missing */
export async function missingRight(
  admin: Admin,
  { operation = "describe", ...what }: WantedResource,
  signal: AbortSignal,
): Promise<string | null> {
  try {
    const { allowed, reason } = await admin.explainAccess({ principal: "", operation, ...what }, { signal });
    // The empty principal means "the calling user". Nodes of earlier versions do not know that, and their reason names no user.
    return allowed || !reason.startsWith("User:") ? null : reason;
  } catch (error) {
    signal.throwIfAborted();
    // Earlier versions refuse this request if the user may not describe the cluster. Their message names the user and that right.
    return error instanceof Error && "error" in error && error.error === "CLUSTER_AUTHORIZATION_FAILED" ? error.message : null;
  }
}

/** Call this when a list is empty, to tell "there are none" from "this user may not see any".
 * @throws Error naming the missing right in the second case */
export async function throwIfListIsHidden(
  admin: Admin,
  resourceType: "topic" | "group" | "transactionalId",
  signal: AbortSignal,
): Promise<void> {
  const missing = await missingRight(admin, { resourceType, resource: "" }, signal);
  if (missing !== null) throw new Error(missing);
}

/** Tells a user who sees only some topics that an answer about the whole cluster leaves the others out. */
export async function noteHiddenTopics(admin: Admin, { terminal, signal }: Pick<CommandContext, "terminal" | "signal">): Promise<void> {
  const missing = await missingRight(admin, { resourceType: "topic", resource: "*" }, signal);
  if (missing !== null) terminal.error(`Topics that this user may not see are left out: ${missing}\n`);
}
