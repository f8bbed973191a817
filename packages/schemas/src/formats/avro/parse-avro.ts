import { getOrCreate } from "@ottla/runtime";
import { ValueError } from "../errors.ts";
import { schemaLimits } from "../limits.ts";
import type { MessageIndexes, ParsedSchema, ParseOptions, SchemaField, SchemaSource, UnionBranches } from "../schema.ts";
import { branchName } from "./branches.ts";
import { incompatibilities } from "./compatibility.ts";
import type { ValueOptions } from "./cursor.ts";
import { createDecoder } from "./decoder.ts";
import { createEncoder, rejectUnknownField } from "./encoder.ts";
import { parseExactJson, stringifyExactJson } from "./exact-json.ts";
import { takeBranches, withBranches } from "./json-branches.ts";
import { abbreviate, type AvroType, describeType, fieldPath, itemsPath, type RecordType, shortName, type UnionType } from "./model.ts";
import { isPlainBytes, withoutLength } from "./plain-bytes.ts";
import { type AvroSchema, parseAvroSchema } from "./schema-parser.ts";
import { schemaText } from "./schema-text.ts";
import { warnsOnce } from "./warns-once.ts";

/** @throws SchemaError */
export function parseAvro(source: SchemaSource, options: ParseOptions = {}): ParsedSchema {
  return new ParsedAvro(parseAvroSchema(source, options), options);
}

const warn = warnsOnce();
const warnedUnions = new WeakSet<UnionType>();

function warnOfLostBranch(union: UnionType, branch: AvroType): void {
  if (warnedUnions.has(union)) return;
  warnedUnions.add(union);
  const [branches, name] = [abbreviate(describeType(union)), abbreviate(branchName(branch))];
  warn(
    branches,
    () =>
      `JSON does not show that a value of the Avro union ${branches} is its ${name}, so producing this JSON alone would change the branch. Copy whole records with their schema labels, or write the value as {"$type":"${name}","value":...}`,
  );
}

const asJson: ValueOptions = {
  json: true,
  logicalTypes: true,
  longs: "auto",
  onUnknownField: rejectUnknownField,
};

class ParsedAvro implements ParsedSchema {
  readonly type = "AVRO";
  readonly text: string;
  readonly #schema: AvroSchema;
  readonly #keepsBranches: boolean;
  #decode: ReturnType<typeof createDecoder> | undefined;
  #encode: ReturnType<typeof createEncoder> | undefined;
  /** How many values were read whose JSON hides their branch. Only a record that adds to it is searched for them. */
  #hiddenBranches = 0;

  constructor(schema: AvroSchema, { keepsBranches = false }: ParseOptions) {
    this.#keepsBranches = keepsBranches;
    this.#schema = schema;
    this.text = schemaText(schema, "stored");
  }

  normalized(): string {
    return schemaText(this.#schema, "normalized");
  }

  incompatibilities(writer: ParsedSchema): ReturnType<typeof incompatibilities> {
    if (!(#schema in writer)) return [{ path: "", message: `The writer's schema is ${writer.type}, which an Avro schema cannot read` }];
    return incompatibilities(this.#schema.root, writer.#schema.root);
  }

  fields(): SchemaField[] {
    return listFields(this.#schema.root);
  }

  recordName(): string | null {
    const { root } = this.#schema;
    return "name" in root ? root.name : null;
  }

  toJson(payload: Uint8Array, _: MessageIndexes, onBranches?: (branches: UnionBranches) => void): string {
    const { root } = this.#schema;
    if (isPlainBytes(root)) return JSON.stringify(Buffer.from(payload).toString("base64"));
    this.#decode ??= createDecoder(root, root, {
      ...asJson,
      onLostBranch: (union, branch) => {
        this.#hiddenBranches++;
        if (!this.#keepsBranches) warnOfLostBranch(union, branch);
      },
    });
    const hiddenBefore = this.#hiddenBranches;
    const read = { value: this.#decode(payload, 0) };
    const branches = this.#hiddenBranches === hiddenBefore ? undefined : takeBranches(read)?.["value"];
    if (branches !== undefined && onBranches !== undefined) {
      // One byte can stand for the long name of a branch, so they have the same limit as the value.
      stringifyExactJson(branches);
      onBranches(branches);
    }
    return stringifyExactJson(read.value);
  }

  fromJson(json: string, _: MessageIndexes, branches?: UnionBranches): Uint8Array {
    const { root } = this.#schema;
    let value: unknown;
    try {
      value = withBranches(parseExactJson(json, { wholeFloats: true }), branches);
    } catch (cause) {
      throw new ValueError(`Cannot write Avro: the value is not JSON (${(cause as Error).message})`, { cause });
    }
    this.#encode ??= createEncoder(root, asJson);
    const bytes = this.#encode(value, 0);
    return isPlainBytes(root) ? withoutLength(bytes, 0) : bytes;
  }
}

/** A record that is used in several fields is listed under the first. */
function listFields(root: AvroType): SchemaField[] {
  const fields: SchemaField[] = [];
  const seen = new Set<RecordType>();
  const describe = (type: AvroType): string => {
    if (type.kind === "union") return type.branches.map(describe).join(" | ");
    if ("items" in type) return `${type.kind}<${describe(type.items)}>`;
    if (type.kind !== "enum") return describeType(type);
    const symbols = getOrCreate(symbolLists, type, () => abbreviate([...type.symbols].join(", "), 2000));
    return `${describeType(type)} (${symbols}${type.default === null ? "" : `; else ${type.default}`})`;
  };
  const symbolLists = new Map<AvroType, string>();
  const visit = (type: AvroType, path: string, depth: number): void => {
    if (depth > schemaLimits.valueNesting) return;
    if (type.kind === "union") {
      const isAmbiguous = type.branches.filter(({ kind }) => kind === "record").length > 1;
      for (const branch of type.branches)
        visit(branch, isAmbiguous && branch.kind === "record" ? `${path}(${shortName(branch.name)})` : path, depth + 1);
    } else if ("items" in type) visit(type.items, itemsPath(path, type), depth + 1);
    else if (type.kind === "record" && !seen.has(type)) {
      seen.add(type);
      for (const field of type.fields) {
        const fallback = field.default === undefined ? "" : `, default ${stringifyExactJson(field.default)}`;
        const aliases = field.aliases.length === 0 ? "" : `, aliases ${field.aliases.join(" ")}`;
        fields.push({ path: fieldPath(path, field.name), description: describe(field.type) + fallback + aliases });
        visit(field.type, fieldPath(path, field.name), depth + 1);
      }
    }
  };
  if (root.kind !== "record") fields.push({ path: "", description: describe(root) });
  visit(root, "", 0);
  return fields;
}
