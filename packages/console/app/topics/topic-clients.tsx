import { recentClientLines, type TopicClient, type TopicClients, topicClientsCaveats } from "@ottla/protocol";
import type { JSX } from "preact";
import { callAdmin } from "../api.ts";
import { ErrorMessage, Loading } from "../components.tsx";
import { bytes, timeText } from "../format.ts";
import type { Loaded } from "../records/use-loaded.ts";
import { linkTo } from "../route.ts";
import { type Column, numberColumn, SortedTable } from "../sorted-table.tsx";
import { usePolled } from "../use-polled.ts";
import { Dated } from "../verdict.tsx";
import { visibleText } from "../visible-text.ts";

const POLL_MS = 15_000;

/** Who writes to a topic and who reads it. */
export function TopicClientsView({ topic }: { topic: string }): JSX.Element {
  const { value, error, freshness } = usePolled(() => callAdmin("describeTopicClients", topic), POLL_MS, topic);
  return (
    <>
      <ErrorMessage text={error} />
      <Loading when={value === undefined && error === null} />
      {value === undefined ? null : (
        <Dated freshness={freshness}>
          {value.clients.length === 0 ? null : (
            <SortedTable
              label="Clients of the topic"
              columns={columns}
              rows={value.clients}
              keyOf={(client) => value.clients.indexOf(client)}
            />
          )}
          <p class="explains footnote">{topicClientsCaveats(value, timeText).join(" ")}</p>
        </Dated>
      )}
    </>
  );
}

/** The clients that the deletion of a topic would affect. */
export function RecentClients({ of: { value, error } }: { of: Loaded<TopicClients> }): JSX.Element {
  if (value === undefined) return <p>{error === null ? "Looking for its clients…" : `Its clients are unknown: ${error}`}</p>;
  return (
    <>
      <ul aria-label="Recent clients">
        {recentClientLines(value, timeText).map((line, at) => (
          <li key={at}>{visibleText(line)}</li>
        ))}
      </ul>
      <p>{topicClientsCaveats(value, timeText).join(" ")}</p>
    </>
  );
}

function textColumn(title: string, textOf: (client: TopicClient) => string | null): Column<TopicClient> {
  return { title, sortBy: textOf, cell: (client) => visibleText(textOf(client) ?? "") };
}

const columns: Column<TopicClient>[] = [
  textColumn("Client id", ({ clientId }) => (clientId === "" ? "(none)" : (clientId ?? "(no members)"))),
  textColumn("Role", ({ role }) => role),
  textColumn("User", ({ user }) => user),
  { ...textColumn("Host", ({ host }) => host), hidesOnPhone: true },
  {
    title: "Group",
    sortBy: ({ groups }) => groups.join(),
    cell: ({ groups }) =>
      groups.map((group, at) => [
        at === 0 ? "" : ", ",
        <a key={group} href={linkTo(["groups", group])}>
          {visibleText(group)}
        </a>,
      ]),
  },
  {
    ...numberColumn<TopicClient>(
      "Records/s",
      ({ recordsPerSecond }) => recordsPerSecond,
      (rate) => rate.toFixed(1),
    ),
    hidesOnPhone: true,
  },
  { ...numberColumn<TopicClient>("Bytes/s", ({ bytesPerSecond }) => bytesPerSecond, bytes), hidesOnPhone: true },
  numberColumn(
    "Last seen",
    ({ lastSeenMs }) => lastSeenMs,
    (ms) => timeText(ms),
  ),
];
