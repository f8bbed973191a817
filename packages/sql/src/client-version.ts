import { type ClientContext, requireSameVersion } from "@ottla/client/internal";
import { version } from "@ottla/protocol";

/**
 * This package works on the internals of the program's own client. That may be another copy than the one that this package has loaded.
 * @throws Error if the program's client has another version than this package
 */
export function requireMatchingClient(client: ClientContext): void {
  requireSameVersion("@ottla/sql", version, client.version);
}
