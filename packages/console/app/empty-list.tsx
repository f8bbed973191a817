import type { ComponentChildren, JSX } from "preact";
import { type ListedType, useSight } from "./sight.ts";

const plurals = { topic: "topics", group: "groups", transactionalId: "transactions" } as const;

interface EmptyListProps {
  /** The type of resource whose permission decides what is listed. */
  readonly of: ListedType;
  /** What the list holds, in the plural, unless it is those resources themselves. */
  readonly listed?: string;
  readonly children: ComponentChildren;
}

/** Shows `children` in place of an empty list, unless the list may be empty only because brokers leave out what the user may not see. */
export function EmptyList({ of, listed = plurals[of], children }: EmptyListProps): JSX.Element | null {
  const sight = useSight();
  if (sight === undefined) return null;
  const { extent, reason } = sight[of];
  if (extent === "some" || extent === "none")
    return (
      <div class="empty">
        <p>
          There are no {listed} that {sight.isVisitor ? "a visitor may see. Log in to see yours." : `this user may see. ${reason}`}
        </p>
      </div>
    );
  return (
    <div class="empty">
      {children}
      {extent === "all" ? null : <p class="quiet">A user without the permission Describe on {plurals[of]} sees none either.</p>}
    </div>
  );
}
