import avsc from "avsc";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ValueError } from "../errors.ts";
import { incompatibilities } from "./compatibility.ts";
import { createDecoder } from "./decoder.ts";
import { createEncoder } from "./encoder.ts";
import type { AvroType } from "./model.ts";
import { parseAvroSchema } from "./schema-parser.ts";
import { schemaText } from "./schema-text.ts";

type Pick = <T>(...choices: T[]) => T;

/** A schema, and a value of it as avsc writes it with wrapped unions. */
interface Sample {
  readonly schema: unknown;
  readonly branch: string;
  readonly value: unknown;
  readonly fallback: unknown;
}

/** Each position has its own names, so that two samples from nearly the same choices are versions of one schema. */
function sample(pickAt: (position: string) => Pick, name: string, kinds?: string[]): Sample {
  const pick = pickAt(name);
  const composite = name.length > 3 ? [] : ["record", "record", "record", "union", "union", "array", "map"];
  const primitives = { null: null, boolean: true, int: -7, long: 2 ** 40, float: 1.5, double: 0.1, string: "é", bytes: Buffer.from("b") };
  const kind = pick(...(kinds ?? [...Object.keys(primitives), "enum", "fixed", ...composite]));
  const named = { type: kind, name: pick(name, name, name, `${name}Renamed`), aliases: pick([], [name]) };
  const child = (step: string, kinds?: string[]): Sample => sample(pickAt, name + step, kinds);
  if (kind === "enum") {
    const symbols = pick(["A"], ["B", "A"], ["A", "C", "B"]);
    return { schema: { ...named, symbols, default: pick(undefined, "A") }, branch: named.name, value: pick(...symbols), fallback: "A" };
  }
  if (kind === "fixed") {
    const size = pick(1, 1, 2);
    return { schema: { ...named, size }, branch: named.name, value: Buffer.alloc(size, 65), fallback: "x".repeat(size) };
  }
  if (kind === "array" || kind === "map") {
    const { schema, value } = child("i");
    return kind === "array"
      ? { schema: { type: kind, items: schema }, branch: kind, value: [value, value], fallback: [] }
      : { schema: { type: kind, values: schema }, branch: kind, value: { key: value }, fallback: {} };
  }
  if (kind === "union") {
    const groups = [["null"], ["int", "long", "double"], ["string", "enum"], ["record"], ["array"]];
    const kept = groups.flatMap((kinds, at) => (pick(true, false) ? child(String(at), kinds) : []));
    const branches = kept.length === 0 ? [child("0", ["null"])] : pick(kept, kept.toReversed());
    const { branch, value } = pick(...branches);
    const schema = branches.map(({ schema }) => schema);
    return { schema, branch: kind, value: branch === "null" ? null : { [branch]: value }, fallback: branches[0]!.fallback };
  }
  if (kind === "record") {
    const all = ["a", "b", "c"].flatMap((key) => {
      const pick = pickAt(`${name}.${key}`);
      const field = { ...child(key), name: pick(key, key, key, `${key}2`), aliases: pick([], [key]), hasDefault: pick(true, false) };
      return pick(true, true, true, false) ? field : [];
    });
    const fields = pick(all, all.toReversed());
    return {
      schema: {
        ...named,
        fields: fields.map(({ name, aliases, schema, hasDefault, fallback }) => ({
          name,
          type: schema,
          aliases: aliases.filter((alias) => alias !== name),
          default: hasDefault ? fallback : undefined,
        })),
      },
      branch: named.name,
      value: Object.fromEntries(fields.map(({ name, value }) => [name, value])),
      fallback: Object.fromEntries(fields.map(({ name, fallback }) => [name, fallback])),
    };
  }
  const value = primitives[kind as keyof typeof primitives];
  return { schema: kind, branch: kind, value, fallback: kind === "bytes" ? "b" : value };
}

/** The same choices for each position, except at one position in `changeEvery`. */
function choices(seed: number, changeEvery: number): (position: string) => Pick {
  const hash = (text: string): number => {
    let state = seed;
    for (const character of `${text}..`) state = Math.imul(state ^ (state >>> 15) ^ character.charCodeAt(0), 0x2c1b3c6d);
    return (state ^ (state >>> 13)) >>> 0;
  };
  return (position) => {
    let count = 0;
    return (...options) => {
      const key = `${position}/${count++}`;
      return options[hash(hash(`change ${key}`) % changeEvery === 1 ? `other ${key}` : key) % options.length]!;
    };
  };
}

const options = { json: false, logicalTypes: true, longs: "auto" } as const;
const parse = (schema: unknown): ReturnType<typeof parseAvroSchema> =>
  parseAvroSchema({ type: "AVRO", text: JSON.stringify(schema), references: [] });
const model = (schema: unknown): AvroType => parse(schema).root;
const seeds = await fc.sample(fc.integer(), { numRuns: 400 });

test("a reader is compatible exactly if avsc resolves it, and then reads the same value", { tags: "slow" }, () => {
  let [compatible, incompatible] = [0, 0];
  for (const seed of seeds) {
    const writer = sample(choices(seed, 1), "T", ["record"]);
    const reader = sample(choices(seed, 6), "T", ["record"]);
    const context = `reader ${JSON.stringify(reader.schema)}, writer ${JSON.stringify(writer.schema)}`;
    const writerType = avsc.Type.forSchema(writer.schema as avsc.Schema, { wrapUnions: true });
    // avsc is given the stored text, which must mean what the original does.
    const readerType = avsc.Type.forSchema(JSON.parse(schemaText(parse(reader.schema), "normalized")), { wrapUnions: false });
    const bytes = writerType.toBuffer(writer.value);
    const own = createDecoder(model(writer.schema), model(writer.schema), options)(bytes, 0);
    expect(createEncoder(model(writer.schema), options)(own, 0), context).toEqual(bytes);

    let resolver: ReturnType<avsc.Type["createResolver"]> | null = null;
    try {
      resolver = readerType.createResolver(writerType);
      compatible++;
    } catch {
      incompatible++;
    }
    expect(incompatibilities(model(reader.schema), model(writer.schema)).length === 0, context).toBe(resolver !== null);
    if (resolver === null) continue;
    const read = createDecoder(model(reader.schema), model(writer.schema), options);
    expect(read(bytes, 0), context).toEqual(readerType.fromBuffer(bytes, resolver));
  }
  expect(Math.min(compatible, incompatible)).toBeGreaterThan(seeds.length / 5);
});

test("damaged bytes give a value or a ValueError, and cut bytes never a value", { tags: "slow" }, () => {
  for (const seed of seeds.slice(0, 150)) {
    const { schema, value } = sample(choices(seed, 1), "T", ["record"]);
    const bytes = avsc.Type.forSchema(schema as avsc.Schema, { wrapUnions: true }).toBuffer(value);
    const read = createDecoder(model(schema), model(schema), options);
    const errorOf = (bytes: Uint8Array): unknown => {
      try {
        return void read(bytes, 0);
      } catch (error) {
        return error;
      }
    };
    for (let at = 0; at < bytes.length; at++) {
      expect(errorOf(bytes.subarray(0, at))).toBeInstanceOf(ValueError);
      const error = errorOf(Buffer.from(bytes).fill(seed & 0xff, at, at + 1));
      if (error !== undefined) expect(error).toBeInstanceOf(ValueError);
    }
  }
});
