import { ProtocolError } from "@ottla/protocol";

/** The name prefixes of the API calls and `Admin` methods that change nothing. */
const READ_ONLY_PREFIXES = /^(describe|list|fetch|explain|metadata|plan|groupLag|groupHistory|shareProgress)/;

/** Refuses a request that would change something. The gateway calls this when http.api.read.only is set.
 * @param name the name of a call or a method
 * @param request the request of a call
 * @throws ProtocolError POLICY_VIOLATION unless the call is read-only */
export function throwIfMutating(name: string, request: unknown = {}): void {
  // Asking for the metadata of a topic can create it.
  const mayCreateTopic =
    typeof request === "object" && request !== null && "allowAutoCreation" in request && request.allowAutoCreation !== false;
  if (!READ_ONLY_PREFIXES.test(name) || mayCreateTopic)
    throw new ProtocolError("POLICY_VIOLATION", `${name} is refused: the HTTP API of this node is read-only (http.api.read.only)`);
}
