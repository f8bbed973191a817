import { ProtocolError } from "@ottla/protocol";
import type { Admin } from "../admin.ts";
import type { AccessQuestion } from "./api.ts";

/** The resources that the user wants to see. An empty `resource` asks for at least one resource of the type, and `*` for all of them. */
type WantedResource = Pick<AccessQuestion, "resourceType" | "resource"> & Partial<Pick<AccessQuestion, "operation">>;

interface MissingRight {
  readonly principal: string | undefined;
  /** A sentence that names the right and the command that grants it. */
  readonly reason: string;
}

/** Checks whether the user lacks the right (ACL permission) to see some resources. Responses silently leave such resources out.
 * @returns null if no right is missing */
export async function missingRight(
  admin: Admin,
  { operation = "describe", ...what }: WantedResource,
  signal: AbortSignal | undefined,
): Promise<MissingRight | null> {
  try {
    const { allowed, reason, caller } = await admin.explainAccess(
      { principal: "", operation, ...what },
      signal === undefined ? {} : { signal },
    );
    // The empty principal means "the calling user". Nodes of earlier versions do not know that, and name no caller.
    return allowed || caller === undefined ? null : { principal: caller, reason };
  } catch (error) {
    signal?.throwIfAborted();
    // Earlier versions refuse this request if the user may not describe the cluster. Their message names the user and that right.
    if (!(error instanceof ProtocolError) || error.error !== "CLUSTER_AUTHORIZATION_FAILED") return null;
    return { principal: error.details?.missingPermission?.principal, reason: error.message };
  }
}
