import type { JSX } from "preact";
import { useContext, useState } from "preact/hooks";
import { ownerOfStreamTopic } from "@ottla/protocol";
import { callAdmin } from "../api.ts";
import { count, timeText } from "../format.ts";
import { CommandLine, ConnectionContext, Loading, ErrorMessage } from "../components.tsx";
import { EmptyList } from "../empty-list.tsx";
import { Table } from "../table.tsx";
import { useTarget } from "../target.ts";
import { usePolled } from "../use-polled.ts";
import { passesFilter } from "../use-filter.ts";
import { Dated } from "../verdict.tsx";

const POLL_MS = 3000;
/** Listing topics costs Kafka the metadata of all partitions. */
const REMOTE_POLL_MS = 30_000;

interface Row {
  readonly id: string;
  readonly processes: number;
  readonly lag: number | null;
  readonly lastCommitMs: number;
}

/** Finds the `@ottla/streams` programs: a consumer group belongs to a program if a topic named `GROUP-program` exists. */
async function load(): Promise<Row[]> {
  const [groups, topics] = await Promise.all([callAdmin("listGroups"), callAdmin("listTopics")]);
  const programIds = new Set(topics.flatMap((topic) => ownerOfStreamTopic(topic, "program") ?? []));
  const programs = groups.filter(({ group }) => programIds.has(group));
  const lags =
    programs.length === 0
      ? []
      : await callAdmin(
          "groupLag",
          programs.map(({ group }) => group),
          { ages: false }, // only the lag in offsets, not the lag in time
        );
  return programs.map(({ group: id, members, lastCommitMs }) => {
    const knownLags = lags.flatMap(({ group, lag }) => (group === id ? (lag ?? []) : []));
    return { id, processes: members, lastCommitMs, lag: knownLags.length === 0 ? null : knownLags.reduce((sum, lag) => sum + lag, 0) };
  });
}

/** The page that lists the programs of `@ottla/streams`. */
export function ProgramsView(): JSX.Element {
  const { kind, isNode } = useTarget();
  const { address } = useContext(ConnectionContext);
  // Kafka does not say when a group has committed.
  const hasCommitTimes = kind === "ottla";
  const { value, error, freshness } = usePolled(load, isNode ? POLL_MS : REMOTE_POLL_MS, "programs");
  const [filter, setFilter] = useState("");
  const found = (value ?? []).filter(({ id }) => passesFilter(id, filter));
  const columns = [
    { title: "Program" },
    { title: "Processes", isNumber: true },
    { title: "Lag", isNumber: true },
    ...(hasCommitTimes ? [{ title: "Last commit" }] : []),
  ];
  return (
    <>
      <div class="title">
        <h1>Programs</h1>
        <input
          type="search"
          placeholder="Find a program"
          aria-label="Find a program"
          value={filter}
          onInput={(event) => setFilter(event.currentTarget.value)}
        />
      </div>
      <ErrorMessage text={error} />
      <Loading when={value === undefined && error === null} />
      {value?.length === 0 ? (
        <EmptyList of="group" listed="programs">
          <p>No program of @ottla/streams has run here yet. This one counts the records of each key:</p>
          <CommandLine
            text={`await run(stream("orders", json()).group().count().to("counts"), { bootstrap: "${address}", id: "counting" })`}
          />
        </EmptyList>
      ) : null}
      {value !== undefined && value.length > 0 ? (
        <Dated freshness={freshness}>
          <Table label="Programs" columns={columns}>
            {found.map(({ id, processes, lag, lastCommitMs }) => (
              <tr key={id}>
                <th scope="row">
                  <a href={`#/programs/${encodeURIComponent(id)}`}>{id}</a>
                </th>
                <td class="number">{processes === 0 ? "stopped" : count(processes)}</td>
                <td class="number">{lag === null ? "unknown" : count(lag)}</td>
                {hasCommitTimes ? <td>{lastCommitMs < 0 ? "" : timeText(lastCommitMs)}</td> : null}
              </tr>
            ))}
          </Table>
        </Dated>
      ) : null}
    </>
  );
}
