import type { MessageIndexes, SchemaSource, SchemaType } from "../formats/schema.ts";
import type { SchemaFallback } from "../registry/schema-cache.ts";

/** A program's schema as it is registered. */
export interface OwnSchema {
  readonly type: SchemaType;
  readonly text: string;
  /** Schemas that are registered first. */
  readonly references: readonly { readonly name: string; readonly schema: OwnSchema }[];
}

/** Reads the payload that starts at `start`.
 * @throws ValueError */
export type PayloadReader<T> = (bytes: Uint8Array, start: number) => T;

/** Reads a key or value whose schema id is known.
 * @param label the bytes that start with the id: `bytes` themselves, or a header
 * @throws ValueError */
export type RecordReader<T> = (bytes: Uint8Array, label: Uint8Array, idEnd: number) => T;

/** For the formats whose label has nothing but the id. */
export function afterId<T>(read: PayloadReader<T>): RecordReader<T> {
  return (bytes, label, idEnd) => read(bytes, label === bytes ? idEnd : 0);
}

/** What a registry codec needs to know of its format and its schema. */
export interface ValueFormat<T, Input> {
  /** The codec's name. */
  readonly name: "avro" | "protobuf" | "json-schema";
  readonly schema: OwnSchema;
  /** For the subject naming strategies that need it. */
  readonly recordName: string | null;
  readonly messageIndexes: MessageIndexes;
  /** @returns new bytes, of which the first `start` are left for the caller to fill
   * @throws ValueError */
  write(value: Input, start: number): Uint8Array;
  /** Reads what this format's own schema has written. */
  readonly read: PayloadReader<T>;
  /** Adapts a value that another version of the schema has yielded, and that a stream program has stored. By default it is written and
   * read again, which adds the defaults of new fields.
   * @throws if that is not possible */
  upgrade?(value: T): T;
  /** Null if no schema has to be fetched. Called once for each writer.
   * @throws SchemaError if this schema cannot read the writer's records */
  readonly readerFor: ((writer: SchemaSource) => RecordReader<T>) | null;
  /** Without it, a record cannot be read if the registry does not give its schema. */
  readonly fallback?: SchemaFallback<RecordReader<T>> | undefined;
  /** Whether a key or value without a schema id is given to `read`. */
  readonly readsUnlabeled?: boolean;
  /** Used if `readerFor` is null, or the client has no registry. */
  readonly readWithoutWriter?: RecordReader<T>;
}
