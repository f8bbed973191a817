/** The limits of the registry that do not depend on the memory. Its totals are in `metadataLimits`. */
export const catalogLimits = {
  /** Of one schema's text, in UTF-8. */
  textBytes: 1 << 20,
  /** The direct ones of one schema. */
  references: 100,
  /** Of a subject, or of a reference's name, in UTF-8. */
  nameBytes: 500,
  versionsPerSubject: 5000,
  /** The permanently deleted schemas whose ids are remembered one by one. */
  deletedSchemas: 50_000,
  /** The highest id or version: clients read both as int32. */
  number: 2 ** 31 - 1,
} as const;
