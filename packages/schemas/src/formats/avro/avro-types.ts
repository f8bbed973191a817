import { getOrCreate } from "@ottla/runtime";
import type { GeneratedTypes, SchemaSource } from "../schema.ts";
import { type AvroType, isTagged, logicalTypeOf, type NamedType, shortName } from "./model.ts";
import { parseAvroSchema } from "./schema-parser.ts";

const scalars = {
  null: "null",
  boolean: "boolean",
  int: "number",
  long: "number | bigint",
  float: "number",
  double: "number",
  string: "string",
  bytes: "Uint8Array",
  fixed: "Uint8Array",
} as const;

/** The types of the values that the codec reads with its default options.
 * @throws SchemaError */
export function avroTypes(source: SchemaSource): GeneratedTypes {
  const { root } = parseAvroSchema(source, { lenient: true });
  // The declarations use these global types, so that they must not hide them.
  const taken = new Set(["Date", "Uint8Array", "Array", "Object"]);
  const names = new Map<NamedType, string>();

  const claim = (...candidates: [string, ...string[]]): string => {
    let name = candidates.find((each) => !taken.has(each));
    for (let number = 2; name === undefined || taken.has(name); number++) name = `${candidates[0]}${number}`;
    taken.add(name);
    return name;
  };

  const reference = (type: AvroType): string => {
    const logical = logicalTypeOf(type);
    if (logical !== null) return logical.typeScript;
    switch (type.kind) {
      case "array": {
        const items = reference(type.items);
        return /^\w+(\[\])*$/.test(items) ? `${items}[]` : `(${items})[]`;
      }
      case "map":
        return `{ [key: string]: ${reference(type.items)} }`;
      case "union": {
        const tagged = isTagged(type);
        const branches = type.branches.flatMap((branch) => {
          if (tagged && branch.kind === "record") return `({ $type: ${quoted(branch.name)} } & ${reference(branch)})`;
          return branch.kind === "long" && branch.logical === null ? ["number", "bigint"] : reference(branch);
        });
        return [...new Set(branches)].sort((a, b) => Number(a === "null") - Number(b === "null")).join(" | ") || "never";
      }
      case "record":
      case "enum": {
        return getOrCreate(names, type, () => claim(identifier(shortName(type.name)), identifier(type.name)));
      }
      default:
        return scalars[type.kind];
    }
  };

  const isNamed = root.kind === "record" || root.kind === "enum";
  const typeName = isNamed ? reference(root) : claim("Value");
  const declarations = isNamed ? [] : [`export type ${typeName} = ${reference(root)};\n`];
  // The map grows while it is iterated, as fields name further types.
  for (const [type, name] of names) {
    if (type.kind === "enum") {
      const symbols = [...type.symbols].map(quoted).join(" | ") || "never";
      declarations.push(`${comment(type.doc, "")}export type ${name} = ${symbols};\n`);
    } else if (type.kind === "record") {
      const fields = type.fields.map(
        (field) =>
          `${comment(field.doc, "  ")}  ${/^[A-Za-z_]\w*$/.test(field.name) ? field.name : quoted(field.name)}: ${reference(field.type)};\n`,
      );
      declarations.push(`${comment(type.doc, "")}export interface ${name} {\n${fields.join("")}}\n`);
    }
  }
  return { declarations: declarations.join("\n"), typeName };
}

/** The names in other registries' schemas can have any characters. */
function identifier(name: string): string {
  return name
    .split(/\W+/)
    .map(capitalize)
    .join("")
    .replace(/^(?=\d|$)/, "_");
}

function quoted(text: string): string {
  return JSON.stringify(text).replaceAll("\u2028", "\\u2028").replaceAll("\u2029", "\\u2029");
}

/** Also keeps names apart from TypeScript's keywords, which are all in lower case. */
function capitalize(name: string): string {
  return name.charAt(0).toUpperCase() + name.slice(1);
}

/** An `@` is escaped because tools act on tags such as `@ts-ignore`. */
function comment(doc: string | null, indent: string): string {
  if (doc === null || doc.trim() === "") return "";
  const lines = doc
    .trim()
    .replaceAll("*/", "*\\/")
    .replaceAll("@", "\\@")
    .split(/\r\n|[\n\r\u2028\u2029]/)
    .map((line) => line.replace(/[\p{Cc}\p{Cf}]/gu, " "));
  if (lines.length === 1) return `${indent}/** ${lines[0]} */\n`;
  return `${indent}/**\n${lines.map((line) => `${`${indent} * ${line}`.trimEnd()}\n`).join("")}${indent} */\n`;
}
