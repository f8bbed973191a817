import type { Acl } from "@ottla/client";
import { getOrCreate } from "@ottla/host";
import { formatPrincipal, resourceTypes, formatResource } from "@ottla/protocol";
import type { ClusterOptions } from "../invocation.ts";
import { printItems, showJson } from "../output/show.ts";
import { operationName } from "./rule-words.ts";

/** Prints ACL rules as a table. Rules that differ only in the operation share a row.
 * @param empty the text to print if there are no rules */
export async function showAcls({ context, json }: ClusterOptions, acls: readonly Required<Acl>[], empty: string): Promise<void> {
  if (json) return showJson(context.terminal, acls);
  const rows = new Map<string, { who: string; what: string; from: string; deny: boolean; rights: string[] }>();
  for (const { principal, resourceType, resource, prefixed, host, deny, operation } of acls) {
    // The principal and the resource are shown as they are typed on the command line, such as `alice` and `topic:orders-*`.
    const who = formatPrincipal(principal);
    const what = formatResource({ resourceType: resourceTypes[resourceType], resource, prefixed });
    const key = JSON.stringify([who, what, host, deny]);
    const row = getOrCreate(rows, key, () => ({ who, what, from: host === "*" ? "anywhere" : host, deny, rights: [] }));
    row.rights.push(operationName(operation));
  }
  const sorted = [...rows].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, row]) => row);
  await printItems(context.terminal, json, sorted, {
    emptyMessage: empty,
    columns: [{ title: "WHO" }, { title: "MAY" }, { title: "WHAT" }, { title: "FROM" }],
    row: ({ who, what, from, deny, rights }) => [who, `${deny ? "NOT " : ""}${rights.join(", ")}`, what, from],
  });
}
