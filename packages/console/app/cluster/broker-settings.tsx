import type { ClusterNode, ConfigEntry } from "@ottla/client";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { callAdmin, RequestError } from "../api.ts";
import { ErrorMessage, Loading } from "../components.tsx";
import { readableSetting } from "../format.ts";
import { type Column, SortedTable } from "../sorted-table.tsx";
import { usePolled } from "../use-polled.ts";
import { passesFilter } from "../use-filter.ts";

const sources = { broker: "dynamic", static: "static", default: "default", topic: "topic", unknown: "" } as const;

const columns: readonly Column<ConfigEntry>[] = [
  {
    title: "Setting",
    sortBy: ({ name }) => name,
    cell: ({ name, documentation }) => (
      <span class="broker-setting" title={documentation.replaceAll(/<\/?\w+[^>]*>/g, "")}>
        {name.split(/(?<=\.)/).flatMap((part, at) => [part, <wbr key={at} />])}
      </span>
    ),
  },
  {
    title: "Value",
    cell: (entry) => (
      <span class="broker-setting">
        {entry.sensitive ? null : entry.value} <span class="quiet">{entry.sensitive ? "secret" : readableSetting(entry)}</span>
      </span>
    ),
  },
  { title: "Source", hidesOnPhone: true, sortBy: ({ source }) => sources[source], cell: ({ source }) => sources[source] },
];

/** The settings of a broker. A search covers the defaults too. */
export function BrokerSettings({ node: { nodeId, fenced } }: { node: ClusterNode }): JSX.Element {
  const load = async (): Promise<readonly ConfigEntry[]> => {
    if (fenced) throw new Error("Only a broker itself knows its settings, and this one is fenced.");
    const [described] = await callAdmin("describeConfigs", [{ broker: nodeId }], { timeoutMs: 10_000 });
    return described?.configs.toSorted((one, other) => one.name.localeCompare(other.name)) ?? [];
  };
  const { value, error, failure } = usePolled(load, 60_000, `settings ${fenced}`);
  const [filter, setFilter] = useState("");
  const [showsDefaults, setShowsDefaults] = useState(false);
  const isShown = ({ name, source }: ConfigEntry): boolean =>
    filter === "" ? showsDefaults || source !== "default" : passesFilter(name, filter);
  if (failure instanceof RequestError && failure.error === "CLUSTER_AUTHORIZATION_FAILED")
    return <p class="empty">You may not see the settings of brokers. That needs the permission DescribeConfigs on the cluster.</p>;
  return (
    <>
      <ErrorMessage text={error} />
      <Loading when={value === undefined && error === null} />
      {value === undefined ? null : (
        <>
          <div class="toolbar">
            <label>
              <input type="checkbox" checked={showsDefaults} onChange={(event) => setShowsDefaults(event.currentTarget.checked)} /> Show
              defaults
            </label>
            <input
              type="search"
              aria-label="Find a setting"
              placeholder="Find a setting"
              value={filter}
              onInput={(event) => setFilter(event.currentTarget.value)}
            />
          </div>
          <SortedTable
            label="Settings"
            columns={columns}
            rows={value.filter(isShown)}
            keyOf={({ name }) => name}
            empty={filter === "" ? "Every setting has its default." : "No setting has this in its name."}
          />
        </>
      )}
    </>
  );
}
