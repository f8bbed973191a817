// Which parts of a reader's schema take which parts of a writer's. The compatibility check and the decoder both follow these rules.
// See https://avro.apache.org/docs/1.12.0/specification/#schema-resolution

import { getOrCreate } from "@ottla/runtime";
import { SchemaError } from "../errors.ts";
import {
  abbreviate,
  type AvroType,
  describeType,
  type Field,
  logicalTypeOf,
  type NamedType,
  type RecordType,
  shortName,
  type UnionType,
} from "./model.ts";

const promotions: Partial<Record<AvroType["kind"], readonly AvroType["kind"][]>> = {
  int: ["long", "float", "double"],
  long: ["float", "double"],
  float: ["double"],
  string: ["bytes"],
  bytes: ["string"],
};

/** Each of many records can be resolved against each of many others. */
const MAX_STEPS = 2_000_000;

export class Resolution {
  #steps = 0;

  /** @throws SchemaError */
  step(count = 1): void {
    this.#steps += count;
    if (this.#steps > MAX_STEPS)
      throw new SchemaError(`The Avro schemas are too complex to compare: it takes more than ${MAX_STEPS} steps`);
  }

  /** The type itself or its branch that reads `writer`, which is not a union. Fields, items and symbols are not compared. */
  readerOf(reader: AvroType, writer: AvroType): AvroType | undefined {
    if (reader.kind === "union") return this.#branch(reader, writer);
    return this.#matches(reader, writer) ? reader : undefined;
  }

  /** For each field of the reader, the writer's field with its name, or else with one of its aliases. */
  sources(reader: RecordType, writer: RecordType): (Field | undefined)[] {
    this.step(writer.fields.length);
    const written = new Map(writer.fields.map((field) => [field.name, field]));
    return reader.fields.map(({ name, aliases }) => {
      this.step(1 + aliases.length);
      return written.get([name, ...aliases].find((each) => written.has(each)) ?? name);
    });
  }

  /** As in Java, the same type comes before a promotion: a long stays a long in `["double", "long"]`. */
  #branch({ branches }: UnionType, writer: AvroType): AvroType | undefined {
    if (branches.length > 8) {
      const same = this.#byName(branches).get("name" in writer ? writer.name : writer.kind);
      if (same !== undefined && this.#matches(same, writer)) return same;
    }
    const matching = branches.filter((branch) => this.#matches(branch, writer));
    const isSame = (branch: AvroType): boolean => branch.kind === writer.kind && (branch as NamedType).name === (writer as NamedType).name;
    return matching.find(isSame) ?? matching[0];
  }

  readonly #indexes = new Map<readonly AvroType[], Map<string, AvroType>>();

  #byName(branches: readonly AvroType[]): Map<string, AvroType> {
    return getOrCreate(this.#indexes, branches, () => new Map(branches.map((each) => ["name" in each ? each.name : each.kind, each])));
  }

  #matches(reader: AvroType, writer: AvroType): boolean {
    this.step("aliases" in reader ? 1 + reader.aliases.length : 1);
    if (reader.kind !== writer.kind && !promotions[writer.kind]?.includes(reader.kind)) return false;
    if ("name" in reader && "name" in writer && !namesMatch(reader, writer)) return false;
    if (reader.kind === "fixed" && writer.kind === "fixed" && reader.size !== writer.size) return false;
    return meansTheSame(reader, writer);
  }
}

function namesMatch(reader: NamedType, writer: NamedType): boolean {
  return shortName(reader.name) === shortName(writer.name) || reader.aliases.includes(writer.name);
}

/** Milliseconds that are read as microseconds, or cents as euros, would be wrong without any error. */
function meansTheSame(reader: AvroType, writer: AvroType): boolean {
  const [read, written] = [logicalTypeOf(reader), logicalTypeOf(writer)];
  if (read === null || written === null) return true;
  if (read.decimal === undefined || written.decimal === undefined) return read.name === written.name;
  return read.decimal.scale === written.decimal.scale && read.decimal.precision >= written.decimal.precision;
}

/** Why `reader` has no match for `writer`, with the fix. Continues a sentence that starts with the field. */
export function mismatch(reader: AvroType, writer: AvroType): string {
  const [read, written] = [abbreviate(describeType(reader)), abbreviate(describeType(writer))];
  const problem = `is written as ${written}, which cannot be read as ${read}`;
  const sameKind = (reader.kind === "union" ? reader.branches : [reader]).filter(({ kind }) => kind === writer.kind);
  const [similar] = sameKind;
  if (writer.kind === "null") return `may be written as null, which cannot be read as ${read}; keep "null" in the field's union`;
  if (similar !== undefined && sameKind.length === 1 && "name" in similar && "name" in writer && !namesMatch(similar, writer))
    return `${problem}; keep the name, or add "aliases": ["${writer.name}"] to ${similar.name}`;
  if (reader.kind === "union" && sameKind.length !== 1) return `${problem}; keep ${written} in the union`;
  return `${problem}; keep the type, and add a new field with a default for the other type`;
}
