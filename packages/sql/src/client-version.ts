import { type ClientContext, requireSameVersion } from "@ottla/client/internal";
import { version } from "@ottla/protocol";

/**
 * Checks the version of the client that the program has passed in. The check in index.ts is not enough, because it covers only the copy of
 * `@ottla/client` that this package has loaded. The program may have taken its client from `ottla` or `@ottla/test`, which install
 * `@ottla/client` in their own version.
 * @throws Error if the program's client has another version than this package
 */
export function requireMatchingClient(client: ClientContext): void {
  requireSameVersion("@ottla/sql", version, client.version);
}
