// The rules of protoc beyond syntax and names. Clients load what a registry returns into their own descriptor pools, which enforce them too.

import type { DescEnum, DescExtension, DescField, DescFile, DescMessage } from "@bufbuild/protobuf";
import { nestedTypes } from "@bufbuild/protobuf/reflect";
import { getOrCreate } from "@ottla/runtime";
import { SchemaError } from "../errors.ts";
import { isRequired, valueWireType } from "./messages.ts";

type Range = readonly [first: number, last: number];

export function validate(file: DescFile): void {
  const extended = new Map<DescMessage, { ranges: Range[]; numbers: Set<number> }>();
  for (const type of nestedTypes(file)) {
    if (type.kind === "message") validateMessage(type);
    else if (type.kind === "enum") validateEnum(type);
    else if (type.kind === "extension") {
      const { extendee, number, typeName } = type;
      const known = getOrCreate(extended, extendee, () => ({
        ranges: sorted(extendee, extendee.proto.extensionRange.map(inclusive)),
        numbers: new Set<number>(),
      }));
      if (!includes(known.ranges, number) || known.numbers.has(number))
        throw new SchemaError(`${typeName} has the number ${number}, which is not free for extensions of ${extendee.typeName}`);
      known.numbers.add(number);
      validateField(type, typeName);
    }
  }
}

function validateMessage(message: DescMessage): void {
  const { proto, typeName } = message;
  const proto3 = message.file.proto.syntax === "proto3";
  if (proto3 && proto.extensionRange.length > 0) throw new SchemaError(`${typeName} has extension ranges, which proto3 does not allow`);
  checkMembers(message, message.fields, [...proto.reservedRange, ...proto.extensionRange].map(inclusive), false);
  const jsonNames = new Map<string, string>();
  for (const field of message.fields) {
    validateField(field, `${typeName}.${field.name}`);
    const other = jsonNames.get(field.jsonName);
    if (other !== undefined && message.file.proto.syntax !== "")
      throw new SchemaError(`${other} and ${field.name} of ${typeName} have the same name in JSON; rename one`);
    jsonNames.set(field.jsonName, field.name);
  }
}

function validateField(field: DescField | DescExtension, name: string): void {
  const { proto, number } = field;
  const { syntax } = (field.kind === "field" ? field.parent : field).file.proto;
  const fail = (problem: string): never => {
    throw new SchemaError(`${name} ${problem}`);
  };
  if (number >= 19_000 && number <= 19_999) fail(`has the number ${number}; Protobuf keeps 19000 to 19999 for itself`);
  if (field.kind === "extension" && isRequired(field)) fail("is an extension, and cannot be required");
  if (proto.options?.packed === true && (field.fieldKind !== "list" || [2, 3].includes(valueWireType(field))))
    fail("cannot be packed: only repeated numbers, bools and enums can");
  if (syntax === "proto3" && field.kind === "field" && field.enum?.open === false)
    fail(`is a field of proto3, and cannot use the closed enum ${field.enum.typeName}`);
  if (!Object.hasOwn(proto, "defaultValue")) return;
  if (field.message !== undefined) fail("is a message, and cannot have a default");
  if (field.enum !== undefined && !namesOf(field.enum).has(proto.defaultValue))
    fail(`has the default ${proto.defaultValue}, which is not a value of ${field.enum.typeName}`);
}

const valueNames = new WeakMap<DescEnum, Set<string>>();

function namesOf(type: DescEnum): Set<string> {
  return getOrCreate(valueNames, type, () => new Set(type.values.map(({ name }) => name)));
}

function validateEnum(type: DescEnum): void {
  const [first] = type.values;
  if (first === undefined) throw new SchemaError(`the enum ${type.typeName} has no value`);
  if (type.open && first.number !== 0) throw new SchemaError(`the first value of ${type.typeName} must be 0, and ${first.name} is not`);
  const reserved = type.proto.reservedRange.map(({ start, end }): Range => [start, end]);
  checkMembers(type, type.values, reserved, type.proto.options?.allowAlias === true);
}

function checkMembers(
  type: DescMessage | DescEnum,
  members: readonly { name: string; number: number }[],
  reserved: Range[],
  aliases: boolean,
): void {
  const ranges = sorted(type, reserved);
  const reservedNames = new Set(type.proto.reservedName);
  const names = new Map<number, string>();
  for (const { name, number } of members) {
    const other = names.get(number);
    if (other !== undefined && !aliases) throw new SchemaError(`${other} and ${name} of ${type.typeName} both have the number ${number}`);
    if (includes(ranges, number)) throw new SchemaError(`${type.typeName}.${name} has the number ${number}, which is reserved`);
    if (reservedNames.has(name)) throw new SchemaError(`${type.typeName}.${name} has a name that is reserved`);
    names.set(number, name);
  }
}

function inclusive({ start, end }: { start: number; end: number }): Range {
  return [start, end - 1];
}

function sorted(type: DescMessage | DescEnum, ranges: Range[]): Range[] {
  let end = -Infinity;
  for (const [first, last] of ranges.sort((a, b) => a[0] - b[0])) {
    if (first <= end) throw new SchemaError(`${type.typeName} reserves the number ${first} twice`);
    end = last;
  }
  return ranges;
}

function includes(ranges: readonly Range[], number: number): boolean {
  for (let low = 0, high = ranges.length; low < high;) {
    const middle = (low + high) >> 1;
    const [first, last] = ranges[middle] ?? [0, 0];
    if (number < first) high = middle;
    else if (number > last) low = middle + 1;
    else return true;
  }
  return false;
}
