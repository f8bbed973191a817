import type { DescEnum, DescField, DescMessage } from "@bufbuild/protobuf";
import { Misfit } from "../misfit.ts";
import { GeneratedCode, literal, property, tagOf } from "./generated-code.ts";
import { isOptional, isRequired, valueWireType } from "./messages.ts";
import { expected, explained, within } from "./misfit.ts";
import { camelCase, scalarOf } from "./scalars.ts";
import { propertiesOf } from "./types.ts";
import { WireWriter } from "./wire-writer.ts";

type Write = (writer: WireWriter, message: unknown, depth: number) => void;

/** Null while it is in use, since a getter of a value can encode another. */
let idleWriter: WireWriter | null = null;

/** @returns a function that checks a plain object and writes it after `start` free bytes, and throws ValueError */
export function messageWriter(root: DescMessage): (value: unknown, start: number) => Uint8Array {
  const code = new GeneratedCode(root);
  const write = code.build("writer, message, depth", (message) => messageCode(code, message)) as Write;
  return (value, start) => {
    const writer = idleWriter ?? new WireWriter();
    idleWriter = null;
    try {
      writer.begin(start);
      write(writer, value, 0);
    } catch (error) {
      throw explained(error, `write ${root.typeName}`);
    }
    idleWriter = writer;
    return writer.finish();
  };
}

function messageCode(code: GeneratedCode, message: DescMessage): string {
  const properties = propertiesOf(message);
  const fields = [...properties].sort(([, a], [, b]) => a.number - b.number);
  const isOther =
    fields.length > 30 ? `!${code.constant(properties)}.has(key)` : fields.map(([name]) => `key !== ${literal(name)}`).join(" && ");
  const shape = message.typeName === "google.protobuf.Timestamp" ? "an object with seconds and nanos" : "an object";
  return code.guarded(
    message,
    "writer",
    `${objectCheck(code, "message", shape)}
    for (const key in message) if (${isOther || "true"}) ${code.constant(rejectUnknown)}(message, key, ${code.constant(message)});
    let value ${message.oneofs.map((_, index) => `, oneof${index}`).join("")};
    ${fields.map(([name, field]) => `field = ${literal(name)}; value = ${property(name)}; ${fieldCode(code, field)}`).join("\n")}`,
  );
}

/** A Date or a Map has no properties, and would be written as an empty message. */
function objectCheck(code: GeneratedCode, value: string, shape: string): string {
  const plain = `${value}?.constructor === Object || Object.prototype.toString.call(${value}) === "[object Object]"`;
  return `if (!(${plain})) throw ${code.constant(expected)}(${literal(shape)}, ${value});`;
}

function fieldCode(code: GeneratedCode, field: DescField): string {
  const tag = (wireType: number): string => `writer.varint(${tagOf(field, wireType)});`;
  const tagged = (value: string): string => tag(valueWireType(field)) + valueCode(code, field, value);
  if (field.fieldKind === "map") {
    const key = scalarOf(field.mapKey);
    return `if (value != null) {
      ${objectCheck(code, "value", "an object")}
      for (item of Object.keys(value)) {
        ${tag(2)} const entry = writer.open();
        writer.varint(${tagOf({ number: 1 }, key.wireType)});
        writer.${key.name}(${key.name === "string" ? "item" : `${code.constant(parseKey)}(item, ${literal(key.typeScript)})`});
        writer.varint(${tagOf({ number: 2 }, valueWireType(field))}); ${valueCode(code, field, "value[item]")}
        writer.close(entry);
      }
      item = undefined;
    }`;
  }
  if (field.fieldKind === "list") {
    const each = "for (item = 0; item < value.length; item++)";
    const packed = `${tag(2)} const list = writer.open(); ${each} { ${valueCode(code, field, "value[item]")} } writer.close(list);`;
    return `if (value != null) {
      if (!Array.isArray(value)) throw ${code.constant(expected)}("an array", value);
      if (value.length > 0) { ${field.packed ? packed : `${each} { ${tagged("value[item]")} }`} }
      item = undefined;
    }`;
  }
  if (isRequired(field)) return `if (value == null) ${code.fail("the required field is missing")} ${tagged("value")}`;
  if (!isOptional(field)) return `if (value != null && !(${isZero(field)})) { ${tagged("value")} }`;
  if (field.oneof === undefined) return `if (value != null) { ${tagged("value")} }`;
  const set = `oneof${field.parent.oneofs.indexOf(field.oneof)}`;
  const problem = `${set} + ${literal(` is set too, and the oneof ${field.oneof.name} allows only one`)}`;
  return `if (value != null) { if (${set} !== undefined) throw new ${code.constant(Misfit)}(${problem}); ${set} = field; ${tagged("value")} }`;
}

function valueCode(code: GeneratedCode, field: DescField, value: string): string {
  if (field.message !== undefined) {
    const write = `${code.functionOf(field.message)}(writer, ${value}, depth + 1);`;
    if (field.delimitedEncoding) return `${write} writer.varint(${tagOf(field, 4)});`;
    return `{ const start = writer.open(); ${write} writer.close(start); }`;
  }
  if (field.enum !== undefined) return `writer.int32(${code.constant(enumNumberer(field.enum))}(${value}));`;
  return `writer.${scalarOf(field.scalar).name}(${value});`;
}

const zeroTests = {
  number: "value === 0",
  bigint: "value === 0n || value === 0",
  boolean: "value === false",
  string: 'value === ""',
  Uint8Array: "value instanceof Uint8Array && value.length === 0",
};

function isZero(field: DescField): string {
  if (field.scalar === undefined) return `value === 0 || value === ${literal(field.enum?.values[0]?.name ?? "")}`;
  const { typeScript, range } = scalarOf(field.scalar);
  return typeScript === "number" && range === undefined ? "Object.is(value, 0)" : zeroTests[typeScript];
}

const numberers = new WeakMap<DescEnum, (value: unknown) => number>();

function enumNumberer(type: DescEnum): (value: unknown) => number {
  const known = numberers.get(type);
  if (known !== undefined) return known;
  const numbers = new Map<unknown, number>(type.values.map(({ name, number }) => [name, number]));
  const numberer = (value: unknown): number => {
    const number = typeof value === "number" && (type.open || type.value[value] !== undefined) ? value : numbers.get(value);
    if (number === undefined) throw expected(`one of ${listed(type.values.map(({ name }) => literal(name)))}`, value);
    return number;
  };
  numberers.set(type, numberer);
  return numberer;
}

/** @returns the key itself if it is not of the type, so that writing it fails */
function parseKey(key: string, type: string): unknown {
  if (type === "boolean") return key === "true" ? true : key === "false" ? false : key;
  if (!/^(?:0|-?[1-9]\d{0,19})$/.test(key)) return key;
  return type === "bigint" ? BigInt(key) : Number(key);
}

function rejectUnknown(value: Record<string, unknown>, key: string, message: DescMessage): void {
  if (!Object.hasOwn(value, key) || value[key] === undefined) return;
  const names = message.fields.map(({ name }) => camelCase(name));
  const hint = names.includes(camelCase(key)) ? `write it as ${camelCase(key)}` : `it has ${listed(names) || "none"}`;
  throw within(new Misfit(`${message.typeName} has no such field; ${hint}`), key.slice(0, 100), undefined);
}

function listed(names: readonly string[]): string {
  return names.slice(0, 20).join(", ") + (names.length > 20 ? " and more" : "");
}
