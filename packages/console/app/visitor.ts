import { request, RequestError, serverName, setServedByNode, textOf } from "./api.ts";
import { DEFAULT_CONNECTION, type Login } from "./snippets.ts";
import type { Target } from "./target.ts";

/** A node answers this request from memory, so a short silence already means that it is frozen. */
const SILENCE_MS = 10_000;

/** The authentication state of this browser, as the node reports it. */
export interface AuthState extends Login {
  /** Whether the node requires a login before it shows anything. */
  readonly mustLogIn: boolean;
  /** Whether the node has an authorizer, so that what is shown depends on the user. */
  readonly hasRights: boolean;
  readonly readOnly: boolean;
  /** Missing until the user has logged in. */
  readonly target?: Target;
}

/** Fetches the authentication state from the node.
 * @throws Error when the node does not answer, or does not serve this browser */
export async function fetchAuthState(): Promise<AuthState> {
  try {
    const state = JSON.parse(await textOf(await request("api/", { silenceMs: SILENCE_MS }))) as Omit<AuthState, "mustLogIn">;
    setServedByNode(state.target?.isNode !== false);
    return { ...state, mustLogIn: false };
  } catch (cause) {
    if (!(cause instanceof RequestError) || cause.kind !== "refused" || cause.status === 403) throw cause;
    if (cause.status === 401) return { ...DEFAULT_CONNECTION.login, mustLogIn: true, hasRights: true, readOnly: false };
    // A refusal without Kafka's name for it is the error page of a proxy.
    throw cause.error === null ? new Error(`${serverName()} does not answer. Is it running?`, { cause }) : cause;
  }
}

/** Whether nobody is logged in, although a login would show more. */
export function couldLogIn({ user, hasRights }: Pick<AuthState, "user" | "hasRights">): boolean {
  return user === null && hasRights;
}

/** The name that a user types into the login form, such as `ann` for `User:ann`. */
export function nameOf(principal: string): string {
  return principal.replace(/^User:/, "");
}
