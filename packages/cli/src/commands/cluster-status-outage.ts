import type { ClusterNode, ControllerOutage } from "@ottla/client";
import type { ClusterView } from "@ottla/client/internal";
import { nextStepsText } from "../controller-outage.ts";
import { fullDiskNotices } from "../disk-space/full-disk-notice.ts";
import { counted } from "../output/size.ts";
import { table } from "../output/table.ts";
import { diskCells, diskColumns, rolesCell } from "./cluster-status-text.ts";

/**
 * Formats the output of `ottla cluster status` while the metadata is out of date. It leaves out leaders, in-sync replicas and the states of
 * partitions, because only the controllers could confirm them.
 */
export function outageStatusText(
  outage: ControllerOutage,
  { cluster, topics, directories }: ClusterView,
  connectionFlags: readonly string[],
): string {
  const partitionCount = topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
  const nodes = table(
    [{ title: "NODE", align: "right" }, { title: "ADDRESS" }, { title: "ROLES" }, { title: "STATE" }, ...diskColumns],
    cluster.nodes.map((node) => {
      const address = node.broker ? node : node.endpoints[0];
      return [
        node.nodeId,
        address ? `${address.host}:${address.port}` : null,
        rolesCell(node),
        stateOf(node, outage),
        ...diskCells(node, directories),
      ];
    }),
  );
  return [
    `Unhealthy: ${outage.reason}\n`,
    `${outage.explanation}\n`,
    "This view of the cluster is out of date, so it does not show leaders, in-sync replicas or the states of partitions.\n\n",
    `Cluster ${cluster.clusterId}, last known to have ${counted(topics.length, "topic")} and ${counted(partitionCount, "partition")}\n\n`,
    `${nodes}\n`,
    // A full disk can be the reason why a controller is missing.
    ...fullDiskNotices({ cluster, directories }, connectionFlags).map((notice) => `${notice}\n`),
    nextStepsText(outage),
  ].join("");
}

function stateOf({ nodeId, broker }: ClusterNode, { answering, notAnswering }: ControllerOutage): string {
  if (answering.includes(nodeId)) return "answering";
  if (notAnswering.includes(nodeId)) return "not answering";
  return broker ? "fenced before this outage" : "unknown: clients cannot reach controllers";
}
