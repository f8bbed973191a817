import type { RecordView } from "@ottla/protocol";
import type { RecordSchema, RegistrySchema, SchemaId, UnionBranches } from "@ottla/schemas";

export type RecordPart = "key" | "value";

/** The schema that has decoded a key or value. Subject and version are missing if the registry does not name them. */
export interface SchemaLabel extends RecordSchema {
  readonly subject?: string;
  readonly version?: number;
  readonly branches?: UnionBranches;
}

/** A key or value that names a schema: its JSON in one line, or why it could not be decoded. */
export type DecodedPart =
  | {
      readonly schema: SchemaLabel;
      readonly json: Buffer;
      /** Writes other JSON with the same schema, and the id where this record has it.
       * @throws ValueError */
      readonly encode: (json: string) => Uint8Array;
    }
  | { readonly schema?: undefined; readonly json?: undefined; readonly error: string };

/**
 * A record in which a decoded key or value is replaced by its JSON, or by the text if that is a string. So it is printed and searched like
 * one that was stored that way.
 */
export interface DecodedRecord extends RecordView {
  /** Missing if neither key nor value names a schema. */
  readonly decoded?: Readonly<Record<RecordPart, DecodedPart | null>>;
}

/** The member `capturedSchema` of a line that `ottla capture` writes. Ids and versions are those of the registry that it has read. */
export interface CapturedSchema extends RegistrySchema {
  readonly id: SchemaId;
  readonly subject: string;
  readonly version: number | null;
  /** Where the records of the line's topic name it by this id. Missing for a schema that others refer to, and in earlier releases. */
  readonly part?: RecordPart;
}

/** The headers that hold schema ids, if the bytes do not. They are repeated here so that the schema libraries need not be loaded. */
export const schemaIdHeaders = { key: "__key_schema_id", value: "__value_schema_id" } as const;

/** A guess that needs no registry. Big-endian numbers also begin with zeros, so ids that no registry gives are left out. */
export function seemsEncoded({ value, headers }: RecordView): boolean {
  if (value === null) return false;
  if (value.length > 5 && value[0] === 0 && value[1] === 0 && value.subarray(2, 5).some((byte) => byte !== 0)) return true;
  for (const { key } of headers) if (key === schemaIdHeaders.value) return true;
  return false;
}
