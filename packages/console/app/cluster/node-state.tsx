import type { ClusterNode } from "@ottla/client";
import type { JSX } from "preact";

export function NodeState({ node, isSilent = false }: { node: ClusterNode; isSilent?: boolean }): JSX.Element {
  if (isSilent) return <span class="state fenced">not answering</span>;
  if (node.demoted !== undefined && !node.fenced)
    return (
      <span class="state fenced" title={node.demoted}>
        demoted
      </span>
    );
  const state = !node.broker ? "controller" : node.fenced ? "fenced" : node.draining ? "draining" : "live";
  return <span class={`state ${state}`}>{state}</span>;
}
