import { withoutManyUnused } from "@ottla/protocol";
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { type AdminResult, callAdmin } from "../api.ts";
import { ErrorMessage, Filter, Loading } from "../components.tsx";
import { EmptyList } from "../empty-list.tsx";
import { FirstSteps } from "../first-steps.tsx";
import { count, plural, timeText } from "../format.ts";
import { linkTo } from "../route.ts";
import { type Column, SortedTable } from "../sorted-table.tsx";
import { type Target, useTarget } from "../target.ts";
import { passesFilter, useFilter } from "../use-filter.ts";
import { usePolled } from "../use-polled.ts";
import { Dated } from "../verdict.tsx";
import { stateText } from "./group-words.ts";
import { LagNumber } from "./lag-display.tsx";
import { isGrowing, loadSamples, pointsOf, rememberLag, TREND_MS } from "./lag-points.ts";
import { lagEveryMs, type LagRow, loadLags, totalLag } from "./lags.ts";

const PAGE_SIZE = 50;
const SHOWN_TOPICS_MAX = 3;

type Listed = AdminResult<"listGroups">[number];

interface Details {
  readonly lag: number | null;
  readonly isGrowing: boolean;
  readonly topics: readonly string[];
  readonly partitions: number;
}

/** On Kafka, a group costs a request for its offsets, one for its topics, and its share of the lookups for all groups. */
const KAFKA_GROUP_WEIGHT = 3;

/** The page that lists all groups. It loads the lag of the rows on the screen, and of all rows only to sort by it. */
export function GroupsView(): JSX.Element {
  const { kind } = useTarget();
  // On Kafka, listing the groups describes each one that has members.
  const listEveryMs = (listed: readonly Listed[] = []): number => Math.min(60_000, Math.max(5000, listed.length * 60));
  const { value, error, freshness } = usePolled(() => callAdmin("listGroups"), listEveryMs, "groups");
  const [filter, setFilter] = useFilter();
  const [shown, setShown] = useState<readonly Listed[] | "all">([]);
  const found = (value ?? []).filter(({ group }) => passesFilter(group, filter));
  const [showsUnused, setShowsUnused] = useState(false);
  const ordinary = withoutManyUnused(found);
  const rows = showsUnused ? found : ordinary;
  const wanted = shown === "all" ? rows : shown;

  // It outlasts a change of the rows, so that the known lags stay on the screen.
  const details = useRef(new Map<string, Details>()).current;
  const loadedAtMs = useRef(new Map<string, number>()).current;
  const everyMs = (): number =>
    lagEveryMs(
      wanted.length * (kind === "kafka" ? KAFKA_GROUP_WEIGHT : 1),
      wanted.reduce((sum, { group }) => sum + (details.get(group)?.partitions ?? 0), 0),
    );
  const load = async (): Promise<true> => {
    // Typing in the filter must not load the same groups again with each key.
    const freshMs = everyMs() / 2;
    const due = wanted.filter(({ group }) => Date.now() - (loadedAtMs.get(group) ?? 0) > freshMs);
    for (const [group, loaded] of await loadDetails(due, kind)) {
      details.set(group, loaded);
      loadedAtMs.set(group, Date.now());
    }
    return true;
  };
  const lags = usePolled(load, everyMs, JSON.stringify(wanted.map(({ group }) => group)));

  const columns: Column<Listed>[] = [
    {
      title: "Group",
      sortBy: ({ group }) => group,
      cell: ({ group, type }) => (
        <>
          <a href={linkTo(["groups", group])}>{group}</a>
          {type === "share" ? <span class="badge">share group</span> : null}
        </>
      ),
    },
    { title: "State", hidesOnPhone: true, sortBy: ({ state }) => stateText(state), cell: ({ state }) => stateText(state) },
    { title: "Topics", hidesOnPhone: true, cell: ({ group }) => <TopicLinks topics={details.get(group)?.topics ?? []} /> },
    {
      title: "Members",
      isNumber: true,
      hidesOnPhone: true,
      sortBy: ({ members }) => members,
      cell: ({ members }) => (members < 0 ? "–" : count(members)),
    },
    {
      title: "Lag",
      isNumber: true,
      sortBy: ({ group }) => details.get(group)?.lag ?? null,
      cell: ({ group }) => {
        const known = details.get(group);
        return known === undefined ? null : <LagNumber lag={known.lag} isGrowing={known.isGrowing} />;
      },
    },
  ];
  // Kafka does not tell when a group committed.
  if (kind === "ottla")
    columns.push({
      title: "Last commit",
      hidesOnPhone: true,
      sortBy: ({ lastCommitMs }) => lastCommitMs,
      cell: ({ lastCommitMs }) => (lastCommitMs < 0 ? "" : timeText(lastCommitMs)),
    });
  return (
    <>
      <div class="title">
        <h1>Groups</h1>
        <Filter title="Find a group" text={filter} change={setFilter} />
        {found.length === ordinary.length ? null : (
          <label>
            <input type="checkbox" checked={showsUnused} onChange={(event) => setShowsUnused(event.currentTarget.checked)} /> Show{" "}
            {plural(found.length - ordinary.length, "unused group")}
          </label>
        )}
      </div>
      <ErrorMessage text={error ?? lags.error} />
      <Loading when={value === undefined && error === null} />
      {value?.length === 0 ? (
        <EmptyList of="group">
          <p>There is no group yet. The members of a group divide the partitions among themselves, and resume at its committed offsets:</p>
          <FirstSteps task="read" />
        </EmptyList>
      ) : null}
      {wanted.length > PAGE_SIZE && lags.value === undefined && lags.error === null ? (
        <p class="quiet" role="status">
          Loading the lag of {plural(wanted.length, "group")}…
        </p>
      ) : null}
      {value !== undefined && value.length > 0 ? (
        <Dated freshness={freshness.isFresh ? lags.freshness : freshness}>
          <div class="group-list">
            <SortedTable
              label="Groups"
              columns={columns}
              rows={rows}
              keyOf={({ group }) => group}
              order={{ by: "Group", descending: false }}
              pageSize={PAGE_SIZE}
              empty={found.length > 0 ? "All these groups are unused." : "No group has this in its name."}
              onShown={(page, order) => setShown(order?.by === "Lag" ? "all" : page)}
            />
          </div>
        </Dated>
      ) : null}
    </>
  );
}

async function loadDetails(groups: readonly Listed[], kind: Target["kind"]): Promise<Map<string, Details>> {
  const rows = new Map<string, LagRow[]>(groups.map(({ group }) => [group, []]));
  for (const row of await loadLags(groups, kind)) rows.get(row.group)?.push(row);
  const behind = [...rows].flatMap(([group, ofGroup]) => ((totalLag(ofGroup) ?? 0) > 0 ? [group] : []));
  const samples = await loadSamples(kind === "kafka" ? [] : behind, TREND_MS);
  return new Map(
    Array.from(rows, ([group, ofGroup]) => {
      const lag = totalLag(ofGroup);
      rememberLag(group, lag);
      const topics = [...new Set(ofGroup.map(({ topic }) => topic))];
      return [group, { lag, isGrowing: isGrowing(pointsOf(group, samples.get(group))), topics, partitions: ofGroup.length }];
    }),
  );
}

function TopicLinks({ topics }: { topics: readonly string[] }): JSX.Element {
  return (
    <>
      {topics.slice(0, SHOWN_TOPICS_MAX).map((topic, at) => (
        <span key={topic}>
          {at > 0 ? ", " : ""}
          <a href={linkTo(["topics", topic])}>{topic}</a>
        </span>
      ))}
      {topics.length > SHOWN_TOPICS_MAX ? ` and ${count(topics.length - SHOWN_TOPICS_MAX)} more` : null}
    </>
  );
}
