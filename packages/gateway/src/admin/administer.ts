import type { Admin } from "@ottla/client";
import { ProtocolError } from "@ottla/protocol";
import { adminMethods, rejectUnknownFields } from "./argument-fields.ts";
import { limitArguments } from "./argument-limits.ts";

/**
 * Serves `POST /api/admin/METHOD` by calling that method of the `Admin` class of `@ottla/client`. Unlike the raw calls of client.proto,
 * these methods accept topic names and find the leader of each partition.
 * @param args the arguments: an array of them, or a single argument that is not an array
 * @returns undefined for a method that returns nothing
 * @throws ProtocolError, OptionError
 */
export async function callAdminMethod(admin: Admin, method: string, args: unknown): Promise<unknown> {
  if (!adminMethods.includes(method))
    throw new ProtocolError("UNSUPPORTED_VERSION", `There is no method ${JSON.stringify(method)}; there are ${adminMethods.join(", ")}`);
  // An empty request body arrives as `{}`, which stands for no arguments.
  const list = Array.isArray(args) ? args : Object.keys(args ?? {}).length === 0 ? [] : [args];
  const call = admin[method as keyof Admin] as (...args: readonly unknown[]) => Promise<unknown>;
  try {
    limitArguments(method, list);
    rejectUnknownFields(method, list);
    return await call.apply(admin, list);
  } catch (error) {
    // `Admin` relies on TypeScript to check its arguments, but those of a request may be of any type.
    if (error instanceof TypeError)
      throw new ProtocolError(
        "INVALID_REQUEST",
        `${method} cannot use these arguments. The body is the list of arguments, so a list of names needs brackets of its own: [["orders"]]; to create something, pass an object: [{"name":"orders"}]`,
        { cause: error },
      );
    throw error;
  }
}
