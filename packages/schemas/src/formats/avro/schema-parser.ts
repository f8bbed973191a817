import { SchemaError } from "../errors.ts";
import { schemaLimits } from "../limits.ts";
import type { ParseOptions, SchemaSource } from "../schema.ts";
import { isDefaultOf } from "./defaults.ts";
import { isJsonObject, type Json, type JsonObject, parseExactJson, stringifyExactJson } from "./exact-json.ts";
import { findLogicalType } from "./logical-types.ts";
import {
  abbreviate,
  type Attributes,
  type AvroType,
  describeType,
  type Field,
  fieldPath,
  type Named,
  type NamedType,
  namespaceOf,
  primitiveKinds,
  qualify,
  shortName,
} from "./model.ts";

export interface AvroSchema {
  readonly root: AvroType;
  /** The types that references define. */
  readonly imported: ReadonlySet<NamedType>;
}

/** @param options.checksReferences for references that no registry has admitted yet
 * @throws SchemaError */
export function parseAvroSchema(
  source: SchemaSource,
  { lenient = false, checksReferences = false }: ParseOptions & { readonly checksReferences?: boolean } = {},
): AvroSchema {
  const parser = new SchemaParser();
  // Two references may name different types of one text.
  for (const [text, name] of new Map(source.references.map(({ text, name }) => [text, name])))
    parser.parse(text, `Invalid Avro schema in the reference "${name}"`, { strict: checksReferences });
  const imported = new Set(parser.named.values());
  return { root: parser.parse(source.text, "Invalid Avro schema", { strict: !lenient }), imported };
}

/** Bounds the length of messages and paths, which repeat names. */
const MAX_NAME_LENGTH = 1000;
const NAME_RULE = `a name starts with a letter or _, and has only letters, digits and _ (at most ${MAX_NAME_LENGTH})`;

interface FieldWithDefault {
  readonly field: { -readonly [Key in keyof Field]: Field[Key] };
  readonly path: string;
}

class SchemaParser {
  readonly named = new Map<string, NamedType>();
  #strict = true;
  #prefix = "";
  #parts = 0;
  #defaultSteps = 0;
  /** Checked last, because a default may be of a record whose fields are still being parsed. */
  #defaults: FieldWithDefault[] = [];

  parse(text: string, errorPrefix: string, { strict }: { strict: boolean }): AvroType {
    this.#prefix = errorPrefix;
    this.#strict = strict;
    let json: Json;
    try {
      json = parseExactJson(text);
    } catch (cause) {
      throw new SchemaError(`${errorPrefix}: it is not JSON (${(cause as Error).message})`, { cause });
    }
    const root = this.#type(json, "", "", 0);
    // The default of a record can rely on those of its fields, so dropping one can make another invalid.
    for (
      let left = this.#defaults.splice(0), before = Infinity;
      left.length < before;
      left = left.filter((each) => this.#keepsDefault(each))
    )
      before = left.length;
    return root;
  }

  #fail(path: string, reason: string): never {
    throw new SchemaError(`${this.#prefix}: ${path === "" ? "" : `field "${abbreviate(path, 200)}": `}${reason}`);
  }

  #count(parts: number): void {
    this.#parts += parts;
    if (this.#parts > schemaLimits.parts) this.#fail("", `it has more than ${schemaLimits.parts} fields, types and symbols`);
  }

  /** An invalid default becomes a mere attribute: it stays in the text, and no value ever gets it. */
  #keepsDefault({ field, path }: FieldWithDefault): boolean {
    const { type } = field;
    const value = field.default as Json;
    const step = (): void => {
      if (++this.#defaultSteps > schemaLimits.valueItems) this.#fail(path, "the default is too complex to check");
    };
    if (isDefaultOf(type, value, step)) return true;
    if (!this.#strict) {
      field.default = undefined;
      field.attributes = [...field.attributes, ["default", value]];
      return false;
    }
    const fix = value === null ? 'make the type a union with "null", or remove the default' : "change or remove the default";
    this.#fail(path, `the default ${show(value)} is not of type ${abbreviate(describeType(type))}; ${fix}`);
  }

  #type(json: Json | undefined, namespace: string, path: string, depth: number): AvroType {
    if (typeof json === "string") return this.#type({ type: json }, namespace, path, depth);
    this.#count(1);
    if (depth > schemaLimits.nesting) this.#fail(path, `types are nested more than ${schemaLimits.nesting} deep`);
    if (Array.isArray(json)) return this.#union(json, namespace, path, depth);
    if (!isJsonObject(json)) {
      if (json === undefined) this.#fail(path, '"type" is missing');
      this.#fail(path, `${show(json)} is not a type${json === null ? '; write "null" in quotes' : ""}`);
    }
    const kind = json.type;
    if (typeof kind !== "string")
      this.#fail(path, kind === undefined ? '"type" is missing' : `"type" must be a name, but is ${show(kind)}`);
    const primitive = primitiveKinds.find((each) => each === kind);
    if (primitive !== undefined) return { kind: primitive, logical: findLogicalType(kind, json, null), attributes: others(json, ["type"]) };
    switch (kind) {
      case "array":
      case "map": {
        const key = kind === "array" ? "items" : "values";
        if (json[key] === undefined) this.#fail(path, `the ${kind} has no "${key}"`);
        const items = this.#type(json[key], namespace, path + (kind === "array" ? "[]" : "{}"), depth + 1);
        return { kind, items, attributes: others(json, ["type", key]) };
      }
      case "record":
      case "error": {
        const fields: Field[] = [];
        const record = this.#define({ ...this.#naming(json, namespace, path, ["fields"]), kind: "record", keyword: kind, fields }, path);
        if (!Array.isArray(json.fields)) this.#fail(path, `the record ${record.name} needs an array "fields"`);
        for (const field of json.fields) fields.push(this.#field(field, namespaceOf(record.name), path, depth));
        const twice = firstDuplicate(fields.map(({ name }) => name));
        if (twice !== undefined) this.#fail(fieldPath(path, twice), `the record ${record.name} has two fields of this name`);
        return record;
      }
      case "enum":
        return this.#enum(json, namespace, path);
      case "fixed": {
        const naming = this.#naming(json, namespace, path, ["size"]);
        const { size } = json;
        if (typeof size !== "number" || (size | 0) !== size || size < 0)
          this.#fail(path, `the fixed type ${naming.name} needs a "size" that is a whole number of bytes`);
        return this.#define({ ...naming, kind, size, logical: findLogicalType(kind, json, size) }, path);
      }
      default:
        return (
          this.named.get(qualify(kind, namespace)) ??
          this.named.get(kind) ??
          this.#fail(
            path,
            `the type ${show(kind)} is unknown; define it before its first use, add a reference to it, or use one of ${primitiveKinds.join(", ")}, record, enum, array, map, fixed`,
          )
        );
    }
  }

  #union(json: readonly Json[], namespace: string, path: string, depth: number): AvroType {
    const branches = json.map((branch) => this.#type(branch, namespace, path, depth + 1));
    if (branches.some(({ kind }) => kind === "union")) this.#fail(path, "a union cannot hold another union; merge their branches");
    const twice = firstDuplicate(branches.map((branch) => ("name" in branch ? `the type ${branch.name}` : branch.kind)));
    if (twice !== undefined) this.#fail(path, `the union has ${twice} twice`);
    return { kind: "union", branches };
  }

  #enum(json: JsonObject, namespace: string, path: string): AvroType {
    const naming = this.#naming(json, namespace, path, ["symbols", "default"]);
    if (json.symbols === undefined) this.#fail(path, `the enum ${naming.name} has no "symbols"`);
    const list = this.#strings(json, "symbols", path);
    for (const symbol of list) this.#checkName(symbol, path, "symbol");
    const twice = firstDuplicate(list);
    if (twice !== undefined) this.#fail(path, `the enum ${naming.name} has the symbol ${twice} twice`);
    const fallback = list.find((symbol) => symbol === json.default) ?? null;
    if (this.#strict && fallback === null && json.default != null)
      this.#fail(path, `the default ${show(json.default)} of the enum ${naming.name} is not one of its symbols`);
    const attributes: Attributes =
      fallback === null && json.default != null ? [...naming.attributes, ["default", json.default]] : naming.attributes;
    return this.#define({ ...naming, attributes, kind: "enum", symbols: new Set(list), default: fallback }, path);
  }

  #field(json: Json, namespace: string, recordPath: string, depth: number): Field {
    if (!isJsonObject(json) || typeof json.name !== "string")
      this.#fail(recordPath, `each field needs a "name" and a "type", but one is ${show(json)}`);
    const path = fieldPath(recordPath, json.name);
    this.#checkName(json.name, path, "field name");
    const type = this.#type(json.type, namespace, path, depth + 1);
    const { order = "ascending" } = json;
    if (this.#strict && !(typeof order === "string" && /^(ascending|descending|ignore)$/i.test(order)))
      this.#fail(path, `"order" must be ascending, descending or ignore, but is ${show(order)}`);
    const field: Field = {
      name: json.name,
      type,
      aliases: this.#strings(json, "aliases", path),
      doc: typeof json.doc === "string" ? json.doc : null,
      default: json.default,
      attributes: others(json, ["name", "type", "aliases", "doc", "default", ...(order === "ascending" ? ["order"] : [])]),
    };
    if (json.default !== undefined) this.#defaults.push({ field, path });
    return field;
  }

  #naming(json: JsonObject, enclosing: string, path: string, ownKeys: readonly string[]): Named {
    if (typeof json.name !== "string") this.#fail(path, `the type ${show(json.type ?? null)} needs a "name"`);
    const namespace = json.namespace ?? enclosing;
    if (typeof namespace !== "string") this.#fail(path, `"namespace" must be a string, but is ${show(namespace)}`);
    const name = qualify(json.name, namespace);
    if (name.length > MAX_NAME_LENGTH) this.#fail(path, `the name ${show(name)} is longer than ${MAX_NAME_LENGTH} characters`);
    for (const part of name.split(".")) this.#checkName(part, path, `name ${show(name)}: its part`);
    if (primitiveKinds.some((kind) => kind === shortName(name))) this.#fail(path, `${name} is the name of a primitive type`);
    return {
      name,
      aliases: this.#strings(json, "aliases", path).map((alias) => qualify(alias, namespaceOf(name))),
      doc: typeof json.doc === "string" ? json.doc : null,
      attributes: others(json, ["type", "name", "namespace", "aliases", "doc", ...ownKeys]),
    };
  }

  #define<Type extends NamedType>(type: Type, path: string): Type {
    if (this.named.has(type.name))
      this.#fail(path, `the type ${type.name} is defined twice; after its first definition write only its name`);
    this.named.set(type.name, type);
    return type;
  }

  #checkName(name: string, path: string, what: string): void {
    if (name.length > MAX_NAME_LENGTH || (this.#strict && !/^[A-Za-z_]\w*$/.test(name)))
      this.#fail(path, `invalid ${what} ${show(name)}; ${NAME_RULE}`);
  }

  #strings(json: JsonObject, key: string, path: string): readonly string[] {
    const list = json[key] ?? [];
    if (!Array.isArray(list) || !list.every((item) => typeof item === "string"))
      this.#fail(path, `"${key}" must be an array of strings, but is ${show(list)}`);
    this.#count(list.length);
    return list;
  }
}

function others(json: JsonObject, known: readonly string[]): Attributes {
  return Object.entries(json).filter(([key]) => !known.includes(key));
}

function firstDuplicate(names: readonly string[]): string | undefined {
  const seen = new Set<string>();
  return names.find((name) => seen.size === seen.add(name).size);
}

function show(json: Json): string {
  return abbreviate(stringifyExactJson(json), 80);
}
