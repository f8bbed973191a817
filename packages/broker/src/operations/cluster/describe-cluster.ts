import { metadataVersions } from "@ottla/metadata";
import type { pb } from "@ottla/protocol";
import type { Components } from "../components.ts";
import type { RequestContext } from "../context.ts";
import { addressOf } from "./addresses.ts";

/** Describes the cluster's nodes, controller leader and features, from this broker's copy of the cluster metadata (`image`). */
export function describeCluster(components: Components<"config" | "image" | "nodeId">, context: RequestContext): pb.DescribeClusterAnswer {
  const { image } = components;
  const voters = new Map(image.voters.map((voter) => [voter.nodeId, voter]));
  const ids = [...new Set([...voters.keys(), ...image.brokers.keys()])].sort((a, b) => a - b);
  return {
    clusterId: image.clusterId ?? "",
    controllerId: image.controllerId,
    controllerTerm: image.term,
    metadataIndex: image.index,
    nodes: ids.map((nodeId) => describeNode(components, context, nodeId, voters.get(nodeId))),
    features: describeFeatures(components),
  };
}

/** Describes one node. For a node without the broker role, only its node-to-node address is known. */
function describeNode(
  components: Components<"config" | "image" | "nodeId">,
  context: RequestContext,
  nodeId: number,
  voter: pb.Voter | undefined,
): pb.ClusterNode {
  const broker = components.image.brokers.get(nodeId);
  const address = broker === undefined ? null : addressOf(components, context, broker);
  const nodeEndpoint = voter === undefined ? [] : [{ listener: "NODE", host: voter.host, port: voter.port }];
  return {
    nodeId,
    host: address?.host ?? "",
    port: address?.port ?? 0,
    rack: broker?.rack ?? "",
    broker: broker !== undefined,
    voter: voter !== undefined,
    fenced: broker?.fenced ?? false,
    brokerEpoch: broker?.brokerEpoch ?? 0,
    version: broker?.version ?? "",
    draining: broker?.draining ?? false,
    shuttingDown: broker?.shuttingDown ?? false,
    demoted: broker?.demotion?.evidence,
    endpoints: broker?.endpoints ?? nodeEndpoint,
  };
}

/** The features (such as metadata.version) with their current levels, and the range of levels that all registered nodes support. */
function describeFeatures({ image }: Components<"image">): pb.Feature[] {
  const ranges = [...image.brokers.values()].map(({ metadataVersionMin: min, metadataVersionMax: max }) => ({ min, max }));
  const supportedMin = Math.max(metadataVersions.min, ...ranges.map(({ min }) => min));
  const supportedMax = Math.min(metadataVersions.max, ...ranges.map(({ max }) => max));
  // A broker that has been down since before the level was raised is still registered with lower levels.
  return [...image.features].map(([name, level]) => ({ name, level, supportedMin, supportedMax: Math.max(supportedMax, level) }));
}
