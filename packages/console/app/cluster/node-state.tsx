import type { ClusterHealth, ClusterNode } from "@ottla/client";
import type { JSX } from "preact";

export function NodeState({ node, health: { silent, controllerOutage } }: { node: ClusterNode; health: ClusterHealth }): JSX.Element {
  const { nodeId } = node;
  if ([...silent, ...(controllerOutage?.notAnswering ?? [])].includes(nodeId)) return <span class="state fenced">not answering</span>;
  // Without the controllers nobody is fenced, so only an answer shows that a node is live.
  if (controllerOutage !== undefined && !node.fenced && !controllerOutage.answering.includes(nodeId))
    return <span class="state">unknown</span>;
  if (node.demoted !== undefined && !node.fenced)
    return (
      <span class="state fenced" title={node.demoted}>
        demoted
      </span>
    );
  const state = !node.broker ? "controller" : node.fenced ? "fenced" : node.draining ? "draining" : "live";
  return <span class={`state ${state}`}>{state}</span>;
}
