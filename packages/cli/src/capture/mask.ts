import { isUtf8 } from "node:buffer";
import { createScanner, type Node, type ParseError, parseTree } from "jsonc-parser";
import type { ConsumerRecord } from "@ottla/client";
import { messageOf } from "@ottla/host";
import { type DecodedRecord, type RecordPart, type SchemaLabel, seemsEncoded } from "@ottla/records";
import { InputError } from "../exit-codes.ts";
import { counted } from "../output/size.ts";
import { MaskedTexts, type Scope } from "./masked-texts.ts";
import { DATE_OR_TIME, Pseudonyms, UUID, WHOLE_NUMBER } from "./pseudonyms.ts";

/** In decoded JSON these members name the type of their object, without which it could not be encoded again. */
const TYPE_MEMBERS: ReadonlySet<unknown> = new Set(["$type", "@type"]);
/** The parser and the search recurse into each level of JSON. */
const MAX_DEPTH = 500;
const NO_MEMBERS: ReadonlySet<unknown> = new Set();
/** Text has no control characters besides tabs and line ends. */
// oxlint-disable-next-line no-control-regex
const BINARY = /[\0-\x08\x0b\x0c\x0e-\x1f]/;

/** A key or value as text. */
interface Content {
  readonly text: string;
  /** Its JSON tree, as far as it could be parsed; undefined if it does not begin like JSON. */
  readonly root: Node | undefined;
  readonly isValid: boolean;
  /** The schema that has decoded it, if any. */
  readonly schema: SchemaLabel | undefined;
  encode(text: string): Uint8Array;
}

/**
 * Replaces personal data in records with pseudonyms. Equal data gets the same one wherever it occurs, so joins and grouping still work.
 * An earlier record may contain what only a later one has in a masked field, so {@link learn} must see all records before {@link apply}.
 */
export class Mask {
  readonly #pseudonyms: Pseudonyms;
  readonly #paths: readonly string[];
  readonly #masksKeys: boolean;
  readonly #texts = new MaskedTexts();
  readonly #topics = new Set<string>();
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

  get isActive(): boolean {
    return this.#paths.length > 0 || this.#masksKeys;
  }

  /** Notes the texts that are to be masked in a record.
   * @param decoded what schemas have made of the record
   * @throws InputError for a value that names a schema and cannot be decoded */
  learn(record: ConsumerRecord, decoded?: DecodedRecord["decoded"]): void {
    this.#topics.add(record.topic);
    const key = contentOf(record, "key", decoded);
    if (key !== null) {
      // The value may lack a field that the key or a header has, as a tombstone does.
      this.#learnPaths(key);
      if (this.#masksKeys && key.schema !== undefined) this.#learnLeaves(key, allLeaves(key));
      else if (this.#masksKeys) this.#learnWhole(key);
    }
    for (const header of record.headers)
      if (header.value !== null && this.#paths.includes(header.key)) {
        this.#unused.delete(header.key);
        this.#learnWhole(plainContent(header.value, placeOf(record, "header")));
      }
    const value = this.#paths.length > 0 ? contentOf(record, "value", decoded) : null;
    if (value === null || value.text === "") return;
    const found = decoded?.value;
    if (found && found.json === undefined) throw new InputError(`Cannot mask ${placeOf(record, "value")}. ${found.error}`);
    // Invalid JSON is masked as far as it could be parsed, but still counts for the warning.
    if (!value.isValid || value.root?.children === undefined) {
      this.#unsearched++;
      if (value.schema === undefined && seemsEncoded(record)) this.#encoded++;
    }
    this.#learnPaths(value);
  }

  /** Called after {@link learn} has seen all records.
   * @returns warnings about personal data that may stay unmasked
   * @throws InputError if some certainly would, or a path has matched nothing */
  check(): string[] {
    if (this.#topics.size === 0) return [];
    if (this.#encoded > 0)
      throw new InputError(
        `Nothing was captured: --mask cannot search ${counted(this.#encoded, "value")} that a schema has encoded. Add --schemas`,
      );
    const [unused] = this.#unused;
    if (unused !== undefined)
      throw new InputError(
        `Nothing was captured: --mask found no "${unused}" in any value. Check its spelling, or leave it out; a nested field is written with dots, such as address.street`,
      );
    for (const topic of this.#topics)
      if (this.#texts.replace(topic, "distinct") !== topic)
        throw new InputError(
          `Nothing was captured: the name of topic "${topic}" contains a text that is to be masked, and every line would show it`,
        );
    const values = counted(this.#unsearched, "value");
    return this.#unsearched === 0
      ? []
      : [`--mask could not search ${values} for fields: only a JSON object or list has them. They may still contain personal data`];
  }

  /** @throws InputError if a masked text cannot be replaced in the record */
  apply(record: ConsumerRecord, decoded?: DecodedRecord["decoded"]): ConsumerRecord {
    if (!this.isActive) return record;
    const value = contentOf(record, "value", decoded);
    const named = value === null ? [] : this.#paths.flatMap((path) => leavesOf(value, path));
    return {
      ...record,
      key: this.#maskedKey(record, decoded),
      value: (value && this.#masked(value, named, "words", placeOf(record, "value"))) ?? record.value,
      headers: record.headers.map(({ key, value: bytes }) => ({
        key: this.#texts.replace(key, "words"),
        value: (bytes && this.#masked(plainContent(bytes, placeOf(record, "header")), [], "ids", placeOf(record, "header"))) ?? bytes,
      })),
    };
  }

  #learnPaths(content: Content): void {
    for (const path of this.#paths) {
      const leaves = leavesOf(content, path);
      if (leaves.length > 0) this.#unused.delete(path);
      this.#learnLeaves(content, leaves);
    }
  }

  #learnWhole(content: Content): void {
    if (!BINARY.test(content.text)) this.#texts.add(content.text, this.#pseudonyms.ofText(Buffer.from(content.encode(content.text))));
  }

  #learnLeaves({ text }: Content, leaves: readonly Node[]): void {
    for (const node of leaves) {
      const source = sourceOf(text, node);
      const json = this.#maskedJson(node, source);
      if (node.type === "string") this.#texts.add(String(node.value), JSON.parse(json) as string);
      else this.#texts.add(source, json);
    }
  }

  #maskedKey(record: ConsumerRecord, decoded: DecodedRecord["decoded"]): Uint8Array | null {
    const key = contentOf(record, "key", decoded);
    if (key === null || record.key === null) return null;
    if (this.#masksKeys && key.schema === undefined) return Buffer.from(this.#pseudonyms.ofText(Buffer.from(record.key)));
    return this.#masked(key, this.#masksKeys ? allLeaves(key) : [], "ids", placeOf(record, "key")) ?? record.key;
  }

  /** Replaces the `named` nodes, and the masked texts everywhere else. All other bytes, including white space, stay unchanged.
   * @returns null if nothing changes */
  #masked(content: Content, named: readonly Node[], scope: Scope, place: string): Uint8Array | null {
    const { text, root, isValid, schema } = content;
    if (root === undefined && BINARY.test(text)) {
      const readings = [text, Buffer.from(content.encode(text)).toString()];
      if (readings.every((each) => this.#texts.replace(each, "distinct") === each)) return null;
      throw new InputError(
        `Cannot mask ${place}, so the capture ends before it: it contains a masked text, but is binary, and a pseudonym would corrupt it. Add --schemas if a schema has encoded it, or --mask-keys for a key`,
      );
    }
    const isNamed = new Set(named);
    const nodes =
      root !== undefined && isValid ? [...textNodes(root, keptMembers(schema))] : [...isNamed].toSorted((a, b) => a.offset - b.offset);
    // Between the nodes, valid JSON has only punctuation. Anything else is searched as plain text.
    const between = (from: number, until?: number): string =>
      isValid ? text.slice(from, until) : this.#inText(text.slice(from, until), scope);
    let masked = "";
    let copiedUntil = 0;
    for (const node of nodes) {
      const source = sourceOf(text, node);
      masked +=
        between(copiedUntil, node.offset) + (isNamed.has(node) ? this.#maskedJson(node, source) : this.#inNode(node, source, scope));
      copiedUntil = node.offset + node.length;
    }
    masked += between(copiedUntil);
    if (masked === text) return null;
    try {
      return content.encode(masked);
    } catch (cause) {
      const why = `its schema allows no pseudonym there. ${messageOf(cause)}`;
      throw new InputError(`Cannot mask ${place}, so the capture ends before it: ${why}`, { cause });
    }
  }

  /** The JSON of a string, member name or number that no path names, with the masked texts in it replaced. */
  #inNode(node: Node, source: string, scope: Scope): string {
    if (node.type === "number") {
      const pseudonym = this.#texts.ofNumber(source, scope);
      return pseudonym === undefined ? source : WHOLE_NUMBER.test(pseudonym) ? pseudonym : this.#maskedJson(node, source);
    }
    const replaced = this.#inText(String(node.value), scope);
    return replaced === node.value ? source : JSON.stringify(replaced);
  }

  #inText(text: string, scope: Scope): string {
    // A few digits in a date or a UUID equal a masked number only by chance.
    return this.#texts.replace(text, DATE_OR_TIME.test(text) || UUID.test(text) ? "distinct" : scope);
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

/** @returns null for a key or value that is null */
function contentOf(record: ConsumerRecord, part: RecordPart, decoded: DecodedRecord["decoded"]): Content | null {
  const bytes = record[part];
  const found = decoded?.[part];
  if (found?.json === undefined) return bytes && plainContent(bytes, placeOf(record, part));
  return { ...parsed(found.json.toString(), placeOf(record, part)), schema: found.schema, encode: found.encode };
}

function plainContent(bytes: Uint8Array, place: string): Content {
  // Latin-1 has a character for each byte, so bytes of any encoding come back unchanged.
  const encoding = isUtf8(bytes) ? "utf8" : "latin1";
  const text = Buffer.from(bytes).toString(encoding);
  const json = /^\s*[{[]/.test(text) ? parsed(text, place) : { text, root: undefined, isValid: false };
  return { ...json, schema: undefined, encode: (masked) => Buffer.from(masked, encoding) };
}

function parsed(text: string, place: string): Pick<Content, "text" | "root" | "isValid"> {
  if (isTooDeep(text))
    throw new InputError(`Cannot mask ${place}: its JSON has more than ${MAX_DEPTH} levels. Leave it out with --from or --until`);
  const errors: ParseError[] = [];
  const root = parseTree(text, errors, { disallowComments: true });
  return { text, root, isValid: root !== undefined && errors.length === 0 };
}

function isTooDeep(json: string): boolean {
  if (json.length <= MAX_DEPTH) return false;
  const scanner = createScanner(json, true);
  // The parser skips a closing bracket of the wrong kind, so that bracket does not end a level.
  const closers: string[] = [];
  while (scanner.getPosition() < json.length && closers.length <= MAX_DEPTH) {
    scanner.scan();
    const first = json[scanner.getTokenOffset()];
    if (first === "[" || first === "{") closers.push(first === "[" ? "]" : "}");
    else if (first === closers.at(-1)) closers.pop();
  }
  return closers.length > MAX_DEPTH;
}

function sourceOf(text: string, { offset, length }: Node): string {
  return text.slice(offset, offset + length);
}

function keptMembers(schema: SchemaLabel | undefined): ReadonlySet<unknown> {
  return schema === undefined ? NO_MEMBERS : TYPE_MEMBERS;
}

function allLeaves({ root, schema }: Content): Node[] {
  return root === undefined ? [] : [...leavesAt(root, [], keptMembers(schema))];
}

function leavesOf({ root, schema }: Content, path: string): Node[] {
  if (root === undefined) return [];
  // The JSON of Protobuf has `phoneNumber` for the field `phone_number`.
  const spellings = schema?.type === "PROTOBUF" ? [path, path.replaceAll(/_+([a-z\d])/g, (_, next: string) => next.toUpperCase())] : [path];
  return spellings.flatMap((each) => [...leavesAt(root, each.split("."), keptMembers(schema))]);
}

/** Yields all strings, member names and numbers in their order, except the members `kept`. */
function* textNodes(node: Node, kept: ReadonlySet<unknown>): Generator<Node> {
  if (node.type === "string" || node.type === "number") yield node;
  else if (node.type !== "property" || !kept.has(node.children?.[0]?.value))
    for (const child of node.children ?? []) yield* textNodes(child, kept);
}

function placeOf({ topic, partition, offset }: ConsumerRecord, part: RecordPart | "header"): string {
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
