import { getOrCreate } from "@ottla/runtime";
import { schemaLimits } from "../limits.ts";
import type { SchemaField } from "../schema.ts";
import { acceptsAll, acceptsNone, conjuncts, CONSTRAINTS, type Node } from "./node.ts";

/** The fields of a schema, outermost first. A recursive type is listed once; shared types end the list at the limit of parts. */
export function fieldsOf(root: Node): SchemaField[] {
  const fields: SchemaField[] = [];
  let budget: number = schemaLimits.parts * 4;
  const pending = [{ path: "", schemas: [root], optional: false, above: [] as Node[] }];
  for (const { path, schemas, optional, above } of pending) {
    const nodes = new Set(schemas);
    for (const node of nodes) for (const part of [...conjuncts(node), ...(node.anyOf ?? []), ...(node.oneOf ?? [])]) nodes.add(part);
    const all = [...nodes];
    const description = describe(all, optional);
    budget -= nodes.size + above.length + (description.length >> 6);
    if (budget < 0) break;
    if (path !== "" || description !== "object") fields.push({ path, description });
    if (above.length >= schemaLimits.nesting) continue;
    const children = new Map<string, { schemas: Node[]; optional: boolean }>();
    const add = (step: string, schema: Node, optional = false) => {
      budget--;
      const child = getOrCreate(children, step, () => ({ schemas: [], optional }));
      child.schemas.push(schema);
    };
    const dot = path === "" ? "" : ".";
    const fresh = all.filter((node) => !above.includes(node));
    const required = new Set(all.flatMap((node) => [...(node.required ?? [])]));
    for (const node of fresh) {
      for (const [name, schema] of node.properties ?? []) add(dot + name, schema, !required.has(name));
      for (const [pattern, schema] of node.patternProperties ?? []) add(`${dot}/${pattern}/`, schema);
      node.prefixItems?.forEach((schema, index) => add(`[${index}]`, schema));
      if (node.items && !acceptsNone(node.items)) add("[]", node.items);
      const rest = node.additionalProperties;
      if (rest && !acceptsAll(rest) && !acceptsNone(rest)) add(`${dot}*`, rest);
    }
    const inner = [...above, ...fresh.filter((node) => node === root || node.name !== undefined)];
    for (const [step, child] of children) pending.push({ path: path + step, ...child, above: inner });
  }
  return fields;
}

function describe(nodes: readonly Node[], optional: boolean): string {
  const types = new Set(nodes.flatMap((node) => node.type ?? []));
  const values = new Set(nodes.flatMap((node) => [...(node.values?.keys() ?? [])]));
  const words = new Set([[...types].join(" or ") || (nodes.every(acceptsNone) ? "not allowed" : "any type")]);
  if (optional) words.add("optional");
  if (values.size > 0) words.add(`one of ${[...values].join(" | ")}`);
  for (const node of nodes) {
    for (const keyword of [...CONSTRAINTS, "default"] as const)
      if (keyword in node) words.add(`${keyword} ${JSON.stringify(node[keyword])}`);
    if (node.additionalProperties && acceptsNone(node.additionalProperties)) words.add("closed");
    for (const keyword of ["not", "if", "contains", "propertyNames", "dependentSchemas"] as const)
      if (node[keyword]) words.add(`with "${keyword}"`);
  }
  return [...words].join(", ");
}
