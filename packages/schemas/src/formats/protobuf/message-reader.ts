import type { DescEnum, DescField, DescMessage } from "@bufbuild/protobuf";
import { Misfit } from "../misfit.ts";
import { GeneratedCode, literal, property, tagOf } from "./generated-code.ts";
import { isOptional, isRequired, typeText, valueWireType } from "./messages.ts";
import { explained, within } from "./misfit.ts";
import { camelCase, scalarOf } from "./scalars.ts";
import { propertiesOf } from "./types.ts";
import { WireReader } from "./wire-reader.ts";

type Read = (reader: WireReader, end: number, depth: number) => unknown;

/** @returns a function that reads the message at `start` as a plain object, and throws ValueError */
export function messageReader(root: DescMessage): (bytes: Uint8Array, start: number) => unknown {
  const code = new GeneratedCode(root);
  // `message` is an earlier occurrence, with which this one is merged. A group ends at `endTag`.
  const read = code.build("reader, end, depth, message, endTag", (message) => messageCode(code, message)) as Read;
  return (bytes, start) => {
    try {
      return read(new WireReader(bytes, start), bytes.length, 0);
    } catch (error) {
      throw explained(error, `read ${root.typeName}`);
    }
  };
}

function messageCode(code: GeneratedCode, message: DescMessage): string {
  const fields = [...propertiesOf(message)];
  const initial = fields.flatMap(([name, field]) => {
    if (isOptional(field) || isRequired(field)) return [];
    return `${literal(name)}: ${field.fieldKind === "list" ? "[]" : field.fieldKind === "map" ? "{}" : zero(field)}`;
  });
  const oneofs = message.oneofs.map((oneof, index) => {
    const names = code.constant(oneof.fields.map(({ name }) => camelCase(name)));
    return `let oneof${index} = message === undefined ? undefined : ${code.constant(firstSet)}(message, ${names});`;
  });
  const required = fields
    .filter(([, field]) => isRequired(field))
    .map(([name]) => `if (${property(name)} === undefined) { field = ${literal(name)}; ${code.fail("the required field is missing")} }`);
  const known = code.constant(new Map(message.fields.map((field) => [field.number, field])));
  return code.guarded(
    message,
    "reader",
    `${oneofs.join("\n")}
    message ??= { ${initial.join()} };
    while (reader.pos < end) {
      const tag = reader.uint32();
      switch (tag) {
        ${fields.map(([name, field]) => fieldCode(code, name, field)).join("\n")}
        default:
          if (tag === endTag) { endTag = undefined; end = reader.pos; }
          else ${code.constant(skipUnknown)}(reader, tag, depth, ${known});
      }
      field = item = undefined;
    }
    if (endTag !== undefined) ${code.fail("a group has no end")}
    reader.finish(end);
    ${required.join("\n")}
    return message;`,
  );
}

function fieldCode(code: GeneratedCode, name: string, field: DescField): string {
  const target = `message[${literal(name)}]`;
  const wireType = valueWireType(field);
  const on = (type: number, body: string): string => `case ${tagOf(field, type)}: { field = ${literal(name)}; ${body} break; }`;
  // A number that a closed enum lacks is passed over like an unknown field.
  const keep = field.enum?.open === false ? "if (value !== undefined)" : "";
  if (field.fieldKind === "map") {
    const key = scalarOf(field.mapKey);
    return on(
      2,
      `const entryEnd = reader.end();
      let key = ${zeros[key.typeScript]}, value = ${field.message === undefined ? zero(field) : "undefined"};
      while (reader.pos < entryEnd) {
        const inner = reader.uint32();
        if (inner === ${tagOf({ number: 1 }, key.wireType)}) item = key = reader.${key.name}(${field.utf8Validation});
        else if (inner === ${tagOf({ number: 2 }, wireType)}) value = ${valueCode(code, field, "value")};
        else if (inner >>> 3 > 2) reader.skip(inner, depth);
        else ${code.fail(otherType(field))}
      }
      reader.finish(entryEnd);
      ${field.message === undefined ? "" : `value ??= ${code.functionOf(field.message)}(reader, entryEnd, depth + 1);`}
      ${keep} { if (key === "__proto__") ${code.constant(setOwn)}(${target}, key, value); else ${target}[key] = value; }`,
    );
  }
  if (field.fieldKind === "list") {
    const push = `item = ${target}.length; const value = ${valueCode(code, field, "undefined")}; ${keep} ${target}.push(value);`;
    if (wireType === 2 || wireType === 3) return on(wireType, push);
    return on(wireType, push) + on(2, `const listEnd = reader.end(); while (reader.pos < listEnd) { ${push} } reader.finish(listEnd);`);
  }
  const last = field.oneof === undefined ? null : `oneof${field.parent.oneofs.indexOf(field.oneof)}`;
  const replace = last === null ? "" : `if (${last} !== undefined) delete message[${last}]; ${last} = field;`;
  return on(wireType, `const value = ${valueCode(code, field, property(name))}; ${keep} { ${replace} ${target} = value; }`);
}

function valueCode(code: GeneratedCode, field: DescField, earlier: string): string {
  if (field.message !== undefined) {
    const read = code.functionOf(field.message);
    if (field.delimitedEncoding) return `${read}(reader, end, depth + 1, ${earlier}, ${tagOf(field, 4)})`;
    return `${read}(reader, reader.end(), depth + 1, ${earlier}, undefined)`;
  }
  if (field.enum !== undefined) return `${code.constant(enumNamer(field.enum))}(reader.int32())`;
  const { name } = scalarOf(field.scalar);
  return `reader.${name}(${name === "string" ? field.utf8Validation : ""})`;
}

const zeros = { number: "0", bigint: "0n", boolean: "false", string: '""', Uint8Array: "new Uint8Array(0)" };

function zero(field: DescField): string {
  return field.scalar === undefined ? literal(field.enum?.values[0]?.name ?? "") : zeros[scalarOf(field.scalar).typeScript];
}

function enumNamer({ value, open }: DescEnum): (number: number) => string | number | undefined {
  return (number) => value[number]?.name ?? (open ? number : undefined);
}

function skipUnknown(reader: WireReader, tag: number, depth: number, known: ReadonlyMap<number, DescField>): void {
  const field = known.get(tag >>> 3);
  if (field !== undefined) throw within(new Misfit(otherType(field)), camelCase(field.name), undefined);
  reader.skip(tag, depth);
}

function otherType(field: DescField): string {
  return `the record has another type than ${typeText(field)}`;
}

function firstSet(message: object, names: readonly string[]): string | undefined {
  return names.find((name) => Object.hasOwn(message, name));
}

function setOwn(map: object, key: string, value: unknown): void {
  Object.defineProperty(map, key, { value, enumerable: true, writable: true, configurable: true });
}
