import { SchemaError, type SchemaSource } from "@ottla/schemas";
import { type ParsedSchema, parseSchema } from "@ottla/schemas/internal";
import { shortened } from "./errors.ts";
import type { Job, JobOutcome, Jobs } from "./schema-jobs.ts";

const MAX_REASON_CHARACTERS = 1_000;

/** A new schema is compared with one version after the other. */
let last: { readonly key: string; readonly parsed: ParsedSchema } | null = null;

/** Parses or compares schemas in the calling thread. */
export function outcomeOf(job: Job): JobOutcome {
  try {
    return { result: run(job) };
  } catch (error) {
    if (error instanceof SchemaError) return { invalid: shortened(error.message, MAX_REASON_CHARACTERS) };
    throw error;
  }
}

function run(job: Job): Jobs[keyof Jobs]["result"] {
  const schema = parse(job.source);
  switch (job.kind) {
    case "parse":
      return { text: schema.text, normalized: job.normalize ? schema.normalized() : null, fault: faultOf(job.source) };
    case "serialize":
      return schema.serialized?.() ?? schema.text;
    case "compare": {
      const old = parseSchema(job.old, { lenient: true });
      return job.directions.flatMap((direction) => {
        const [reader, writer] = direction === "BACKWARD" ? [schema, old] : [old, schema];
        return reader
          .incompatibilities(writer, job.policy ?? schema.defaultPolicy ?? "STRICT")
          .map(({ message }) => ({ direction, message: shortened(message, MAX_REASON_CHARACTERS) }));
      });
    }
  }
}

function faultOf(source: SchemaSource): string | null {
  try {
    if (source.type === "AVRO") parseSchema(source);
    return null;
  } catch (error) {
    if (error instanceof SchemaError) return shortened(error.message, MAX_REASON_CHARACTERS);
    throw error;
  }
}

function parse(source: SchemaSource): ParsedSchema {
  const key = JSON.stringify(source);
  if (last?.key !== key) last = { key, parsed: parseSchema(source, { lenient: true }) };
  return last.parsed;
}
