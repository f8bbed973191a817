import { sessionRejection, type Attributes } from "@ottla/host";

/** The versions of the protocol between nodes that this node speaks. */
const PROTOCOL = { min: 1, max: 1 } as const;
export const PROTOCOL_RANGE = `${PROTOCOL.min}-${PROTOCOL.max}`;

/** The identity of the node that accepts a session. */
export interface LocalNode {
  readonly nodeId: number;
  /** Null until the cluster is known. */
  readonly clusterId: string | null;
  /** Address of the listener, for messages. */
  readonly address: string;
  /** Differs between two processes with the same node id. */
  readonly processId: string;
}

/** Checks the attributes of a dialling node: who it is, and which node it expects. Runs before any service sees the session.
 * @returns the attributes of the response
 * @throws NetworkError that refuses the session: UNSUPPORTED_PROTOCOL, WRONG_NODE, INCONSISTENT_CLUSTER_ID, INVALID_REGISTRATION */
export function checkHandshake(attributes: Attributes, self: LocalNode): Attributes {
  const { nodeId, clusterId, address, processId } = self;
  const [min, max] = (attributes["ottla-protocol"] ?? "").split("-").map(Number);
  const version = Math.min(max ?? 0, PROTOCOL.max);
  // The comparison is negated so that it also refuses a range that is not numeric (NaN).
  if (min === undefined || !(version >= Math.max(min, PROTOCOL.min)))
    throw sessionRejection(
      "UNSUPPORTED_PROTOCOL",
      `Node ${nodeId} at ${address} speaks versions ${PROTOCOL_RANGE} of the protocol between nodes, but the dialling node speaks versions ${attributes["ottla-protocol"] ?? "(none given)"}; run releases that have a protocol version in common`,
    );
  const diallingNodeId = Number(attributes["ottla-node-id"] ?? "none");
  if (!Number.isSafeInteger(diallingNodeId) || diallingNodeId < 0)
    throw sessionRejection(
      "INVALID_REQUEST",
      `A session between nodes needs the dialling node's id in ottla-node-id, but got "${attributes["ottla-node-id"] ?? ""}"`,
    );
  const cluster = attributes["ottla-cluster-id"];
  const expected = attributes["ottla-expected-node-id"];
  if (cluster !== undefined && cluster !== "" && clusterId !== null && cluster !== clusterId)
    throw sessionRejection(
      "INCONSISTENT_CLUSTER_ID",
      `Node ${nodeId} at ${address} belongs to cluster ${clusterId}, the dialling node ${diallingNodeId} to cluster ${cluster}; correct controller.quorum.voters or controller.quorum.bootstrap.servers of node ${diallingNodeId}, or give it its own data.dir${expected === String(nodeId) ? lostDataDirectoryAdvice(nodeId) : ""}`,
    );
  if (expected !== undefined && expected !== String(nodeId))
    throw sessionRejection("WRONG_NODE", `Node ${nodeId} is at ${address}, not node ${expected}; correct the address of node ${expected}`);
  if (diallingNodeId === nodeId && attributes["ottla-process"] === processId)
    throw sessionRejection(
      "WRONG_NODE",
      `Node ${nodeId} has dialled itself: ${address} is its own address; remove it from the addresses that this node dials`,
    );
  if (diallingNodeId === nodeId)
    throw sessionRejection(
      "INVALID_REGISTRATION",
      `Another process with node.id=${nodeId} runs at ${address}; give this node another node.id, or stop the other process`,
    );
  return {
    "ottla-protocol": String(version),
    "ottla-node-id": String(nodeId),
    ...(clusterId === null ? {} : { "ottla-cluster-id": clusterId }),
  };
}

/**
 * The advice for a node that has founded a cluster of its own, while its former cluster still expects it at its address. This happens when
 * its data directory is empty and its settings name no other node.
 */
function lostDataDirectoryAdvice(nodeId: number): string {
  return `; or, if node ${nodeId} lost its data directory and founded a cluster of its own, stop it, remove its data directory and start it with controller.quorum.bootstrap.servers`;
}
