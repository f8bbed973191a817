import type { SchemaContent, SubjectSettings } from "./catalog.ts";

/** A change of the schema registry. Its sender checks syntax, compatibility and mode, on the state that `basis` stands for. */
export type SchemaChange =
  | {
      /** Changes nothing if a version of the subject that is not deleted has this schema already. */
      readonly kind: "register";
      readonly subject: string;
      readonly schema: SchemaContent;
      /** With the schema's references. */
      readonly basis: string;
      /** Without a version, the schema gets the subject's next one. An import may refer to soft-deleted versions. */
      readonly imported?: { readonly id: number; readonly version?: number | undefined; readonly guid?: string | undefined } | undefined;
    }
  | {
      /** A permanent deletion needs a soft one first. That of a whole subject also removes its settings. */
      readonly kind: "delete";
      readonly subject: string;
      /** Absent: all versions. */
      readonly version?: number | undefined;
      readonly permanent: boolean;
      readonly basis?: string | undefined;
    }
  | {
      readonly kind: "configure";
      /** Null: the whole registry. */
      readonly subject: string | null;
      /** Null removes a setting. Absent ones stay as they are. */
      readonly settings: { readonly [Name in keyof SubjectSettings]?: SubjectSettings[Name] | null };
      readonly basis?: string | undefined;
    }
  /** For test clusters: removes everything. Versions begin at 1 again, but ids go on, because clients cache them. */
  | { readonly kind: "clear" };

export interface SchemaChangeResult {
  /** Of the registered schema; otherwise 0. */
  readonly id: number;
  /** The registered version, or the deleted ones. */
  readonly versions: readonly number[];
}

export type SchemaRefusal =
  /** The basis has changed: check again. */
  | "stale"
  | "limit"
  | "invalid-subject"
  /** An id, version or guid that cannot be one. */
  | "invalid"
  | "reference-not-found"
  /** The id, version or guid of an import belongs to another schema. */
  | "taken"
  | "subject-not-found"
  | "version-not-found"
  | "already-deleted"
  | "not-soft-deleted"
  | "referenced";

/** Nothing was changed. */
export class SchemaChangeRefused extends Error {
  override readonly name = "SchemaChangeRefused";
  readonly reason: SchemaRefusal;

  constructor(reason: SchemaRefusal, message: string) {
    super(message);
    this.reason = reason;
  }
}
