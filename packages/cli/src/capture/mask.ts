import { isUtf8 } from "node:buffer";
import { type Node, type ParseError, parseTree } from "jsonc-parser";
import type { ConsumerRecord } from "@ottla/client";
import { messageOf } from "@ottla/host";
import { type DecodedRecord, type RecordPart, type SchemaLabel, seemsEncoded } from "@ottla/records";
import { InputError } from "../exit-codes.ts";
import { counted, formatCount } from "../output/size.ts";
import { Pseudonyms, WHOLE_NUMBER } from "./pseudonyms.ts";

/** In decoded JSON these members name the type of their object, without which it could not be encoded again. */
const TYPE_MEMBERS: ReadonlySet<unknown> = new Set(["$type", "@type"]);
const NO_MEMBERS: ReadonlySet<unknown> = new Set();

/** Replaces personal data in records with pseudonyms. Equal data gets the same one, in keys and values alike, so joins and grouping still work. */
export class Mask {
  readonly #pseudonyms: Pseudonyms;
  readonly #paths: readonly string[];
  readonly #masksKeys: boolean;
  /** The paths that have matched no record so far. */
  readonly #unused: Set<string>;
  /** How many values were not a valid JSON object or list. */
  #unsearched = 0;
  /** How many of those seem to be encoded by a schema. */
  #encoded = 0;

  /** @param paths dotted paths into JSON values, such as `address.street`; a path that reaches an array applies to each item
   * @param masksKeys whether the keys of the records are replaced, too
   * @param hasSchemas whether records come with their decoded form */
  constructor(paths: readonly string[], masksKeys: boolean, hasSchemas = false) {
    this.#pseudonyms = new Pseudonyms(hasSchemas);
    this.#paths = paths.map((path) => path.trim());
    this.#unused = new Set(this.#paths);
    this.#masksKeys = masksKeys;
  }

  /** @param decoded what schemas have made of the record
   * @throws InputError for a value that names a schema and cannot be masked */
  apply(record: ConsumerRecord, decoded?: DecodedRecord["decoded"]): ConsumerRecord {
    return { ...record, key: this.#maskedKey(record, decoded), value: this.#maskedValue(record, decoded) };
  }

  /** Warnings about personal data that may have stayed unmasked in the records so far. */
  get warnings(): string[] {
    const warnings = Array.from(
      this.#unused,
      (path) => `--mask found no "${path}" in any value. Check its spelling; a nested field is written with dots, such as address.street`,
    );
    const values = counted(this.#unsearched, "value");
    if (this.#unsearched > 0)
      warnings.push(`--mask could not search ${values}: only a JSON object or list can be searched. They may still contain personal data`);
    if (this.#encoded > 0)
      warnings.push(
        `${formatCount(this.#encoded)} of them ${this.#encoded === 1 ? "is" : "are"} probably encoded by a schema, and NOT masked: add --schemas`,
      );
    return warnings;
  }

  #maskedKey(record: ConsumerRecord, decoded: DecodedRecord["decoded"]): Uint8Array | null {
    if (record.key === null || !this.#masksKeys) return record.key;
    const key = decoded?.key;
    if (key?.json === undefined) return Buffer.from(this.#pseudonyms.ofText(Buffer.from(record.key)));
    const text = key.json.toString();
    const root = parseTree(text);
    return encodedAgain(record, "key", key.encode, this.#replaced(text, root === undefined ? [] : [...leavesAt(root, [], TYPE_MEMBERS)]));
  }

  #maskedValue(record: ConsumerRecord, decoded: DecodedRecord["decoded"]): Uint8Array | null {
    const { value } = record;
    if (value === null || value.length === 0 || this.#paths.length === 0) return value;
    const found = decoded?.value ?? null;
    if (found === null) {
      const unsearchedBefore = this.#unsearched;
      const masked = this.#masked(value);
      if (this.#unsearched > unsearchedBefore && seemsEncoded(record)) this.#encoded++;
      return masked;
    }
    if (found.json === undefined)
      throw new InputError(`Cannot mask ${placeOf(record, "value")}, so the capture ends before it. ${found.error}`);
    const masked = this.#masked(found.json, found.schema);
    return masked === found.json ? value : encodedAgain(record, "value", found.encode, Buffer.from(masked).toString());
  }

  /** Masks the paths in a JSON value. All other bytes, including white space, stay unchanged.
   * @param schema the one that has decoded the value, if any */
  #masked(value: Uint8Array, schema?: SchemaLabel): Uint8Array {
    // Latin-1 has a character for each byte, so bytes of any encoding come back unchanged.
    const encoding = isUtf8(value) ? "utf8" : "latin1";
    const text = Buffer.from(value).toString(encoding);
    const errors: ParseError[] = [];
    const root = /^\s*[{[]/.test(text) ? parseTree(text, errors) : undefined;
    // Invalid JSON is masked as far as it could be parsed, but still counts for the warning.
    if (root === undefined || errors.length > 0) this.#unsearched++;
    if (root === undefined) return value;
    const matches = this.#paths.flatMap((path) => {
      // The JSON of Protobuf has `phoneNumber` for the field `phone_number`.
      const spellings =
        schema?.type === "PROTOBUF" ? [path, path.replaceAll(/_+([a-z\d])/g, (_, next: string) => next.toUpperCase())] : [path];
      const leaves = spellings.flatMap((each) => [...leavesAt(root, each.split("."), schema === undefined ? NO_MEMBERS : TYPE_MEMBERS)]);
      if (leaves.length > 0) this.#unused.delete(path);
      return leaves;
    });
    const masked = this.#replaced(text, matches);
    return masked === text ? value : Buffer.from(masked, encoding);
  }

  #replaced(text: string, leaves: Node[]): string {
    let masked = text;
    // Replacing from the end keeps the offsets of earlier nodes valid. The Set drops nodes that several paths have matched.
    for (const node of new Set(leaves.sort((a, b) => b.offset - a.offset))) {
      const end = node.offset + node.length;
      masked = `${masked.slice(0, node.offset)}${this.#maskedJson(node, text.slice(node.offset, end))}${masked.slice(end)}`;
    }
    return masked;
  }

  /** The JSON that replaces a string or a number.
   * @param source the original JSON text of the node */
  #maskedJson({ type, value }: Node, source: string): string {
    if (type === "string") return JSON.stringify(this.#pseudonyms.ofText(Buffer.from(String(value))));
    // A number is replaced by a number, so that programs can still parse the field. An integer is hashed as it is written in `source`,
    // because the parsed `value` of a large integer is rounded, and different ids would get the same pseudonym.
    return this.#pseudonyms.ofNumber(WHOLE_NUMBER.test(source) ? source : String(value));
  }
}

function encodedAgain(record: ConsumerRecord, part: RecordPart, encode: (json: string) => Uint8Array, json: string): Uint8Array {
  try {
    return encode(json);
  } catch (cause) {
    throw new InputError(
      `Cannot mask ${placeOf(record, part)}, so the capture ends before it: its schema allows no pseudonym there. ${messageOf(cause)}`,
      { cause },
    );
  }
}

function placeOf({ topic, partition, offset }: ConsumerRecord, part: RecordPart): string {
  return `the ${part} at offset ${offset} of ${topic}/${partition}`;
}

/** Yields the strings and numbers at a path. If the path ends at an object or array, yields all those nested in it, except the members `kept`. */
function* leavesAt(node: Node, path: readonly string[], kept: ReadonlySet<unknown>): Generator<Node> {
  if (node.type === "array") for (const item of node.children ?? []) yield* leavesAt(item, path, kept);
  else if (node.type === "object")
    for (const { children: [name, value] = [] } of node.children ?? []) {
      if (value !== undefined && (path.length === 0 ? !kept.has(name?.value) : name?.value === path[0]))
        yield* leavesAt(value, path.slice(1), kept);
    }
  else if (path.length === 0 && (node.type === "string" || node.type === "number")) yield node;
}
