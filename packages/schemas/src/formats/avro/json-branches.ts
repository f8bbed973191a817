// Plain JSON does not show every branch of a union. Those that it hides travel beside it, without the values, so that a redacted value
// leaves no copy.

import type { UnionBranches } from "../schema.ts";
import { ReadBranch } from "./branches.ts";
import { shortestFloat } from "./decoder.ts";
import { ExactNumber } from "./exact-json.ts";

/** Replaces each {@link ReadBranch} in a record, array or map, at any depth, with its value.
 * @returns their names; undefined if there is none */
export function takeBranches(holder: unknown): Record<string, UnionBranches> | undefined {
  if (!isHolder(holder)) return undefined;
  let branches: Record<string, UnionBranches> | undefined;
  for (const key of Array.isArray(holder) ? holder.keys() : Object.keys(holder)) {
    const item = holder[key];
    const found = item instanceof ReadBranch ? item.name : takeBranches(item);
    if (item instanceof ReadBranch) holder[key] = item.value;
    // A map may have the key `__proto__`.
    if (found !== undefined) (branches ??= Object.create(null) as Record<string, UnionBranches>)[key] = found;
  }
  return branches;
}

/** The reverse of {@link takeBranches}. Both arguments are user input, and what does not match is ignored. */
export function withBranches(value: unknown, branches: unknown): unknown {
  if (!isHolder(value))
    return typeof branches === "string" && value !== null && !wouldChange(value, branches) ? new ReadBranch(branches, value) : value;
  if (isHolder(branches))
    for (const key of Object.keys(value)) if (Object.hasOwn(branches, key)) value[key] = withBranches(value[key], branches[key]);
  return value;
}

/** Whether the branch would accept an edited value, but store another. */
function wouldChange(value: unknown, branch: string): boolean {
  if (typeof value === "string") return branch === "bytes" && Buffer.from(value, "base64").toString("base64") !== value;
  const number = Number(value instanceof ExactNumber ? value.text : value);
  return branch === "float" && shortestFloat(Math.fround(number)) !== number;
}

function isHolder(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !(value instanceof ExactNumber);
}
