import { avroTypes } from "./avro/avro-types.ts";
import { parseAvro } from "./avro/parse-avro.ts";
import { SchemaError } from "./errors.ts";
import { parseJsonSchema } from "./json-schema/parse.ts";
import { jsonSchemaTypes } from "./json-schema/types.ts";
import { checkSchemaLimits } from "./limits.ts";
import { parseProtobuf } from "./protobuf/protobuf-schema.ts";
import { protobufTypes } from "./protobuf/types.ts";
import { stripJsonComments } from "./schema-file-text.ts";
import type { GeneratedTypes, ParsedSchema, ParseOptions, SchemaSource } from "./schema.ts";

/** @throws SchemaError if the schema is invalid or beyond a limit */
export function parseSchema(given: SchemaSource, options: ParseOptions = {}): ParsedSchema {
  const source = withoutAvroComments(given);
  checkSchemaLimits(source);
  switch (source.type) {
    case "AVRO":
      return parseAvro(source, options);
    case "PROTOBUF":
      return parseProtobuf(source);
    case "JSON":
      return parseJsonSchema(source);
    default:
      throw unknownType(source.type);
  }
}

/** @throws SchemaError as a lenient {@link parseSchema} */
export function generateTypes(given: SchemaSource): GeneratedTypes {
  const source = withoutAvroComments(given);
  checkSchemaLimits(source);
  switch (source.type) {
    case "AVRO":
      return avroTypes(source);
    case "PROTOBUF":
      return protobufTypes(source);
    case "JSON":
      return jsonSchemaTypes(source);
    default:
      throw unknownType(source.type);
  }
}

/** This comes before the limits are checked, because a quote in a comment would hide brackets from them. */
function withoutAvroComments(source: SchemaSource): SchemaSource {
  if (source.type !== "AVRO") return source;
  const references = source.references.map((reference) => ({ ...reference, text: stripJsonComments(reference.text) }));
  return { ...source, text: stripJsonComments(source.text), references };
}

function unknownType(type: string): SchemaError {
  return new SchemaError(`The schema type is ${JSON.stringify(type)}; it must be AVRO, PROTOBUF or JSON`);
}
