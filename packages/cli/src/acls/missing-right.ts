import type { AccessQuestion, Admin } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import type { CommandContext } from "../invocation.ts";

/** The resources that the user wants to see. An empty `resource` asks for at least one resource of the type, and `*` for all of them. */
type WantedResource = Pick<AccessQuestion, "resourceType" | "resource"> & Partial<Pick<AccessQuestion, "operation">>;

export interface MissingRight {
  readonly principal: string | undefined;
  /** A sentence that names the right and the command that grants it. */
  readonly reason: string;
}

/** A command cannot answer, because the cluster hides resources from the user. */
export class MissingRightError extends Error {
  readonly principal: string | undefined;

  constructor(message: string, principal: string | undefined) {
    super(message);
    this.principal = principal;
  }
}

/** Checks whether the user lacks the right (ACL permission) to see some resources. Responses silently leave such resources out.
 * @returns null if no right is missing */
export async function missingRight(
  admin: Admin,
  { operation = "describe", ...what }: WantedResource,
  signal: AbortSignal,
): Promise<MissingRight | null> {
  try {
    const { allowed, reason, caller } = await admin.explainAccess({ principal: "", operation, ...what }, { signal });
    // The empty principal means "the calling user". Nodes of earlier versions do not know that, and name no caller.
    return allowed || caller === undefined ? null : { principal: caller, reason };
  } catch (error) {
    signal.throwIfAborted();
    // Earlier versions refuse this request if the user may not describe the cluster. Their message names the user and that right.
    if (!(error instanceof ProtocolError) || error.error !== "CLUSTER_AUTHORIZATION_FAILED") return null;
    return { principal: error.details?.missingPermission?.principal, reason: error.message };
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
