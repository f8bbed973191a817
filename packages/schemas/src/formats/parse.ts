import { avroTypes } from "./avro/avro-types.ts";
import { parseAvro } from "./avro/parse-avro.ts";
import { SchemaError } from "./errors.ts";
import { parseJsonSchema } from "./json-schema/parse.ts";
import { jsonSchemaTypes } from "./json-schema/types.ts";
import { checkSchemaLimits } from "./limits.ts";
import { parseProtobuf } from "./protobuf/protobuf-schema.ts";
import { protobufTypes } from "./protobuf/types.ts";
import type { GeneratedTypes, ParsedSchema, ParseOptions, SchemaSource } from "./schema.ts";

/** @throws SchemaError if the schema is invalid or beyond a limit */
export function parseSchema(source: SchemaSource, options: ParseOptions = {}): ParsedSchema {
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
export function generateTypes(source: SchemaSource): GeneratedTypes {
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

function unknownType(type: string): SchemaError {
  return new SchemaError(`The schema type is ${JSON.stringify(type)}; it must be AVRO, PROTOBUF or JSON`);
}
