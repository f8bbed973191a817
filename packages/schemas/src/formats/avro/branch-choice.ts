// To which branch of a union a number, text or bytes are written if nothing names one. Readers ask too, for each value, so the cost must
// not grow with the number of branches.

import { Misfit } from "../misfit.ts";
import type { ValueOptions } from "./cursor.ts";
import { asLong, jsonDouble } from "./defaults.ts";
import { WholeFloat } from "./exact-json.ts";
import { type AvroType, type EnumType, type FixedType, logicalTypeOf, type UnionType } from "./model.ts";

/** @returns undefined if no branch takes the value */
export type ChooseBranch = (value: unknown) => AvroType | undefined;

/** A union takes the narrowest branch that holds a value unchanged, and a logical type only if no plain one does. */
const scalarOrder: readonly string[] = ["boolean", "int", "long", "double", "float", "enum", "string", "fixed", "bytes"];

export function isScalar({ kind }: AvroType): boolean {
  return scalarOrder.includes(kind);
}

function rank(type: AvroType): number {
  return scalarOrder.indexOf(type.kind) + (logicalTypeOf(type) === null ? 0 : scalarOrder.length);
}

/** @param maxTries after so many kinds of branches it stops trying. Only decimals, which have to be tried one by one, can be that many. */
export function branchChooser({ branches }: UnionType, { json, logicalTypes }: ValueOptions, maxTries = Infinity): ChooseBranch {
  const scalars = branches.filter(isScalar).sort((a, b) => rank(a) - rank(b));
  const steps: ChooseBranch[] = [];
  let groupedRank = -1;
  for (const type of scalars) {
    if (rank(type) === groupedRank) continue;
    const logical = logicalTypes ? logicalTypeOf(type) : null;
    if (logical !== null) steps.push((value) => (takesConverted(type, value) ? type : undefined));
    else if (type.kind === "enum" || type.kind === "fixed") {
      groupedRank = rank(type);
      const group = scalars.filter((each) => rank(each) === rank(type));
      steps.push(type.kind === "enum" ? bySymbol(group as EnumType[]) : bySize(group as FixedType[], json));
    } else steps.push((value) => (takes(type, value, json) ? type : undefined));
  }
  steps.splice(maxTries);
  const plain = (kind: string): AvroType | undefined => scalars.find((type) => type.kind === kind && logicalTypeOf(type) === null);
  const [double, float, string] = [plain("double"), plain("float"), plain("string")];
  const enumOf = bySymbol(scalars.filter((type) => type.kind === "enum"));
  const first: ChooseBranch = (value) => {
    for (const step of steps) {
      const branch = step(value);
      if (branch !== undefined) return branch;
    }
    return undefined;
  };
  return (value) => {
    // In JSON a long or a double takes some text, such as "12" or "NaN", but not from a branch that holds it unchanged.
    if (typeof value === "string") return enumOf(value) ?? string ?? first(value);
    if (!(value instanceof WholeFloat)) return first(value);
    const number = Number(value.text);
    return double ?? (Math.fround(number) === number ? float : undefined) ?? first(number);
  };
}

function takes({ kind }: AvroType, value: unknown, json: boolean): boolean {
  switch (kind) {
    case "int":
      return typeof value === "number" && (value | 0) === value;
    case "long":
      return asLong(json && typeof value === "string" ? longFromText(value) : value) !== undefined;
    case "float":
    case "double": {
      const number = json ? jsonDouble(value) : value;
      return typeof number === "number" && (kind === "double" || Number.isFinite(number) === Number.isFinite(Math.fround(number)));
    }
    case "bytes":
      return json ? isBase64(value) : value instanceof Uint8Array;
    default:
      return typeof value === kind;
  }
}

function takesConverted(type: AvroType, value: unknown): boolean {
  try {
    const stored = logicalTypeOf(type)?.toStored(value);
    return type.kind === "fixed" || takes(type, stored, false);
  } catch (error) {
    if (error instanceof Misfit) return false;
    throw error;
  }
}

function bySymbol(enums: readonly EnumType[]): ChooseBranch {
  // Many unions can share a large enum, so each builds its index only once searching has cost as much.
  let searchesLeft = enums.length < 2 ? Infinity : enums.reduce((sum, { symbols }) => sum + symbols.size, 0) / enums.length;
  let index: Map<string, EnumType> | undefined;
  return (value) => {
    if (typeof value !== "string") return undefined;
    if (searchesLeft-- > 0) return enums.find(({ symbols }) => symbols.has(value));
    index ??= new Map(enums.toReversed().flatMap((type) => [...type.symbols].map((symbol) => [symbol, type] as const)));
    return index.get(value);
  };
}

function bySize(types: readonly FixedType[], json: boolean): ChooseBranch {
  const index = new Map(types.toReversed().map((type) => [type.size, type]));
  if (json) return (value) => (isBase64(value) ? index.get(Buffer.from(value, "base64").length) : undefined);
  return (value) => (value instanceof Uint8Array ? index.get(value.length) : undefined);
}

/** Programs whose JSON library rounds large numbers send them as strings. */
export function longFromText(text: string): bigint | string {
  return /^-?\d{1,19}$/.test(text) ? BigInt(text) : text;
}

export function isBase64(value: unknown): value is string {
  return typeof value === "string" && /^[\w+/-]*={0,2}$/.test(value);
}
