import type { Json } from "./exact-json.ts";
import type { LogicalType } from "./logical-types.ts";

export const primitiveKinds = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"] as const;

/** Attributes that do not shape the type, such as `logicalType` or `connect.name`, in the order in which they were written. */
export type Attributes = readonly (readonly [string, Json])[];

export interface PrimitiveType {
  readonly kind: (typeof primitiveKinds)[number];
  readonly logical: LogicalType | null;
  readonly attributes: Attributes;
}

export interface CollectionType {
  readonly kind: "array" | "map";
  readonly items: AvroType;
  readonly attributes: Attributes;
}

export interface UnionType {
  readonly kind: "union";
  readonly branches: readonly AvroType[];
}

export interface Named {
  /** The full name. */
  readonly name: string;
  /** Full names. */
  readonly aliases: readonly string[];
  readonly doc: string | null;
  readonly attributes: Attributes;
}

export interface RecordType extends Named {
  readonly kind: "record";
  readonly keyword: "record" | "error";
  readonly fields: readonly Field[];
}

export interface EnumType extends Named {
  readonly kind: "enum";
  readonly symbols: ReadonlySet<string>;
  readonly default: string | null;
}

export interface FixedType extends Named {
  readonly kind: "fixed";
  readonly size: number;
  readonly logical: LogicalType | null;
}

export interface Field {
  readonly name: string;
  readonly type: AvroType;
  readonly aliases: readonly string[];
  readonly doc: string | null;
  /** Undefined if there is none. */
  readonly default: Json | undefined;
  readonly attributes: Attributes;
}

export type NamedType = RecordType | EnumType | FixedType;

/** A schema as a graph: each use of a name is the same object, so that it has cycles where the schema is recursive. */
export type AvroType = PrimitiveType | CollectionType | UnionType | NamedType;

export function shortName(fullName: string): string {
  return fullName.slice(fullName.lastIndexOf(".") + 1);
}

export function namespaceOf(fullName: string): string {
  return fullName.slice(0, Math.max(0, fullName.lastIndexOf(".")));
}

export function qualify(name: string, namespace: string): string {
  return name.includes(".") ? name.replace(/^\./, "") : namespace === "" ? name : `${namespace}.${name}`;
}

export function logicalTypeOf(type: AvroType): LogicalType | null {
  return "logical" in type ? type.logical : null;
}

export function isFloat({ kind }: AvroType): boolean {
  return kind === "float" || kind === "double";
}

/** Whether the records of this union carry their name in `$type`, because their values could not be told apart otherwise. */
export function isTagged({ branches }: UnionType): boolean {
  return branches.filter(({ kind }) => kind === "record" || kind === "map").length > 1;
}

export function fieldPath(path: string, name: string): string {
  return path === "" ? name : `${path}.${name}`;
}

export function itemsPath(path: string, { kind }: CollectionType): string {
  return `${path}${kind === "array" ? "[]" : "{}"}`;
}

export function describeType(type: AvroType): string {
  const logical = logicalTypeOf(type);
  const suffix = logical === null ? "" : ` (${logical.label})`;
  switch (type.kind) {
    case "array":
    case "map":
      return `${type.kind}<${describeType(type.items)}>`;
    case "union":
      return type.branches.map(describeType).join(" | ");
    case "record":
    case "enum":
      return `${type.kind} ${type.name}`;
    case "fixed":
      return `fixed(${type.size}) ${type.name}${suffix}`;
    default:
      return type.kind + suffix;
  }
}

/** For messages, which must stay short whatever the input holds. */
export function abbreviate(text: string, length = 120): string {
  return text.length > length ? `${text.slice(0, length)}…` : text;
}
