// In JavaScript a 5 does not say whether it is the int or the long of its union, nor a text whether it is the string or the enum. So that a
// value which was read is written to the same branch, the branch is noted beside the record, array or map that holds the value, unless
// the value goes there anyway.

import type { ValueOptions } from "./cursor.ts";
import { type AvroType, logicalTypeOf, type UnionType } from "./model.ts";

/** A value with the branch that it was read from. It never reaches the program. */
export class ReadBranch {
  readonly name: string;
  readonly value: unknown;

  constructor(name: string, value: unknown) {
    this.name = name;
    this.value = value;
  }
}

/** As in Avro's JSON encoding. */
export function branchName(type: AvroType): string {
  return "name" in type ? type.name : type.kind;
}

/** The branches of a union whose values look like those of another branch. Empty for other types. */
export function lookalikes(type: AvroType, { logicalTypes }: ValueOptions): AvroType[] {
  if (type.kind !== "union") return [];
  const looks = type.branches.map((branch) => (logicalTypes ? logicalTypeOf(branch)?.typeScript : undefined) ?? plainLooks[branch.kind]);
  const shared = new Set([...new Set(looks)].filter((look) => look !== undefined && looks.indexOf(look) !== looks.lastIndexOf(look)));
  return type.branches.filter((_, at) => shared.has(looks[at]));
}

const plainLooks: Partial<Record<AvroType["kind"], string>> = {
  int: "number",
  long: "number",
  float: "number",
  double: "number",
  string: "string",
  enum: "string",
  bytes: "bytes",
  fixed: "bytes",
};

/** Whether a field or item of this type can be a {@link ReadBranch}. */
export function holdsLookalikes(type: AvroType, options: ValueOptions): boolean {
  const held = type.kind === "record" ? type.fields.map((field) => field.type) : "items" in type ? [type.items] : [];
  return held.some((each) => lookalikes(each, options).length > 0);
}

/** Such as "long as int", for each long that was read and would be written as an int. It belongs to the process, because one codec may read
 * what another sends. Types are named by their kind, which bounds it. */
const movesSeen = new Set<string>();

function kindOf(type: AvroType): string {
  return logicalTypeOf(type)?.name ?? type.kind;
}

export function recordMove(read: AvroType, written: AvroType): void {
  movesSeen.add(`${kindOf(read)} as ${kindOf(written)}`);
}

/** @returns a function that says whether a value for this branch may have been read from another branch of the union */
export function guessCheck(union: UnionType, options: ValueOptions): (written: AvroType) => boolean {
  const kinds = lookalikes(union, options).map(kindOf);
  const distinct = [...new Set(kinds)];
  const movesTo = (to: string): string[] =>
    distinct.filter((from) => from !== to || kinds.indexOf(to) !== kinds.lastIndexOf(to)).map((from) => `${from} as ${to}`);
  const moves = new Map(distinct.map((to) => [to, movesTo(to)]));
  return (written) => movesSeen.size > 0 && (moves.get(kindOf(written))?.some((move) => movesSeen.has(move)) ?? false);
}

/** In one key or value. A note costs several times as much as its number, so further ones are left out, and sending them causes a warning. */
export const MAX_NOTES = 10_000;

/** Not a property of the holder, which would make it unequal to a literal with the same fields. */
const notes = new WeakMap<object, ReadonlyMap<string | number, ReadBranch>>();

/** Replaces each {@link ReadBranch} in a record, array or map with its value. */
export function noteBranches(holder: Record<string, unknown>): object {
  const noted = new Map<string | number, ReadBranch>();
  for (const key of Array.isArray(holder) ? holder.keys() : Object.keys(holder)) {
    const item = holder[key];
    if (!(item instanceof ReadBranch)) continue;
    noted.set(key, item);
    holder[key] = item.value;
  }
  if (noted.size > 0) notes.set(holder, noted);
  return holder;
}

export function copyNotes(from: object, to: object): object {
  const noted = notes.get(from);
  if (noted !== undefined) notes.set(to, noted);
  return to;
}

/** The reverse of {@link noteBranches}, on a copy, for the values that the program has left as they were.
 * @param isWanted whether the writer of this key knows a {@link ReadBranch} */
export function withNotedBranches(holder: unknown, isWanted: (key: string) => boolean): unknown {
  const noted = typeof holder === "object" && holder !== null ? notes.get(holder) : undefined;
  if (noted === undefined) return holder;
  const copy = (Array.isArray(holder) ? [...holder] : { ...(holder as object) }) as Record<string, unknown>;
  for (const [key, branch] of noted) if (isWanted(String(key)) && Object.is(copy[key], branch.value)) copy[key] = branch;
  return copy;
}
