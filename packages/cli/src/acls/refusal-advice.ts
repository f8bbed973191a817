import { accessOperations, aclAsCommandArguments, ANONYMOUS, ProtocolError, resourceTypes, WILDCARD } from "@ottla/protocol";
import { MissingRightError } from "./missing-right.ts";

const NAME_A_USER = "\nName a user with --user NAME and --password-file FILE";

/**
 * The operation that each of these commands needs. When a command fails for lack of `describe`, this operation is suggested instead, as it
 * implies `describe`. Granting `describe` alone would only lead to the next authorization error.
 */
const neededBy: ReadonlyMap<string | undefined, keyof typeof accessOperations> = new Map([
  ["produce", "write"],
  ["consume", "read"],
]);

/** Builds the advice for an authorization error: the command that grants the missing right.
 * @param command the first word of the refused command, such as `produce`
 * @returns lines to print below the message; empty for other errors */
export function refusalAdvice(error: Error, command: string | undefined): string {
  // Its message names the command already.
  if (error instanceof MissingRightError) return error.principal === ANONYMOUS ? NAME_A_USER : "";
  const permission = error instanceof ProtocolError ? error.details?.missingPermission : undefined;
  if (permission === undefined) return error.cause instanceof Error ? refusalAdvice(error.cause, command) : "";
  const { principal, operation, resourceType: type, resource } = permission;
  if (principal === ANONYMOUS) return NAME_A_USER;
  if (resource === "" || !isNameIn(accessOperations, operation) || !isNameIn(resourceTypes, type)) return "";
  const missing = { principal, host: WILDCARD, prefixed: false, deny: false, resource };
  const needed = operation === "describe" ? (neededBy.get(command) ?? operation) : operation;
  const right = aclAsCommandArguments({ ...missing, operation: accessOperations[needed], resourceType: resourceTypes[type] });
  return `\nA user who may change ACLs can allow it with: ottla acl ${right}`;
}

function isNameIn<T extends object>(numbers: T, name: string): name is keyof T & string {
  return Object.hasOwn(numbers, name);
}
