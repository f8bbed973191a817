// In JavaScript a 5 does not say whether it is the int or the long of its union, nor a text whether it is the string or the enum. So that a
// value which was read is written to the same branch, the branch is noted beside the record, array or map that holds the value.

import type { ValueOptions } from "./cursor.ts";
import { type AvroType, logicalTypeOf } from "./model.ts";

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
  return type.branches.filter((_, at) => looks[at] !== undefined && looks.indexOf(looks[at]) !== looks.lastIndexOf(looks[at]));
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

/** Not a property of the holder, which would make it unequal to a literal with the same fields. */
const notes = new WeakMap<object, ReadonlyMap<string, ReadBranch>>();

/** Replaces each {@link ReadBranch} in a record, array or map with its value. */
export function noteBranches(holder: Record<string, unknown>): object {
  const noted = new Map<string, ReadBranch>();
  for (const [key, item] of Object.entries(holder)) {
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
  for (const [key, branch] of noted) if (isWanted(key) && Object.is(copy[key], branch.value)) copy[key] = branch;
  return copy;
}
