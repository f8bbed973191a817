// Codecs for Avro, Protobuf and JSON Schema, a client for schema registries, and the parsers that they share with Ottla's own registry.

import { requireSameVersion } from "@ottla/client/internal";
import { version } from "@ottla/protocol";

requireSameVersion("@ottla/schemas", version);

export { SchemaError, ValueError } from "./formats/errors.ts";
export type { SchemaReference, SchemaSource, SchemaType } from "./formats/schema.ts";
export type { MessageIndexes, UnionBranches } from "./formats/schema.ts";
export type { RegistryCodecOptions } from "./codecs/registry-codec.ts";
export { type DecodedValue, type RecordSchema, type SchemaEncoder, SchemaRecords } from "./codecs/schema-records.ts";
export { setupRegistry } from "./codecs/setup-registry.ts";
export type { SubjectNameStrategy } from "./codecs/subjects.ts";
export { SchemaRegistryError } from "./registry/errors.ts";
export type { RegistryRequest, RegistryResponse, RegistryTransport } from "./registry/http.ts";
export type { RateLimitOptions } from "./registry/rate-limits.ts";
export {
  type RegistryCallOptions,
  type RegistrySchema,
  type SchemaId,
  SchemaRegistry,
  type SubjectVersion,
} from "./registry/schema-registry.ts";
export { avro, type AvroOptions } from "./codecs/avro.ts";
export { protobuf, type ProtobufOptions } from "./codecs/protobuf.ts";
export { protobufUnion, type ProtobufUnionValue } from "./codecs/protobuf-union.ts";
export { jsonSchema, type JsonSchemaOptions, type StandardJsonSchemaOptions, toJsonSchema } from "./codecs/json-schema.ts";
