import { withoutManyUnused } from "@ottla/protocol";
import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { type AdminResult, callAdmin } from "../api.ts";
import { ErrorMessage, Loading } from "../components.tsx";
import { FirstSteps } from "../first-steps.tsx";
import { lagEveryMs, type LagRow, loadLags, totalLag } from "../groups/lags.ts";
import { linkTo } from "../route.ts";
import { type Column, numberColumn, SortedTable } from "../sorted-table.tsx";
import { useTarget } from "../target.ts";
import { usePolled } from "../use-polled.ts";
import { Dated } from "../verdict.tsx";

/** After this time, a group that does not read the topic is checked again even if it looks the same. */
const RECHECK_MS = 600_000;

type Listed = AdminResult<"listGroups">[number];

interface Reader {
  readonly listed: Listed;
  readonly lags: readonly LagRow[];
}

/** The groups that read a topic, with their lag in it. */
export function TopicGroups({ topic }: { topic: string }): JSX.Element {
  const { kind } = useTarget();
  // No request lists the groups of a topic. So every group is checked once, and those that read other topics again only when they change.
  const others = useRef({ sinceMs: performance.now(), looks: new Set<string>() });
  const load = async (): Promise<{ readers: Reader[]; everyMs: number; lacksShareGroups: boolean; lacksUnused: boolean }> => {
    if (performance.now() - others.current.sinceMs > RECHECK_MS) others.current = { sinceMs: performance.now(), looks: new Set() };
    const listedGroups = await callAdmin("listGroups");
    const groups = withoutManyUnused(listedGroups);
    const due = groups.filter((listed) => !others.current.looks.has(lookOf(listed)));
    const byGroup = new Map<string, LagRow[]>(due.map(({ group }) => [group, []]));
    for (const row of await loadLags(due, kind)) byGroup.get(row.group)?.push(row);
    const readers: Reader[] = [];
    let partitions = 0;
    for (const listed of due) {
      const all = byGroup.get(listed.group) ?? [];
      const lags = all.filter((row) => row.topic === topic);
      if (lags.length > 0) {
        readers.push({ listed, lags });
        partitions += all.length;
      } else if (all.length > 0 || listed.members === 0) others.current.looks.add(lookOf(listed));
    }
    // Listing a group costs much less than reading its lag.
    const everyMs = lagEveryMs(Math.max(readers.length, groups.length / 20), partitions);
    const lacksShareGroups = kind === "kafka" && groups.some(({ type }) => type === "share");
    return { readers, everyMs, lacksShareGroups, lacksUnused: groups.length < listedGroups.length };
  };
  const { value, error, freshness } = usePolled(load, (latest) => latest?.everyMs ?? 15_000, topic);
  return (
    <>
      <ErrorMessage text={error} />
      <Loading when={value === undefined && error === null} />
      {value?.readers.length === 0 ? (
        <div class="empty">
          <p>No group reads this topic. To start one:</p>
          <FirstSteps task="read" topic={topic} />
        </div>
      ) : null}
      {value === undefined || value.readers.length === 0 ? null : (
        <Dated freshness={freshness}>
          <SortedTable
            label="Groups that read the topic"
            columns={columns}
            rows={value.readers}
            keyOf={({ listed }) => listed.group}
            order={{ by: "Lag", descending: true }}
          />
        </Dated>
      )}
      {value?.lacksUnused === true ? (
        <p class="explains footnote">Groups that have been unused for offsets.retention.minutes are left out.</p>
      ) : null}
      {value?.lacksShareGroups === true ? (
        <p class="explains footnote">Share groups are left out: the console cannot read their progress on Kafka.</p>
      ) : null}
    </>
  );
}

function lookOf({ group, state, members, partitions }: Listed): string {
  return `${state}/${members}/${partitions}/${group}`;
}

const columns: Column<Reader>[] = [
  {
    title: "Group",
    sortBy: ({ listed }) => listed.group,
    cell: ({ listed: { group, type } }) => (
      <span class="marked">
        <a href={linkTo(["groups", group])}>{group}</a> {type === "share" ? <span class="badge">share group</span> : null}
      </span>
    ),
  },
  { title: "State", hidesOnPhone: true, sortBy: ({ listed }) => listed.state, cell: ({ listed }) => listed.state },
  numberColumn("Members", ({ listed }) => listed.members),
  { ...numberColumn<Reader>("Partitions", ({ lags }) => lags.length), hidesOnPhone: true },
  numberColumn("Lag", ({ lags }) => totalLag(lags)),
];
