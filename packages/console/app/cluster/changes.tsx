import type { ClusterChange } from "@ottla/client";
import type { JSX } from "preact";
import { callAdmin } from "../api.ts";
import { ErrorMessage, Loading } from "../components.tsx";
import { count, timeText } from "../format.ts";
import { type Column, SortedTable } from "../sorted-table.tsx";
import { usePolled } from "../use-polled.ts";
import { Dated } from "../verdict.tsx";
import { visibleText } from "../visible-text.ts";

const LIMIT = 250;

export function ChangesView(): JSX.Element {
  return (
    <>
      <h1>Changes</h1>
      <Changes />
    </>
  );
}

/** Who has changed what, newest first: in the whole cluster, or about one topic. */
export function Changes({ topic = "" }: { topic?: string }): JSX.Element {
  const { value, error, freshness } = usePolled(() => callAdmin("describeChanges", { topic, limit: LIMIT }), 10_000, topic);
  return (
    <>
      <ErrorMessage text={error} />
      <Loading when={value === undefined && error === null} />
      {value === undefined ? null : (
        <Dated freshness={freshness}>
          <SortedTable
            label="Changes"
            columns={columns}
            rows={value.toReversed()}
            keyOf={({ number }) => number}
            pageSize={25}
            empty="The history has no changes that you may see."
          />
        </Dated>
      )}
      {value?.length === LIMIT ? (
        <p class="explains footnote">These are the newest {count(LIMIT)} changes. ottla cluster changes --limit shows more.</p>
      ) : null}
    </>
  );
}

const columns: Column<ClusterChange>[] = [
  { title: "Time", sortBy: ({ number }) => number, cell: ({ timeMs }) => <time>{timeText(timeMs)}</time> },
  { title: "User", sortBy: ({ user }) => user, cell: ({ user }) => visibleText(user) },
  { title: "Client", hidesOnPhone: true, cell: ({ clientId, host }) => (host === "" ? "" : visibleText(`${clientId} at ${host}`)) },
  {
    title: "Resource",
    sortBy: ({ resourceType, resource }) => `${resourceType} ${resource}`,
    cell: ({ resourceType, resource, topic }) =>
      visibleText(`${resourceType} ${resource}${resourceType === "group" && topic !== null ? ` in ${topic}` : ""}`),
  },
  {
    title: "Change",
    cell: ({ item, denied }) => (
      <span class="marked">
        {visibleText(item)} {denied ? <span class="badge">denied</span> : null}
      </span>
    ),
  },
  { title: "Before", cell: ({ before }) => visibleText(before ?? "") },
  { title: "After", cell: ({ after }) => visibleText(after ?? "") },
];
