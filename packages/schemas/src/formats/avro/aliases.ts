import { branchName } from "./branches.ts";
import type { AvroType } from "./model.ts";

/** Gives the fields of a value that an earlier version of the schema has yielded their present names, in place. */
export function applyAliases(type: AvroType, value: unknown): void {
  if (typeof value !== "object" || value === null) return;
  const fields = value as Record<string, unknown>;
  if (type.kind === "array" || type.kind === "map") for (const item of Object.values(value)) applyAliases(type.items, item);
  else if (type.kind === "union") {
    const branch = branchOf(type.branches, fields);
    if (branch?.kind === "record" && "$type" in fields) fields.$type = branch.name;
    if (branch !== undefined) applyAliases(branch, value);
  } else if (type.kind === "record")
    for (const field of type.fields) {
      const former = Object.hasOwn(fields, field.name) ? undefined : field.aliases.find((alias) => Object.hasOwn(fields, alias));
      if (former !== undefined) fields[field.name] = fields[former];
      applyAliases(field.type, fields[field.name]);
    }
}

function branchOf(branches: readonly AvroType[], value: Readonly<Record<string, unknown>>): AvroType | undefined {
  if (Array.isArray(value)) return branches.find(({ kind }) => kind === "array");
  if (branches.some((type) => type.kind !== "record" && branchName(type) === value.$type)) return undefined;
  const objects = branches.filter(({ kind }) => kind === "record" || kind === "map");
  if (objects.length === 1) return objects[0];
  const named = objects.find((type) => type.kind === "record" && [type.name, ...type.aliases].includes(value.$type as string));
  return named ?? objects.find(({ kind }) => kind === "map");
}
