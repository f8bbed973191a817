import type { Sight } from "./sight.ts";
import { type AuthState, couldLogIn } from "./visitor.ts";

/** What a visitor has said about logging in, where that is optional. */
export type LoginChoice = "wanted" | "skipped" | null;

/** What the console opens with. An optional login can be skipped, because the ACLs show something to everybody. */
export type Entrance = "pages" | "loading" | "login" | "optional-login";

export function entranceOf(
  visitor: Pick<AuthState, "user" | "hasRights" | "mustLogIn">,
  sight: Sight | undefined,
  choice: LoginChoice,
): Entrance {
  if (visitor.mustLogIn) return "login";
  if (!couldLogIn(visitor)) return "pages";
  if (sight === undefined) return "loading";
  if (!sight.cluster && [sight.topic, sight.group, sight.transactionalId].every(({ extent }) => extent === "none")) return "login";
  const seesWholeCluster = sight.cluster && sight.topic.extent === "all";
  return choice === "skipped" || (choice === null && seesWholeCluster) ? "pages" : "optional-login";
}
