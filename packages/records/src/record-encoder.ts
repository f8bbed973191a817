import { isUtf8 } from "node:buffer";
import type { OutgoingRecord } from "@ottla/client";
import { asBuffer, BoundedMap } from "@ottla/host";
import type { SchemaId, SchemaRecords, SchemaRegistry } from "@ottla/schemas";
import type { ChosenEncoder } from "@ottla/schemas/internal";
import { advice, option } from "./advice.ts";
import { type RecordPart, schemaIdHeaders } from "./decoded-record.ts";
import type { Encoding, SchemaChoice } from "./encoding.ts";
import { InputError, UsageError } from "./errors.ts";
import type { InputRecord, Notation } from "./input.ts";
import { rejectWithoutEffect } from "./input-options.ts";
import { jsonParts, jsonString, jsonTypeOf } from "./json-parts.ts";
import { isJson } from "./json-syntax.ts";
import { ambiguousNumberError } from "./number-columns.ts";

type Schemas = typeof import("@ottla/schemas") & typeof import("@ottla/schemas/internal");
type NumberOf = Parameters<ChosenEncoder["fromCells"]>[1];
type HeaderPair = readonly [string, string | Uint8Array | null];

/** As `SchemaRecords.encoder`, with arguments that are plain data. */
export type LoadEncoder = (
  which: Parameters<SchemaRecords["encoder"]>[0],
  options: { readonly message: string | undefined; readonly headerOf: RecordPart | undefined },
) => Promise<ChosenEncoder>;

const MAX_ENCODERS = 1000;

let libraries: Promise<Schemas> | undefined;

function loadSchemas(): Promise<Schemas> {
  return (libraries ??= Promise.all([import("@ottla/schemas"), import("@ottla/schemas/internal")]).then(([api, internal]) => ({
    ...api,
    ...internal,
  })));
}

/** Validates the keys and values of input records against schemas, and encodes them. */
export class RecordEncoder {
  readonly #schemas: Schemas;
  readonly #loadEncoder: LoadEncoder;
  readonly #topic: string;
  readonly #encoding: Encoding;
  /** Null for a subject that does not exist. */
  readonly #encoders = new BoundedMap<string, ChosenEncoder | null>(MAX_ENCODERS);

  /** Loads the schema libraries, and the schemas that the user has named.
   * @throws UsageError for one that does not exist; SchemaRegistryError */
  static async open(registry: SchemaRegistry, topic: string, encoding: Encoding, signal: AbortSignal): Promise<RecordEncoder> {
    const records = new (await loadSchemas()).SchemaRecords(registry);
    return RecordEncoder.openWith((which, options) => records.encoder(which, { ...options, signal }), topic, encoding);
  }

  /** Like {@link open}, for a caller that has its own way to get schemas. */
  static async openWith(load: LoadEncoder, topic: string, encoding: Encoding): Promise<RecordEncoder> {
    const encoder = new RecordEncoder(await loadSchemas(), load, topic, encoding);
    for (const part of ["key", "value"] as const)
      if (encoding[part].schema !== null) await encoder.#encoderFor(part, "text", encoding.idsInHeaders, "");
    return encoder;
  }

  private constructor(schemas: Schemas, load: LoadEncoder, topic: string, encoding: Encoding) {
    this.#schemas = schemas;
    this.#loadEncoder = load;
    this.#topic = topic;
    this.#encoding = encoding;
  }

  /** Null keys and values stay null.
   * @throws InputError naming line and field; UsageError if there is no schema; SchemaRegistryError */
  async encode({ record, line, origin }: InputRecord): Promise<OutgoingRecord> {
    const place = origin?.place ?? `line ${line}`;
    let headers = (record.headers ?? []) as readonly HeaderPair[];
    const encoded = { ...record };
    const numberOf: NumberOf = (column, cell) => {
      const number = origin?.numbers?.get(column);
      if (number === null) throw ambiguousNumberError(place, column, cell);
      return number ?? cell;
    };
    for (const part of ["key", "value"] as const) {
      const content = record[part];
      const notation = origin?.notation?.[part] ?? "text";
      if (content === null || content === undefined || notation === "bytes") continue;
      const others = headers.filter(([name]) => name !== schemaIdHeaders[part]);
      const encoder = await this.#encoderFor(part, notation, this.#encoding.idsInHeaders || others.length < headers.length, place);
      if (encoder === null) continue;
      encoded[part] = this.#write(encoder, content, notation, `${place}: the ${part}`, numberOf);
      headers = encoder.header === null ? others : [...others, [encoder.header.key, encoder.header.value]];
    }
    if (headers.length > 0) encoded.headers = headers;
    return encoded;
  }

  /** The schema that the user has named, else that of the record's label, else the latest of the topic's subject. */
  async #encoderFor(part: RecordPart, notation: Notation, isInHeader: boolean, place: string): Promise<ChosenEncoder | null> {
    const { schema: named, message, isWanted } = this.#encoding[part];
    const label = typeof notation === "object" && named === null ? notation : null;
    if (!isWanted && label === null) return null;
    const subject = `${this.#topic}-${part}`;
    const which = named ?? (label === null ? { subject } : { id: label.id });
    const encoder = await this.#load(which, subject, label?.name ?? message, isInHeader ? part : undefined);
    if (label !== null) {
      // In another registry the same id stands for another schema.
      if (encoder !== null && (label.name === null || encoder.schema.name === label.name)) return encoder;
      const found = encoder === null ? "this registry does not have" : `is ${encoder.schema.name ?? "another one"} in this registry`;
      throw new InputError(
        advice`${place} was decoded by schema ${label.id}${label.name === null ? "" : ` (${label.name})`}, which ${found}; choose one with ${option(`${part}-schema`, subject)}`,
      );
    }
    if (encoder !== null && encoder.schema.type !== "PROTOBUF")
      rejectWithoutEffect({ [`${part}-message`]: message }, `with a schema of type ${encoder.schema.type}; it chooses a Protobuf message`);
    // Most topics have plain keys.
    if (encoder !== null || (part === "key" && named === null && message === undefined)) return encoder;
    throw new UsageError(
      advice`The registry has no ${described(which)} for the ${part}s; register a schema with ottla schema register, or name another with ${option(`${part}-schema`)}`,
    );
  }

  /** @param subject the topic's. Its readers look an id up in this subject's context */
  async #load(
    which: SchemaChoice | { id: SchemaId },
    subject: string,
    message: string | undefined,
    headerOf: RecordPart | undefined,
  ): Promise<ChosenEncoder | null> {
    const key = JSON.stringify([which, subject, message, headerOf]);
    let encoder = this.#encoders.get(key);
    if (encoder !== undefined) return encoder;
    try {
      encoder = await this.#loadEncoder({ subject, ...which }, { message, headerOf });
    } catch (error) {
      if (error instanceof this.#schemas.SchemaError) throw new UsageError(`Cannot use ${described(which)}: ${error.message}`);
      if (!this.#schemas.isNotRegistered(error)) throw error;
      encoder = null;
    }
    this.#encoders.set(key, encoder);
    return encoder;
  }

  #write(encoder: ChosenEncoder, content: string | Uint8Array, notation: Notation, what: string, numberOf: NumberOf): Uint8Array {
    if (typeof content !== "string" && !isUtf8(content))
      throw new InputError(`${what} is not UTF-8; only JSON and text can be encoded by a schema`);
    const given = typeof content === "string" ? Buffer.from(content) : asBuffer(content);
    const text = notation === "cells" ? encoder.fromCells(cellsOf(given), numberOf) : given.toString();
    const isValid = isJson(given);
    // Text such as 42 is a number or a string, whichever the schema takes. And `consume --json` writes plain JSON values as strings.
    const asString = typeof notation === "object" || notation === "cells" ? [] : [JSON.stringify(text)];
    const readings = !isValid ? asString : notation === "string" ? [...asString, text] : [text, ...asString];
    let reason = "";
    for (const json of readings)
      try {
        return encoder.encode(json, typeof notation === "object" ? notation.branches : undefined);
      } catch (error) {
        if (!(error instanceof this.#schemas.ValueError)) throw error;
        if (json === text || !isValid) reason = error.message;
      }
    const { id, name } = encoder.schema;
    const schema = `schema ${id}${name === null ? "" : ` (${name})`}`;
    throw new InputError(`${what} ${isValid ? "does not fit" : "is not JSON, and as a string it does not fit"} ${schema}: ${reason}`);
  }
}

function* cellsOf(row: Buffer): Generator<[column: string, text: string]> {
  for (const { name, json } of jsonParts(row)) yield [name ?? "", jsonTypeOf(json) === "string" ? jsonString(json) : json.toString()];
}

function described(which: SchemaChoice | { id: SchemaId }): string {
  if ("id" in which) return `schema ${which.id}`;
  return `${which.version === undefined ? "" : `version ${which.version} of `}subject ${JSON.stringify(which.subject)}`;
}
