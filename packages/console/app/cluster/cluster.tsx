import type { ClusterHealth, ClusterNode } from "@ottla/client";
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { CommandLine, ErrorMessage, Loading } from "../components.tsx";
import { bytes, count, durationText } from "../format.ts";
import { linkTo } from "../route.ts";
import { useSight } from "../sight.ts";
import { isKafkaListener } from "../snippets.ts";
import { type Column, SortedTable } from "../sorted-table.tsx";
import { useTarget } from "../target.ts";
import { Dated, Verdict } from "../verdict.tsx";
import { Backup } from "./backup.tsx";
import { Events } from "./events.tsx";
import { Health } from "./health.tsx";
import { NodeState } from "./node-state.tsx";
import { OwnResources } from "./own-resources.tsx";
import { MissingTraffic, TrafficCharts, useTraffic } from "./traffic-charts.tsx";
import { ratesOf, type Sample } from "./traffic.ts";
import { useHealth } from "./use-health.ts";

/** The start page: the health of the cluster, its traffic, its nodes, its backup and its events. */
export function ClusterView(): JSX.Element {
  const { kind } = useTarget();
  const sight = useSight();
  const { value: health, error, freshness, reload, intervalMs } = useHealth();
  const traffic = useTraffic(intervalMs);
  const responding = traffic.samples.at(-1)?.brokers;
  // A large cluster's health is polled rarely, so a broker that stops or resumes responding is a reason to ask again.
  const respondingIds = traffic.error === null ? responding && [...responding.keys()].join() : "";
  const previousIds = useRef(respondingIds);
  useEffect(() => {
    if (previousIds.current !== undefined && previousIds.current !== respondingIds) reload();
    previousIds.current = respondingIds;
  }, [respondingIds]);
  const records =
    kind === "kafka" && responding && traffic.freshness.isFresh
      ? [...responding.values()].reduce((sum, one) => sum + one.storedOffsets, 0)
      : undefined;
  return (
    <>
      <h1>Cluster</h1>
      {health !== undefined && sight !== undefined ? (
        <Health health={health} freshness={freshness} sight={sight} records={records} />
      ) : error === null ? (
        <Loading when />
      ) : (
        <Verdict class="health" freshness={freshness} tone="unknown" title="Unknown" />
      )}
      <ErrorMessage text={error} />
      {health === undefined || sight === undefined ? null : (
        <Dated freshness={freshness} isBelowVerdict>
          {health.missingRights.length > 0 ? <OwnResources /> : null}
          <TrafficCharts traffic={traffic} />
          <MissingTraffic traffic={traffic} nodes={health.cluster.nodes} />
          <Nodes health={health} samples={traffic.freshness.isFresh ? traffic.samples.slice(-2) : []} showsUsage={sight.cluster} />
          {health.backup === undefined ? null : <Backup backup={health.backup} />}
          {kind === "ottla" && sight.cluster ? (
            <>
              <Events />
              <p>
                <a href={linkTo(["changes"])}>Who changed what</a>
              </p>
              <CommandLine text="npx ottla cluster status" />
            </>
          ) : null}
        </Dated>
      )}
    </>
  );
}

/** The address of a broker for clients; for a node that is only a controller, the address at which other nodes connect to it. */
function addressOf({ broker, host, port, endpoints }: ClusterNode): string {
  const endpoint = broker ? { host, port } : endpoints.find(({ listener }) => listener === "NODE");
  return endpoint === undefined ? "" : `${endpoint.host}:${endpoint.port}`;
}

function kafkaAddresses({ endpoints }: ClusterNode): string[] {
  return endpoints.filter(({ listener }) => isKafkaListener(listener)).map(({ host, port }) => `${host}:${port}`);
}

/** @param showsUsage false for a user who may not describe the cluster, who would see empty cells and counts of a few topics */
function Nodes({ health, samples, showsUsage }: { health: ClusterHealth; samples: readonly Sample[]; showsUsage: boolean }): JSX.Element {
  const { cluster, brokers, controllerOutage } = health;
  // During an outage of the controllers, the active controller and the leaders are only the last known ones.
  const isCurrent = controllerOutage === undefined;
  const isKafka = useTarget().kind === "kafka";
  const title = isKafka ? "Brokers" : "Nodes";
  const usage = new Map(brokers.map((broker) => [broker.nodeId, broker]));
  const number = (
    name: string,
    of: (nodeId: number) => number | null | undefined,
    text: (value: number) => string,
  ): Column<ClusterNode> => ({
    title: name,
    isNumber: true,
    hidesOnPhone: name !== "Size",
    sortBy: ({ nodeId }) => of(nodeId) ?? -1,
    cell: ({ nodeId }) => {
      const value = of(nodeId) ?? -1;
      return value < 0 ? "" : text(Math.round(value));
    },
  });
  const optional = (name: string, field: "rack" | "version"): Column<ClusterNode>[] =>
    cluster.nodes.some((node) => node[field] !== "")
      ? [{ title: name, hidesOnPhone: true, sortBy: (node) => node[field], cell: (node) => node[field] }]
      : [];
  // Kafka's protocol tells only the address of the listener in use.
  const addresses: Column<ClusterNode>[] = cluster.nodes.some((node) => kafkaAddresses(node).length > 0)
    ? [
        { title: "Kafka address", hidesOnPhone: true, cell: (node) => kafkaAddresses(node).join(", ") },
        { title: "gRPC address", hidesOnPhone: true, cell: addressOf },
      ]
    : [{ title: "Address", hidesOnPhone: true, cell: addressOf }];
  const filesChecked: Column<ClusterNode> = {
    title: "Files checked",
    hidesOnPhone: true,
    cell: ({ nodeId }) => {
      const { sizeBytes = -1, lastScrubMs } = usage.get(nodeId) ?? {};
      if (sizeBytes < 0) return "";
      return lastScrubMs === undefined ? "not yet" : `${durationText(Math.max(0, Date.now() - lastScrubMs))} ago`;
    },
  };
  const usageColumns = [
    ...(isCurrent ? [number("Leaders", (nodeId) => usage.get(nodeId)?.leads, count)] : []),
    number("Replicas", (nodeId) => usage.get(nodeId)?.replicas, count),
    number("Records in/s", (nodeId) => ratesOf(samples, "recordsIn", nodeId).at(-1), count),
    number("Size", (nodeId) => usage.get(nodeId)?.sizeBytes, bytes),
    number("Disk free", (nodeId) => usage.get(nodeId)?.freeBytes, bytes),
    ...(isKafka ? [] : [filesChecked]),
  ];
  const columns: Column<ClusterNode>[] = [
    {
      title: title.slice(0, -1),
      sortBy: ({ nodeId }) => nodeId,
      cell: ({ nodeId, broker }) => (
        <>
          {broker ? <a href={linkTo(["brokers", nodeId])}>Broker {nodeId}</a> : `Controller ${nodeId}`}
          <wbr />
          {isCurrent && nodeId === cluster.controllerId ? <span class="badge controller-badge">active controller</span> : null}
        </>
      ),
    },
    { title: "State", cell: (node) => <NodeState node={node} health={health} /> },
    ...addresses,
    ...optional("Rack", "rack"),
    ...(showsUsage ? usageColumns : []),
    ...optional("Version", "version"),
  ];
  return (
    <>
      <h2>{title}</h2>
      <SortedTable label={title} columns={columns} rows={cluster.nodes} keyOf={({ nodeId }) => nodeId} />
    </>
  );
}
