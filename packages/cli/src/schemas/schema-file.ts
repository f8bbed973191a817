import { readFile } from "node:fs/promises";
import { extname } from "node:path";
import { buffer } from "node:stream/consumers";
import { decodeText, messageOf } from "@ottla/host";
import type { RegistrySchema, SchemaReference, SchemaRegistry, SchemaType } from "@ottla/schemas";
import { type Command, Option } from "commander";
import type { ParseError } from "jsonc-parser";
import { UsageError } from "../exit-codes.ts";
import { collectRepeated } from "../option-values.ts";
import { parseVersion, requireVersion } from "./subject.ts";

const types = { avro: "AVRO", protobuf: "PROTOBUF", json: "JSON" } as const;

/** The raw values of the options that {@link withFileOptions} adds. */
export interface FileFlags {
  readonly type?: keyof typeof types;
  readonly reference: readonly string[];
}

export function withFileOptions(command: Command): Command {
  return command
    .addOption(new Option("--type <format>", "the file's format, if its name and text do not tell").choices(Object.keys(types)))
    .option(
      "--reference <name[=subject[:version]]>",
      "a registered schema that the file uses under this name (a type, import or $ref); may be repeated",
      collectRepeated,
      [],
    );
}

/** @param path "-" for standard input
 * @throws UsageError */
export async function readSchemaFile(
  path: string,
  flags: FileFlags,
  registry: SchemaRegistry,
  signal: AbortSignal,
): Promise<RegistrySchema> {
  const name = path === "-" ? "Standard input" : path;
  const extension = extname(path).toLowerCase();
  if (extension === ".avdl") throw new UsageError(`${name} is Avro IDL; convert it to .avsc first, with avro-tools idl2schemata`);
  if (/^\.[cm]?[jt]s$/.test(extension))
    throw new UsageError(
      `${name} is a program; write its schema to a .avsc, .proto or .json file first (for Zod, with toJsonSchema of @ottla/schemas)`,
    );
  const bytes = await (path === "-" ? buffer(process.stdin) : readFile(path)).catch((error: Error) => {
    throw new UsageError(`Cannot read ${path}: ${error.message}`);
  });
  const text = schemaText(bytes, name);
  if (text.trim() === "") throw new UsageError(`${name} is empty`);
  const given = flags.type === undefined ? ({ ".avsc": "AVRO", ".proto": "PROTOBUF" } as const)[extension] : types[flags.type];
  const isProtobuf = given === undefined ? /^\s*(syntax\s*=|edition\s*=|message\s+\w)/m.test(text) : given === "PROTOBUF";
  const schema = isProtobuf ? { type: "PROTOBUF" as const, text } : await fromJson(text, name, given);
  const references: SchemaReference[] = [];
  for (const reference of flags.reference) references.push(await resolveReference(reference, registry, signal));
  return { ...schema, references };
}

/** The text of a schema file, with \n for each line break.
 * @throws UsageError if it is not text */
export function schemaText(bytes: Buffer, name: string): string {
  if (bytes.subarray(0, 4).equals(Buffer.from("Obj\x01")))
    throw new UsageError(`${name} is an Avro data file; extract its schema first, with avro-tools getschema`);
  try {
    return decodeText(bytes).replace(/\r\n?/g, "\n");
  } catch (error) {
    throw new UsageError(`Cannot read ${name}: ${messageOf(error)}`);
  }
}

async function fromJson(source: string, name: string, given: SchemaType | undefined): Promise<{ type: SchemaType; text: string }> {
  const { parse, printParseErrorCode } = await import("jsonc-parser");
  const { stripJsonComments } = await import("@ottla/schemas/internal");
  let json: unknown;
  const text = stripJsonComments(source);
  try {
    json = JSON.parse(text);
  } catch (cause) {
    const errors: Parameters<typeof parse>[1] = [];
    try {
      parse(source, errors);
    } catch {
      throw new UsageError(`${name} is not valid JSON, and is nested too deeply`);
    }
    const [first] = errors;
    if (first === undefined) throw new UsageError(`${name} is not valid JSON: ${(cause as Error).message}`);
    throw new UsageError(`${name} is not valid JSON: ${jsonProblem(source, first, printParseErrorCode)}`);
  }
  const keys = (typeof json === "object" && json !== null ? json : {}) as Record<string, unknown>;
  // As a JSON Schema, such a file would be valid and admit any value.
  if (typeof keys.schema === "string" && keys.type === undefined)
    throw new UsageError(`${name} is a registry's request or response; give the schema itself, as from jq -r .schema`);
  const type = given ?? guessType(json, keys);
  if (type === null) throw new UsageError(`Cannot tell the format of ${name}; add --type avro, --type json or --type protobuf`);
  return { type, text };
}

/** Says what is wrong with a JSON text, and where. */
export function jsonProblem(source: string, error: ParseError, nameOf: (code: ParseError["error"]) => string): string {
  const lines = source.slice(0, error.offset).split("\n");
  const before = source.slice(0, error.offset).trimEnd();
  const hint = /[\u2018-\u201f\u00a0]/.test(source.slice(error.offset, error.offset + error.length + 1))
    ? "a typographic quote or space"
    : before.endsWith(",") && /[\]}]/.test(source.charAt(error.offset))
      ? "a comma before the closing bracket"
      : nameOf(error.error)
          .replace(/\B[A-Z]/g, " $&")
          .toLowerCase();
  return `${hint} at line ${lines.length}, column ${(lines.at(-1) ?? "").length + 1}`;
}

function guessType(json: unknown, keys: Record<string, unknown>): SchemaType | null {
  if (["$schema", "$id", "$ref", "properties", "oneOf", "anyOf", "allOf"].some((key) => key in keys) || keys.type === "object")
    return "JSON";
  const isAvro = typeof json === "string" || Array.isArray(json) || ["record", "enum", "fixed", "map"].includes(keys.type as string);
  return isAvro ? "AVRO" : null;
}

async function resolveReference(text: string, registry: SchemaRegistry, signal: AbortSignal): Promise<SchemaReference> {
  const [, name, subject = name, version = "latest"] = /^([^=]+)(?:=(.+?)(?::(\d+|latest))?)?$/.exec(text) ?? [];
  if (name === undefined || subject === undefined)
    throw new UsageError(`--reference is "${text}"; expected name=subject:version, such as shop.Address=address:1`);
  return { name, subject, version: (await requireVersion(registry, subject, parseVersion("--reference", version), signal)).version };
}
