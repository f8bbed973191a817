import type { ClusterHealth, ClusterNode, LogDirDescription, PartitionDescription, TopicDescription } from "@ottla/client";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { callAdmin } from "../api.ts";
import { ErrorMessage, Loading } from "../components.tsx";
import { bytes, count } from "../format.ts";
import { linkTo } from "../route.ts";
import { useSight } from "../sight.ts";
import { type Column, SortedTable } from "../sorted-table.tsx";
import { usePolled } from "../use-polled.ts";
import { Dated } from "../verdict.tsx";
import { passesFilter } from "../use-filter.ts";
import { BrokerSettings } from "./broker-settings.tsx";
import { NodeState } from "./node-state.tsx";
import { usePollInterval } from "./poll-interval.ts";
import { MissingTraffic, TrafficCharts, useTraffic } from "./traffic-charts.tsx";
import { useHealth } from "./use-health.ts";

/** One broker: its addresses and traffic, and its partitions and disks or its settings. */
export function BrokerView({ id, view }: { id: string; view: string }): JSX.Element {
  const { value: health, error, freshness } = useHealth();
  const node = health?.cluster.nodes.find(({ nodeId, broker }) => broker && String(nodeId) === id);
  return (
    <>
      <h1>Broker {id}</h1>
      <ErrorMessage text={error} />
      <Loading when={health === undefined && error === null} />
      {health === undefined ? null : node === undefined ? (
        <p class="empty">
          The cluster lists no such broker. The <a href="#/">overview</a> has those that it knows.
        </p>
      ) : (
        <Dated freshness={freshness}>
          {health.controllerOutage === undefined ? null : (
            <p class="problem" role="alert">
              The leaders and in-sync replicas on this page are only the last known ones. {health.controllerOutage.explanation}
            </p>
          )}
          <Broker node={node} health={health} showsSettings={view === "settings"} />
        </Dated>
      )}
    </>
  );
}

function Broker({ node, health, showsSettings }: { node: ClusterNode; health: ClusterHealth; showsSettings: boolean }): JSX.Element {
  const { nodeId } = node;
  const isActiveController = health.controllerOutage === undefined && nodeId === health.cluster.controllerId;
  const interval = usePollInterval();
  const traffic = useTraffic(interval.ms);
  const facts = [
    ...(node.endpoints.length === 0 ? [{ ...node, listener: "Address" }] : node.endpoints).map(({ listener, host, port }) => [
      listener,
      `${host}:${port}`,
    ]),
    ["Controller", isActiveController ? "active" : node.voter ? "voter" : ""],
    ["Rack", node.rack],
    ["Version", node.version],
  ].filter(([, value]) => value !== "");
  return (
    <>
      <dl class="broker-facts">
        <div>
          <dt>State</dt>
          <dd>
            <NodeState node={node} health={health} />
          </dd>
        </div>
        {facts.map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <TrafficCharts traffic={traffic} nodeId={nodeId} />
      <MissingTraffic traffic={traffic} nodes={[node]} />
      <nav class="tabs broker-tabs" aria-label="Views of the broker">
        <a href={linkTo(["brokers", nodeId])} aria-current={showsSettings ? undefined : "page"}>
          Partitions and disk
        </a>
        <a href={linkTo(["brokers", nodeId, "settings"])} aria-current={showsSettings ? "page" : undefined}>
          Settings
        </a>
      </nav>
      {showsSettings ? <BrokerSettings node={node} /> : <Storage node={node} interval={interval} />}
    </>
  );
}

interface Replica {
  readonly topic: string;
  readonly state: PartitionDescription;
  readonly role: string;
  /** -1 if unknown. */
  readonly sizeBytes: number;
}

function Storage({ node: { nodeId, fenced }, interval }: { node: ClusterNode; interval: ReturnType<typeof usePollInterval> }): JSX.Element {
  const sight = useSight();
  const showsDisks = !fenced && sight?.cluster === true;
  const loadTopics = async (): Promise<TopicDescription[]> => {
    const found = await callAdmin("describeTopics");
    interval.adaptTo(found.reduce((sum, { partitions }) => sum + partitions.length, 0));
    return found;
  };
  const loadDisks = async (): Promise<LogDirDescription[]> =>
    showsDisks ? callAdmin("describeLogDirs", { nodes: [nodeId], timeoutMs: 10_000 }) : [];
  const topics = usePolled(loadTopics, interval.ms, "topics");
  const disks = usePolled(loadDisks, interval.ms, `disks ${showsDisks}`);
  const currentDisks = disks.freshness.isFresh ? disks.value : undefined;
  const replicas = useMemo(() => replicasOf(nodeId, topics.value ?? [], currentDisks ?? []), [nodeId, topics.value, currentDisks]);
  const [filter, setFilter] = useState("");
  return (
    <>
      {disks.error === null ? null : <p class="quiet">The disk is not shown: {disks.error}</p>}
      {currentDisks?.map((disk) => (
        <Disk key={disk.directory} disk={disk} />
      ))}
      <ErrorMessage text={topics.error} />
      <Loading when={topics.value === undefined && topics.error === null} />
      {topics.value === undefined ? null : (
        <Dated freshness={topics.freshness}>
          <div class="toolbar">
            <p>
              Leads {count(replicas.filter(({ state }) => state.leader === nodeId).length)} of{" "}
              {sight?.topic.extent === "all"
                ? `its ${count(replicas.length)} partitions`
                : `the ${count(replicas.length)} partitions that you may see`}
            </p>
            <input
              type="search"
              aria-label="Find a topic"
              placeholder="Find a topic"
              value={filter}
              onInput={(event) => setFilter(event.currentTarget.value)}
            />
          </div>
          <SortedTable
            label="Partitions"
            columns={replicaColumns}
            rows={replicas.filter(({ topic }) => passesFilter(topic, filter))}
            keyOf={({ topic, state }) => `${topic}-${state.partition}`}
            order={{ by: "Size", descending: true }}
            pageSize={25}
          />
        </Dated>
      )}
    </>
  );
}

function Disk({ disk: { directory, totalBytes, freeBytes, partitions } }: { disk: LogDirDescription }): JSX.Element {
  return (
    <p class="disk">
      <code>{directory}</code>
      <span>
        <b>{bytes(partitions.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0))}</b> of logs
      </span>
      {totalBytes <= 0 ? null : (
        <span>
          <progress max={totalBytes} value={totalBytes - freeBytes} aria-label={`Used space of ${directory}`} />
          <b>{bytes(freeBytes)}</b> free of {bytes(totalBytes)}
        </span>
      )}
    </p>
  );
}

function replicasOf(nodeId: number, topics: readonly TopicDescription[], disks: readonly LogDirDescription[]): Replica[] {
  const sizes = new Map(
    disks.flatMap(({ partitions }) => partitions.map((one) => [`${one.topic}-${one.partition}`, one.sizeBytes] as const)),
  );
  return topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ replicas }) => replicas.includes(nodeId))
      .map((state) => ({
        topic: name,
        state,
        role:
          state.leader === nodeId
            ? "leader"
            : state.leader < 0
              ? "offline"
              : state.inSyncReplicas.includes(nodeId)
                ? "follower"
                : "out of sync",
        sizeBytes: sizes.get(`${name}-${state.partition}`) ?? -1,
      })),
  );
}

const replicaColumns: readonly Column<Replica>[] = [
  {
    title: "Partition",
    sortBy: ({ topic }) => topic,
    cell: ({ topic, state }) => (
      <a class="value" href={linkTo(["topics", topic, "partitions"])}>
        {topic}-{state.partition}
      </a>
    ),
  },
  {
    title: "Role",
    sortBy: ({ role }) => role,
    cell: ({ role }) => <span class={role === "leader" || role === "follower" ? "" : "state fenced"}>{role}</span>,
  },
  { title: "Replicas", hidesOnPhone: true, cell: ({ state }) => state.replicas.join(", ") },
  { title: "In sync", hidesOnPhone: true, cell: ({ state }) => state.inSyncReplicas.join(", ") },
  { title: "Size", isNumber: true, sortBy: ({ sizeBytes }) => sizeBytes, cell: ({ sizeBytes }) => (sizeBytes < 0 ? "" : bytes(sizeBytes)) },
];
