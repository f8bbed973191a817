import type { ComponentChildren, JSX } from "preact";
import { callAdmin } from "./api.ts";
import { useLoaded } from "./records/use-loaded.ts";
import { useTarget } from "./target.ts";

const plurals = { topic: "topics", group: "groups", transactionalId: "transactions" } as const;

/** Shows `children` in place of an empty list, unless the list may be empty only because brokers leave out what the user may not see. */
export function EmptyList({ of, children }: { of: keyof typeof plurals; children: ComponentChildren }): JSX.Element | null {
  const { kind } = useTarget();
  // The empty principal is the calling user. Kafka cannot be asked.
  const { value: access, error } = useLoaded(
    async () =>
      kind === "kafka" ? null : callAdmin("explainAccess", { principal: "", operation: "describe", resourceType: of, resource: "*" }),
    of,
  );
  if (access === undefined && error === null) return null;
  if (access?.allowed === false)
    return (
      <div class="empty">
        <p>
          There are no {plurals[of]} that this user may see. {access.reason}
        </p>
      </div>
    );
  return (
    <div class="empty">
      {children}
      {access?.allowed === true ? null : <p class="quiet">A user without the permission Describe on {plurals[of]} sees none either.</p>}
    </div>
  );
}
