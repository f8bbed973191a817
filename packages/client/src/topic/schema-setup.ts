/** A schema that must be a version of its subject. */
export interface SchemaSetup {
  readonly type: "AVRO" | "JSON" | "PROTOBUF";
  /** Its text, or its JSON. */
  readonly schema: string | object;
  /** By default `TOPIC-key` or `TOPIC-value`, and for a reference its name. */
  readonly subject?: string;
  readonly references?: readonly (SchemaSetup & { readonly name: string })[];
  /** As the codecs' option of this name. */
  readonly normalize?: boolean;
  /** As the codecs' option of this name. */
  readonly idLocation?: "prefix" | "header";
}

/** What a set-up needs of a schema registry. `setupRegistry()` of `@ottla/schemas` creates it. */
export interface SetupRegistry {
  /** @param pending the schemas that will be registered in this subject before this one
   * @returns null if the subject has this schema; else whether it would be the first version, why the registry would refuse it, and
   * the subjects that would get a version, including those of its references */
  plan(
    subject: string,
    schema: SchemaSetup,
    pending: readonly SchemaSetup[],
    signal?: AbortSignal,
  ): Promise<{ isFirst: boolean; problems: readonly string[]; subjects: readonly string[] } | null>;
  /** Tells why the caller may not add a version to a subject; null if it may. The registry may record that as a denied change. */
  findDenial(subject: string, signal?: AbortSignal): Promise<string | null>;
  register(subject: string, schema: SchemaSetup, signal?: AbortSignal): Promise<void>;
  /** @param schemas all of them are versions of the subject
   * @returns the subject's latest version if it is none of them; else null */
  newerVersion(subject: string, schemas: readonly SchemaSetup[], signal?: AbortSignal): Promise<number | null>;
  /** The latest versions of those of the subjects that exist. */
  latest(subjects: readonly string[], signal?: AbortSignal): Promise<ReadonlyMap<string, SchemaSetup>>;
}
