// Codecs for Avro, Protobuf and JSON Schema, a client for schema registries, and the parsers that they share with Ottla's own registry.

export { SchemaError, ValueError } from "./formats/errors.ts";
export { schemaLimits } from "./formats/limits.ts";
export type {
  CompatibilityPolicy,
  Incompatibility,
  ParsedSchema,
  ParseOptions,
  SchemaField,
  SchemaReference,
  SchemaSource,
  SchemaType,
} from "./formats/schema.ts";
export { generateTypes, parseSchema } from "./formats/parse.ts";
export type { GeneratedTypes, MessageIndexes, UnionBranches } from "./formats/schema.ts";
export type { RegistryCodecOptions } from "./codecs/registry-codec.ts";
export { type ChosenEncoder, type DecodedValue, type RecordSchema, type SchemaEncoder, SchemaRecords } from "./codecs/schema-records.ts";
export type { SubjectNameStrategy } from "./codecs/subjects.ts";
export { isNotRegistered, SchemaRegistryError } from "./registry/errors.ts";
export { httpTransport, type RegistryRequest, type RegistryResponse, type RegistryTransport } from "./registry/http.ts";
export type { RateLimitOptions } from "./registry/rate-limits.ts";
export {
  type RegistryCallOptions,
  type RegistrySchema,
  type SchemaId,
  SchemaRegistry,
  type SubjectVersion,
} from "./registry/schema-registry.ts";
export { avro, type AvroOptions } from "./codecs/avro.ts";
export { stripJsonComments } from "./codecs/schema-file-text.ts";
export { protobuf, type ProtobufOptions } from "./codecs/protobuf.ts";
export { protobufUnion, type ProtobufUnionValue } from "./codecs/protobuf-union.ts";
export { jsonSchema, type JsonSchemaOptions, type StandardJsonSchemaOptions, toJsonSchema } from "./codecs/json-schema.ts";
export { inferAvroSchema, inferJsonSchema } from "./formats/json-schema/infer.ts";
