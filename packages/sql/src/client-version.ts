import { type ClientContext, requireSameVersion } from "@ottla/client/internal";
import { version } from "@ottla/protocol";

/**
 * The client that a program passes in is not always the one that this package has loaded. The program may have taken it from `ottla` or
 * `@ottla/test`, which install a client of their own version.
 * @throws Error if the program's client has another version than this package
 */
export function requireMatchingClient(client: ClientContext): void {
  requireSameVersion("@ottla/sql", version, client.version);
}
