import { messageOf } from "@ottla/runtime";
import { ProtocolError, type ErrorName } from "@ottla/protocol";
import { GroupError } from "../../errors.ts";
import type { GroupSettings } from "./settings.ts";

/** Errors that say that another process has the member's instance id. */
const instanceErrors: ReadonlySet<ErrorName> = new Set<ErrorName>(["UNRELEASED_INSTANCE_ID", "FENCED_INSTANCE_ID"]);

/** The error of a member that gives up joining.
 * @param hint appended to the message */
export function refusalError({ group, instanceId }: GroupSettings, cause: unknown, hint = ""): GroupError {
  const error = cause instanceof ProtocolError ? cause.error : "UNKNOWN_SERVER_ERROR";
  const why = instanceErrors.has(error) ? `another process has instanceId "${instanceId}"; give each process its own` : messageOf(cause);
  return new GroupError(error, group, `Cannot join group "${group}": ${why}${hint}`, cause);
}

export function notMemberError({ group }: GroupSettings, cause: unknown): GroupError {
  const why = "this consumer is not a member at present, and its partitions go to other members";
  return new GroupError("UNKNOWN_MEMBER_ID", group, `Cannot commit for group "${group}": ${why}`, cause);
}
