import type { Admin } from "../admin.ts";
import type { CallOptions } from "../call-options.ts";
import type { AccessQuestion } from "./api.ts";

/** The resources that the user wants to see. An empty `resource` asks for at least one resource of the type, and `*` for all of them. */
type WantedResource = Pick<AccessQuestion, "resourceType" | "resource"> & Partial<Pick<AccessQuestion, "operation">>;

interface MissingRight {
  readonly principal: string;
  /** A sentence that names the right and the command that grants it. */
  readonly reason: string;
}

/** Checks whether the user lacks the right (ACL permission) to see some resources. Responses silently leave such resources out.
 * @returns null if no right is missing */
export async function missingRight(admin: Admin, wanted: WantedResource, signal: AbortSignal | undefined): Promise<MissingRight | null> {
  try {
    return await askForMissingRight(admin, wanted, signal === undefined ? {} : { signal });
  } catch {
    signal?.throwIfAborted();
    return null; // Kafka has no such call
  }
}

/** Like {@link missingRight}, but throws if the cluster does not answer the question. */
export async function askForMissingRight(
  admin: Admin,
  { operation = "describe", ...what }: WantedResource,
  options: CallOptions,
): Promise<MissingRight | null> {
  // The empty principal means "the calling user".
  const { allowed, reason, caller } = await admin.explainAccess({ principal: "", operation, ...what }, options);
  return allowed || caller === undefined ? null : { principal: caller, reason };
}
