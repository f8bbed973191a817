// @ottla/schemas/internal: what Ottla's other packages need beyond the public API. It may change in any version.
export { schemaLimits } from "./formats/limits.ts";
export type { CompatibilityPolicy, Incompatibility, ParsedSchema, ParseOptions, SchemaField } from "./formats/schema.ts";
export { generateTypes, parseSchema } from "./formats/parse.ts";
export type { GeneratedTypes } from "./formats/schema.ts";
export { type ChosenEncoder, SchemaEncoders } from "./codecs/schema-records.ts";
export { isNotRegistered } from "./registry/errors.ts";
export { httpTransport } from "./registry/http.ts";
export { stripJsonComments } from "./formats/schema-file-text.ts";
export { inferAvroSchema, inferJsonSchema } from "./formats/json-schema/infer.ts";
