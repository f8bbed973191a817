import type { ClusterDescription, TopicDescription } from "@ottla/client";
import { plural } from "./format.ts";

/** Describes the problems of the cluster, the worst first, with advice on what to do. */
export function clusterProblems(
  { controllerId, nodes }: Pick<ClusterDescription, "controllerId" | "nodes">,
  topics: readonly TopicDescription[],
): string[] {
  const partitions = topics.flatMap((topic) => topic.partitions);
  const offline = partitions.filter(({ leader }) => leader < 0);
  const underMinInSync = partitions.filter(({ leader, inSyncReplicas, minInSync }) => leader >= 0 && inSyncReplicas.length < minInSync);
  const underReplicated = partitions.filter(
    ({ leader, inSyncReplicas, replicas, adding, minInSync }) =>
      leader >= 0 && inSyncReplicas.length >= minInSync && inSyncReplicas.length < replicas.length - adding.length,
  );
  const fenced = nodes.filter((node) => node.broker && node.fenced).map(({ nodeId }) => nodeId);
  return [
    ...(controllerId < 0 ? ["No active controller: a majority of the controllers must be running"] : []),
    ...(fenced.length > 0 ? [`Node ${fenced.join(", ")} does not answer: start it again, or look at its log`] : []),
    ...(offline.length > 0 ? [`${plural(offline.length, "partition")} without a leader: start the nodes that have replicas`] : []),
    ...(underMinInSync.length > 0
      ? [`${plural(underMinInSync.length, "partition")} with fewer replicas in sync than min.insync.replicas: writes are refused`]
      : []),
    ...(underReplicated.length > 0 ? [`${plural(underReplicated.length, "partition")} with a replica that is behind`] : []),
  ];
}
