import { ProtocolError, uuidFromBytes, uuidToText } from "@ottla/protocol";
import { ANY_BROKER_ATTEMPT_MS, type CallLimits, type Cluster } from "../../connection/cluster.ts";
import { topicNames } from "../topics/resolve.ts";
import type { ClusterDescription, ClusterEvent, Feature } from "./api.ts";

export async function describeCluster(cluster: Cluster, limits: CallLimits): Promise<ClusterDescription> {
  const { clusterId, controllerId, controllerTerm, nodes, features, metadataIndex } = await cluster.call(
    "describeCluster",
    { case: "describeCluster", value: {} },
    { ...limits, attemptMs: ANY_BROKER_ATTEMPT_MS },
  );
  return { clusterId, controllerId, controllerTerm, nodes, features, metadataIndex };
}

export async function updateFeature(
  cluster: Cluster,
  name: string,
  level: number,
  validateOnly: boolean,
  limits: CallLimits,
): Promise<Feature> {
  const { feature } = await cluster.call("updateFeatures", { case: "updateFeatures", value: { name, level, validateOnly } }, limits);
  if (feature === undefined)
    throw new ProtocolError("INVALID_REQUEST", `The response to the update of feature "${name}" does not contain the feature's level`);
  return feature;
}

/** Returns events of the cluster's history whose serial number is above `afterNumber`, oldest first.
 * @param limits the timeout and the abort signal of the call */
export async function describeEvents(
  cluster: Cluster,
  afterNumber: number,
  maxEvents: number,
  limits: CallLimits,
): Promise<ClusterEvent[]> {
  const { events } = await cluster.call("describeEvents", { case: "describeEvents", value: { afterNumber, limit: maxEvents } }, limits);
  const ids = events.flatMap(({ topicId }) => (topicId.length === 0 ? [] : uuidFromBytes(topicId)));
  const names = await topicNames(cluster, ids, limits);
  return events.map(({ number, timeMs, kind, nodeId, topicId, partition, text }) => {
    const id = topicId.length === 0 ? null : uuidFromBytes(topicId);
    return {
      number,
      timeMs,
      kind,
      nodeId: nodeId < 0 ? null : nodeId,
      topic: id === null ? null : (names.get(id) ?? uuidToText(id)),
      partition: partition < 0 ? null : partition,
      text,
    };
  });
}
