import type { DescEnum, DescExtension, DescField, DescMessage, Registry } from "@bufbuild/protobuf";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { ValueError } from "../errors.ts";
import { schemaLimits } from "../limits.ts";
import { checkReach, isOptional, shortMessageOf, searchCost, typeText, valueWireType } from "./messages.ts";
import { scalarOf } from "./scalars.ts";

const numbered = new WeakMap<DescMessage, Map<number, DescField>>();
const nameLengths = new WeakMap<DescMessage | DescEnum, number>();
/** Two bytes of a record can stand for the names of all fields of a message. */
const MAX_NAME_CHARACTERS = 32 << 20;

/** The characters of the names that a message has in JSON even if it is empty, or of an enum's longest name. */
function nameLength(type: DescMessage | DescEnum | undefined): number {
  if (type === undefined) return 0;
  const length =
    nameLengths.get(type) ??
    (type.kind === "enum"
      ? type.values.reduce((most, { name }) => Math.max(most, name.length), 0)
      : type.fields.reduce((sum, field) => sum + (isOptional(field) ? 0 : field.jsonName.length + nameLength(field.enum)), 0));
  nameLengths.set(type, length);
  return length;
}

/**
 * Checks lengths, wire types and limits. The library would read a field of another wire type as a wrong value, and sets no limit on how many
 * objects a few bytes become.
 * @throws ValueError
 */
export function checkBytes(type: DescMessage, bytes: Uint8Array, registry: Registry): void {
  const path: string[] = [];
  let items = 0;
  let characters = 0;
  const count = (more: number, names = 0): void => {
    if ((characters += names) > MAX_NAME_CHARACTERS)
      throw new Error(`the names in the value have more than ${MAX_NAME_CHARACTERS} characters as JSON`);
    if ((items += more) > schemaLimits.valueItems) throw new Error(`the value has more than ${schemaLimits.valueItems} items and fields`);
  };

  function message(type: DescMessage, reader: BinaryReader, group: number | null): void {
    if (path.length > schemaLimits.valueNesting) throw new Error(`the value is nested more than ${schemaLimits.valueNesting} deep`);
    checkReach(type);
    count(type.fields.length, nameLength(type));
    const fields = numbered.get(type) ?? new Map(type.fields.map((field) => [field.number, field]));
    numbered.set(type, fields);
    if (type.typeName === "google.protobuf.Any" && group === null) return any(reader);
    while (group !== null || reader.pos < reader.len) {
      const [number, wireType]: [number, number] = reader.tag();
      if (wireType === 4 && number === group) return;
      const field = fields.get(number) ?? registry.getExtensionFor(type, number);
      const isNamedOnce = field === undefined || (field.kind === "field" && !isOptional(field));
      count(1, (isNamedOnce ? 0 : field.jsonName.length) + nameLength(field?.enum));
      path.push(field?.name ?? String(number));
      if (field === undefined) reader.skip(wireType, number);
      else if (field.fieldKind === "map" && wireType === 2) entry(field, new BinaryReader(reader.bytes()));
      else if (field.fieldKind === "list" && wireType === 2 && [0, 1, 5].includes(valueWireType(field))) {
        for (const packed = new BinaryReader(reader.bytes()); packed.pos < packed.len; count(1, nameLength(field.enum)))
          packed.skip(valueWireType(field));
      } else value(field, reader, field.fieldKind === "map" ? -1 : wireType);
      path.pop();
    }
  }

  function value(field: DescField | DescExtension, reader: BinaryReader, wireType: number): void {
    if (wireType !== valueWireType(field)) throw new Error(`the record has another type than ${typeText(field)}`);
    if (field.enum?.open === false) count(searchCost(field.enum));
    if (field.message === undefined) reader.skip(wireType);
    else if (wireType === 3) message(field.message, reader, field.number);
    else message(field.message, new BinaryReader(reader.bytes()), null);
  }

  function entry(field: DescField & { fieldKind: "map" }, reader: BinaryReader): void {
    count(field.message?.fields.length ?? 0, nameLength(field.message));
    while (reader.pos < reader.len) {
      const [number, wireType]: [number, number] = reader.tag();
      if (number === 1 && wireType !== scalarOf(field.mapKey).wireType)
        throw new Error(`the record has another type than ${typeText(field)}`);
      if (number === 2) value(field, reader, wireType);
      else reader.skip(wireType, number);
    }
  }

  function any(reader: BinaryReader): void {
    let url = "";
    let packed: Uint8Array = new Uint8Array(0);
    while (reader.pos < reader.len) {
      const [number, wireType]: [number, number] = reader.tag();
      if (number > 2) reader.skip(wireType, number);
      else if (wireType !== 2) throw new Error("the record has another type than google.protobuf.Any");
      else if (number === 1) url = reader.string();
      else packed = reader.bytes();
    }
    const inner = registry.getMessage(url.slice(url.lastIndexOf("/") + 1));
    path.push("value");
    if (inner !== undefined) message(inner, new BinaryReader(packed), null);
    path.pop();
  }

  try {
    message(type, new BinaryReader(bytes), null);
  } catch (cause) {
    const where = path.length === 0 ? "" : ` at ${path.slice(0, 20).join(".")}`;
    throw new ValueError(`Cannot read ${type.typeName}${where}: ${shortMessageOf(cause)}`, { cause });
  }
}
