// Divides the heap among the fields of classes. That tells what Ottla holds from what the simulator holds, and names what grows.
import { json } from "node:stream/consumers";
import { getHeapSnapshot } from "node:v8";

/** V8's format: `nodes` and `edges` are flat lists with the same number of fields for each item. A node's edges follow those of the last. */
interface Snapshot {
  readonly snapshot: {
    readonly meta: { node_fields: string[]; node_types: [string[]]; edge_fields: string[]; edge_types: [string[]] };
  };
  readonly nodes: number[];
  readonly edges: number[];
  readonly strings: string[];
}

/** What these hold counts for the field that refers to them. */
const CONTAINERS = /^(?:Object|Array|Map|Set|WeakMap|Uint8Array|Buffer|ArrayBuffer|Promise|system.*)$/;
const NO_OWNER = "";

/** @returns the bytes by owner, such as `Facts.#byKey`. Each object counts for the last such field on its shortest path from the root.
 * Compiled code and the contents of buffers are left out. */
export async function heapByOwner(): Promise<Map<string, number>> {
  const { snapshot, nodes, edges, strings } = (await json(getHeapSnapshot())) as Snapshot;
  const { node_fields: nodeFields, edge_fields: edgeFields, node_types: nodeTypes, edge_types: edgeTypes } = snapshot.meta;
  const ofNode = (node: number, field: string): number => nodes[node + nodeFields.indexOf(field)] ?? 0;
  const ofEdge = (edge: number, field: string): number => edges[edge + edgeFields.indexOf(field)] ?? 0;
  const firstEdges = new Map<number, number>();
  for (let node = 0, edge = 0; node < nodes.length; node += nodeFields.length) {
    firstEdges.set(node, edge);
    edge += ofNode(node, "edge_count") * edgeFields.length;
  }

  const bytes = new Map<string, number>();
  // A Map's iteration reaches the entries that are added meanwhile, so this is a breadth-first search.
  const owners = new Map([[0, NO_OWNER]]);
  for (const [node, owner] of owners) {
    const type = nodeTypes[0][ofNode(node, "type")];
    if (owner !== NO_OWNER && type !== "code" && type !== "native") bytes.set(owner, (bytes.get(owner) ?? 0) + ofNode(node, "self_size"));
    // The bundler puts an underscore before the names of some classes.
    const name = type === "object" ? (strings[ofNode(node, "name")] ?? "").replace(/^_/, "") : "Object";
    for (let count = 0; count < ofNode(node, "edge_count"); count++) {
      const edge = (firstEdges.get(node) ?? 0) + count * edgeFields.length;
      const [kind, target] = [edgeTypes[0][ofEdge(edge, "type")], ofEdge(edge, "to_node")];
      if (kind === "weak" || owners.has(target)) continue;
      const isField = kind === "property" && !CONTAINERS.test(name);
      owners.set(target, isField ? `${name}.${strings[ofEdge(edge, "name_or_index")]}` : owner);
    }
  }
  return bytes;
}
