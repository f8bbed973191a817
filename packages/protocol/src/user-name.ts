import { ProtocolError } from "./errors.ts";

const LENGTH_MAX = 255;
/** Names with a special meaning in ACLs: all users, and clients that have not authenticated. */
export const reservedUserNames: ReadonlySet<string> = new Set(["*", "ANONYMOUS"]);

/** @throws ProtocolError UNACCEPTABLE_CREDENTIAL if this is not a valid user name */
export function checkUserName(name: string): void {
  const problem = userNameProblem(name);
  if (problem !== null) throw new ProtocolError("UNACCEPTABLE_CREDENTIAL", problem);
}

/** Returns why this is not a valid user name; null if it is valid. */
export function userNameProblem(name: string): string | null {
  if (name === "") return "The name of a user must not be empty";
  if (name.length > LENGTH_MAX)
    return `The name of user "${name.slice(0, 40)}…" has ${name.length} characters; at most ${LENGTH_MAX} are allowed`;
  if (/\p{Cc}/u.test(name)) return `The name of user ${JSON.stringify(name)} has a control character`;
  return reservedUserNames.has(name) ? `A user cannot be called "${name}", which has a special meaning in ACLs` : null;
}
