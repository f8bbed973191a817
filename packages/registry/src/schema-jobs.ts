import type { SchemaSource } from "@ottla/schemas";
import type { CompatibilityPolicy } from "@ottla/schemas/internal";

/** The texts that a registry may store for a schema. */
interface SchemaTexts {
  readonly text: string;
  /** Null unless it was requested. */
  readonly normalized: string | null;
  /** Why only a lenient parser accepts the schema; null if it is valid. */
  readonly fault: string | null;
}

/** BACKWARD: the new schema reads what the old one has written. FORWARD: the reverse. */
export type Direction = "BACKWARD" | "FORWARD";

/** What the thread can be asked, by the job's `kind`, and what it returns. */
export interface Jobs {
  parse: { job: { readonly source: SchemaSource; readonly normalize: boolean }; result: SchemaTexts };
  serialize: { job: { readonly source: SchemaSource }; result: string };
  compare: {
    job: {
      readonly source: SchemaSource;
      readonly old: SchemaSource;
      readonly directions: readonly Direction[];
      readonly policy: CompatibilityPolicy | null;
    };
    result: { readonly direction: Direction; readonly message: string }[];
  };
}

export type Job = { [K in keyof Jobs]: { readonly kind: K } & Jobs[K]["job"] }[keyof Jobs];

/** Where a registry parses and compares schemas. */
export interface JobRunner {
  /** Running and waiting. */
  readonly jobs: number;
  /** @throws RegistryError */
  run<K extends keyof Jobs>(kind: K, job: Jobs[K]["job"], signal: AbortSignal): Promise<Jobs[K]["result"]>;
  close(): Promise<void>;
}

export type JobOutcome = { readonly result: unknown } | { readonly invalid: string };
