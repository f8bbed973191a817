import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { callAdmin } from "../api.ts";
import { ErrorMessage, Filter, Loading } from "../components.tsx";
import { EmptyList } from "../empty-list.tsx";
import { FirstSteps } from "../first-steps.tsx";
import { bytes, count, plural } from "../format.ts";
import { linkTo } from "../route.ts";
import { sortRows } from "../sort-rows.ts";
import { type Column, numberColumn, SortedTable } from "../sorted-table.tsx";
import { passesFilter, useFilter } from "../use-filter.ts";
import { usePolled } from "../use-polled.ts";
import { Dated } from "../verdict.tsx";
import { CreateTopic } from "./create-topic.tsx";
import { internalTopics } from "./internal-topics.ts";
import { partitionCount, pauseMsFor, type Topic, useReplicaSizes } from "./partition-facts.ts";
import { useTopicFacts } from "./topic-facts.ts";

const RECORDS = "Records (at most)";
const RATE = "Offsets per second";

/** The page that lists all topics. */
export function TopicsView(): JSX.Element {
  const load = async (): Promise<Topic[]> => sortRows(await callAdmin("describeTopics"), ({ name }) => name);
  const { value: topics, error, freshness, reload } = usePolled(load, (latest = []) => pauseMsFor(partitionCount(latest)), "topics");
  const [filter, setFilter] = useFilter();
  const [showsInternal, setShowsInternal] = useState(false);
  const [isCreating, setCreating] = useState(false);
  const internal = useMemo(() => internalTopics((topics ?? []).map(({ name }) => name)), [topics]);
  const found = (topics ?? []).filter(({ name }) => passesFilter(name, filter));
  const ordinary = found.filter(({ name }) => !internal.has(name));
  const listed = showsInternal ? found : ordinary;
  return (
    <>
      <div class="title">
        <h1>Topics</h1>
        <Filter title="Find a topic" text={filter} change={setFilter} />
        <button type="button" class="main changes" onClick={() => setCreating(true)}>
          Create topic
        </button>
      </div>
      <ErrorMessage text={error} />
      <Loading when={topics === undefined && error === null} />
      {topics?.length === 0 && freshness.isFresh ? (
        <EmptyList of="topic">
          <p>There is no topic yet. Create one, and write to it:</p>
          <FirstSteps task="write" />
        </EmptyList>
      ) : null}
      {topics === undefined || topics.length === 0 ? null : (
        <Dated freshness={freshness}>
          <div class="toolbar topic-count quiet">
            <span>
              {plural(listed.length, "topic")}, {plural(partitionCount(listed), "partition")}
            </span>
            {found.length === ordinary.length ? null : (
              <label>
                <input type="checkbox" checked={showsInternal} onChange={(event) => setShowsInternal(event.currentTarget.checked)} /> Show{" "}
                {plural(found.length - ordinary.length, "internal topic")}
              </label>
            )}
          </div>
          <TopicTable topics={listed} internal={internal} />
        </Dated>
      )}
      {isCreating ? <CreateTopic close={() => setCreating(false)} created={reload} /> : null}
    </>
  );
}

function TopicTable({ topics, internal }: { topics: readonly Topic[]; internal: ReadonlySet<string> }): JSX.Element {
  const [page, setPage] = useState({ names: new Set<string>(), isSortedByCounts: false });
  const shown = topics.filter(({ name }) => page.names.has(name));
  const { counts, policies, error } = useTopicFacts(page.isSortedByCounts ? topics : shown, shown);
  const sizes = useReplicaSizes();
  const isCompacted = ({ name }: Topic): boolean => policies.get(name)?.isCompacted === true;
  const columns: Column<Topic>[] = [
    {
      title: "Topic",
      sortBy: ({ name }) => name,
      cell: (topic) => (
        <span class="marked">
          <a href={linkTo(["topics", topic.name])}>{topic.name}</a> {isCompacted(topic) ? <span class="badge">compacted</span> : null}{" "}
          {policies.get(topic.name)?.mirror ? <span class="badge">{policies.get(topic.name)?.mirror}</span> : null}{" "}
          {internal.has(topic.name) ? <span class="badge plain">internal</span> : null}{" "}
          {topic.partitions.some(({ leader }) => leader < 0) ? <span class="badge failed">no leader</span> : null}
        </span>
      ),
    },
    { ...numberColumn<Topic>("Partitions", ({ partitions }) => partitions.length), hidesOnPhone: true },
    { ...numberColumn<Topic>("Replicas", ({ partitions }) => partitions[0]?.replicas.length), hidesOnPhone: true },
    numberColumn<Topic>(RECORDS, ({ name }) => counts.get(name)?.records, count),
    { ...numberColumn<Topic>(RATE, ({ name }) => (error === null ? counts.get(name)?.perSecond : null), rateText), hidesOnPhone: true },
    numberColumn<Topic>("Size on all disks", ({ name }) => sizes?.get(name)?.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0), bytes),
  ];
  return (
    <>
      <ErrorMessage text={error === null ? null : `The record counts are not up to date. ${error}`} />
      <SortedTable
        label="Topics"
        columns={columns}
        rows={topics}
        keyOf={({ name }) => name}
        order={{ by: "Topic" }}
        pageSize={50}
        empty="No topic matches."
        onShown={(rows, order) =>
          setPage({ names: new Set(rows.map(({ name }) => name)), isSortedByCounts: order?.by === RECORDS || order?.by === RATE })
        }
      />
      <p class="explains footnote">
        These numbers count offsets. Transaction markers, aborted records and records that compaction has removed have offsets too.
      </p>
    </>
  );
}

function rateText(perSecond: number): string {
  return perSecond > 0 && perSecond < 1 ? "< 1" : count(Math.round(perSecond));
}
