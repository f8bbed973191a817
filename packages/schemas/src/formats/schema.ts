/** The formats of schemas, as a registry's API names them. */
export type SchemaType = "AVRO" | "PROTOBUF" | "JSON";

/** A schema's use of another: `name` is an Avro type's full name, a Protobuf import or a `$ref`. */
export interface SchemaReference {
  readonly name: string;
  readonly subject: string;
  readonly version: number;
}

/** The text of a schema, with the texts of all schemas that it needs. */
export interface SchemaSource {
  readonly type: SchemaType;
  readonly text: string;
  /** Direct and indirect ones, each after those that it needs itself. */
  readonly references: readonly { readonly name: string; readonly text: string }[];
}

/** The options of `parseSchema`. */
export interface ParseOptions {
  /**
   * Admits what other registries hold against Avro's specification: any characters in names, and defaults that do not fit their type. Such
   * a default counts as none. By default false.
   */
  readonly lenient?: boolean;
  /** Whether the caller keeps the {@link UnionBranches} with the JSON, so that `toJson` need not warn of them. By default false. */
  readonly keepsBranches?: boolean;
}

/** LENIENT lets an open JSON Schema object gain and lose optional properties. It changes nothing for other formats. */
export type CompatibilityPolicy = "STRICT" | "LENIENT";

/** One reason why a reader cannot read what a writer has written. */
export interface Incompatibility {
  /** The field, such as `items[].price`; empty for the whole value. */
  readonly path: string;
  /** A sentence that names the field, the reason and, where there is one, the fix. */
  readonly message: string;
}

/** One field of a schema, at any depth. */
export interface SchemaField {
  /** Such as `items[].price`. */
  readonly path: string;
  /** All that the schema says about it in a few words, such as `long (timestamp-millis), default 0`. */
  readonly description: string;
}

/** The position of a Protobuf message in its file, from the outermost one inward. Empty for other formats. */
export type MessageIndexes = readonly number[];

/** A schema that is valid and within the limits. */
export interface ParsedSchema {
  readonly type: SchemaType;
  /** What a registry stores and returns. Texts that differ only in layout have the same. */
  readonly text: string;
  /** JSON Schema only: the policy for registering this schema where none is configured. */
  readonly defaultPolicy?: CompatibilityPolicy;
  /** As `text`, and also without differences in order and spelling that change nothing. */
  normalized(): string;
  /** Protobuf only: the FileDescriptorProto in base64. */
  serialized?(): string;
  /** Why this schema cannot read what `writer`, a schema of the same type, has written. Empty if it can. */
  incompatibilities(writer: ParsedSchema, policy: CompatibilityPolicy): Incompatibility[];
  fields(): SchemaField[];
  /** The full name of the record or message, or the title; null if there is none. */
  recordName(indexes: MessageIndexes): string | null;
  /** @param payload a key or value without the id and the message indexes
   * @param onBranches called if the JSON hides the branch of a union
   * @returns plain JSON, in which 64-bit numbers keep their digits
   * @throws ValueError */
  toJson(payload: Uint8Array, indexes: MessageIndexes, onBranches?: (branches: UnionBranches) => void): string;
  /** The reverse of `toJson`.
   * @throws ValueError */
  fromJson(json: string, indexes: MessageIndexes, branches?: UnionBranches): Uint8Array;
}

/** The branches of Avro unions that plain JSON does not show, nested like the value: `{ count: "long", parts: { 1: "bytes" } }`. */
export type UnionBranches = string | { readonly [fieldOrIndex: string]: UnionBranches };

/** TypeScript for a schema, for `ottla schema pull`. */
export interface GeneratedTypes {
  /** Exported declarations. They import nothing. */
  readonly declarations: string;
  /** The name of the type of a whole key or value. */
  readonly typeName: string;
  /** Protobuf only: the type of each message, by its full name. */
  readonly messageTypes?: ReadonlyMap<string, string>;
}
